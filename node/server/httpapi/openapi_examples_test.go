package httpapi_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// examplesFile keeps recorded exchanges with the sample province, because its keys and times differ
// in each run.
const examplesFile = "testdata/examples.json"

// An exchange is the JSON of a request, if it has any, and of its response.
type exchange struct {
	Request  json.RawMessage `json:"request,omitzero"`
	Response json.RawMessage `json:"response"`
}

// exchanges are by the pattern of the route, and by refusal for a problem.
type exchanges map[string]exchange

const refusalExample = "refusal"

// recordExchanges calls the sample province. A GET without parameters needs no row here, if the sample
// serves it.
func recordExchanges(t *testing.T) exchanges {
	w := apitest.SharedWorld(t)
	f := w.NewServer(t)
	recorded := exchanges{}
	send := func(name, path string, body any) int {
		var x exchange
		r := httptest.NewRequest(http.MethodGet, path, nil)
		if body != nil {
			x.Request = trusttest.Must(json.Marshal(body))
			r = httptest.NewRequest(http.MethodPost, path, bytes.NewReader(x.Request))
			r.Header.Set("Content-Type", route.JSONMediaType)
		}

		r.Header.Set("Authorization", "Bearer "+w.OperatedIssuerToken)
		got := httptest.NewRecorder()
		f.ServeHTTP(got, r) // Send would check against the document that is being replaced
		x.Response = got.Body.Bytes()
		if got.Code == http.StatusOK || name == refusalExample {
			recorded[name] = x
		}

		return got.Code
	}

	text, handle := w.OperatedIssuer.Issue()
	name := hex.EncodeToString(handle[:])
	events := api.Events{
		Authority: w.OperatedIssuer.Code,
		Events: []api.Event{
			{Handle: name, Status: "suspended", Reason: "暂扣六个月"},
			{Seal: &api.SealName{ID: "31010100000001"}, Status: "lost"},
		},
	}
	for _, c := range []struct {
		pattern, path string // the default path is that of the pattern
		body          any
	}{
		{"POST /v1/verify", "", verdict.Request{Credential: text}},
		{"POST /v1/status-previews", "", events},
		{"POST /v1/status-batches", "", events},
		{"POST /v1/credentials/status", "", api.StatusRequest{Province: sample.Code, Handle: name}},
		{"GET /v1/credentials/status", "/v1/credentials/status?province=310000&handle=" + name, nil},
		{"POST /v1/credentials/history", "", api.HistoryRequest{Handle: name}},
	} {
		if c.path == "" {
			_, c.path, _ = strings.Cut(c.pattern, " ")
		}

		if status := send(c.pattern, c.path, c.body); status != http.StatusOK {
			t.Errorf("the example of %s has status %d", c.pattern, status)
		}
	}

	send(refusalExample, "/v1/credentials/status?province=310000&handle=1", nil)
	for _, r := range node.Routes() {
		path, isGet := strings.CutPrefix(r.Pattern, "GET ")
		if isGet &&
			r.Response != nil &&
			r.ResponseMediaTypes == "" &&
			r.Audit != route.AuditChange &&
			!strings.Contains(path, "{") &&
			recorded[r.Pattern].Response == nil {
			send(r.Pattern, path, nil)
		}
	}

	return recorded
}

// loadExamples returns the kept exchanges. With -openapi it first records those that are missing or no
// longer fit their types.
func loadExamples(t *testing.T) exchanges {
	stored := exchanges{}
	if err := json.Unmarshal(trusttest.Must(os.ReadFile(examplesFile)), &stored); err != nil {
		t.Fatal(err)
	}

	if !*writeOpenAPI {
		return stored
	}

	spec := trusttest.Must(apitest.ParseSpec(generateOpenAPI(t, nil)))
	fresh := recordExchanges(t)
	for name := range fresh {
		if x, found := stored[name]; found && x.validate(spec, name) == nil {
			fresh[name] = x
		}
	}

	err := os.WriteFile(examplesFile, append(trusttest.Must(json.MarshalIndent(fresh, "", " ")), '\n'), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	return fresh
}

func (x exchange) validate(d *apitest.Spec, name string) error {
	if name == refusalExample {
		return d.ValidateResponse("POST /v1/verify", http.StatusBadRequest, problemType, x.Response)
	}

	if x.Request != nil {
		if err := d.ValidateRequest(name, x.Request); err != nil {
			return err
		}
	}

	return d.ValidateResponse(name, http.StatusOK, route.JSONMediaType, x.Response)
}

// Each stored example of a request and its response must match the schemas in openapi.json. The
// test also sends the example requests to a live server. Each of those exchanges must match the
// schemas, and must have a stored example.
func TestOpenAPIExamples(t *testing.T) {
	spec := trusttest.Must(apitest.ParseSpec(httpapi.OpenAPI()))
	stored := loadExamples(t)
	for name, x := range stored {
		if err := x.validate(spec, name); err != nil {
			t.Errorf("the example of %s does not fit: %v; run go generate ./node/server/httpapi", name, err)
		}
	}

	for name, x := range recordExchanges(t) {
		if err := x.validate(spec, name); err != nil || stored[name].Response == nil {
			t.Errorf("%s has no example, or its answer does not fit (%v); run go generate ./node/server/httpapi",
				name, err)
		}
	}
}
