package records_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestMain(m *testing.M) { apitest.Main(m) }

// A fakeRecords records its calls and returns preset results.
type fakeRecords struct {
	mu       sync.Mutex
	verdicts []string // result, requester and subject of each verdict
	queries  []wire.UsageQuery
	found    []wire.UsageRecord
	missing  []string
}

func (n *fakeRecords) RecordVerdict(v *verdict.Verdict, requester string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.verdicts = append(n.verdicts, fmt.Sprintf("%s %q %s", v.Result, requester, v.Subject))
}

func (n *fakeRecords) Find(_ context.Context, q wire.UsageQuery) (records.FindResult, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.queries = append(n.queries, q)
	return records.FindResult{
		Records:       n.found,
		MissingStores: n.missing,
		VerdictsSince: 1_800_000_000,
		QueriesSince:  1_700_000_000,
	}, nil
}

func (*fakeRecords) State() api.RecordsState { return api.RecordsState{} }

// withRecords makes a server write and read the given records.
func withRecords(fake *fakeRecords) func(*apitest.Config) {
	return func(c *apitest.Config) {
		c.VerifyConfig.UsageRecorder = fake
		c.ExtraRoutes = func(f *apitest.TestServer) []route.Route {
			return records.Routes(f.Shared, fake, func() *config.Services { return new(config.Services) })
		}
	}
}

const usesPath = "/v1/credentials/uses"

// TestVerdictsLeaveRecords checks that a record names the authority of the token and that a wrong
// token is ignored.
func TestVerdictsLeaveRecords(t *testing.T) {
	w := apitest.SharedWorld(t)
	fake := &fakeRecords{}
	f := w.NewServerWith(t, withRecords(fake))
	text, handle := apitest.Issue(t, w.SigningIssuer)
	for _, token := range []string{"", w.OperatedIssuerToken, "ht_unknown"} {
		var v verdict.Verdict
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method: http.MethodPost,
			Path:   "/v1/verify",
			Token:  token,
			Body:   text,
		}), &v)
		if v.Result != verdict.Valid {
			t.Errorf("verdict with token %.6q is %s, want valid", token, v.Result)
		}
	}

	subject := statuslog.HandleSubject(handle[:])
	want := []string{
		fmt.Sprintf("valid %q %s", "", subject),
		fmt.Sprintf("valid %q %s", w.OperatedIssuer.Code, subject),
		fmt.Sprintf("valid %q %s", "", subject),
	}
	if !slices.Equal(fake.verdicts, want) {
		t.Errorf("noted %q, want %q", fake.verdicts, want)
	}

	// Responses omit the subject, which would make uses linkable.
	out := f.Send(apitest.Request{Method: http.MethodPost, Path: "/v1/verify", Body: text})
	if strings.Contains(out.Body.String(), subject.String()) {
		t.Error("a verdict's answer names the subject")
	}
}

// TestUsesAccess checks that an authority sees its own credentials, the holder platform any that it
// can name, and others none.
func TestUsesAccess(t *testing.T) {
	w := apitest.SharedWorld(t)
	fake := &fakeRecords{}
	path := filepath.Join(t.TempDir(), "access.yaml")
	issuerToken := apitest.Must[string](t)(access.AddToken(path, "own", w.SigningIssuer.Code))
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	platform := apitest.Must[string](t)(access.AddHolderPlatformToken(path, "platform"))
	tokens := apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
	f := w.NewServerWith(t, func(cfg *apitest.Config) {
		withRecords(fake)(cfg)
		cfg.Tokens = tokens
	})

	handle := trusttest.Handle{1, 2, 3}
	byHandle := `{"handle":"` + hex.EncodeToString(handle[:]) + `"}`
	bySubject := `{"subject":"` + statuslog.HandleSubject(handle[:]).String() + `"}`
	postUses := func(token, body string) *http.Response {
		return f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        usesPath,
			Token:       token,
			ContentType: "application/json",
			Body:        body,
		}).Result()
	}

	for _, c := range []struct {
		who, token, body string
		issuer           string // the query must be limited to this issuer
		status           int
		code             string
	}{
		{"the issuer", issuerToken, byHandle, w.SigningIssuer.Code, 200, ""},
		{"the issuer, by subject", issuerToken, bySubject, w.SigningIssuer.Code, 200, ""},
		{"the platform", platform, byHandle, "", 200, ""},
		{"the platform, by subject", platform, bySubject, "", 400, "malformed"},
		{"an operator", operator, byHandle, "", 403, "forbidden"},
		{"nobody", "", byHandle, "", 401, "unauthorized"},
		{"a stranger", "ht_x", byHandle, "", 401, "unauthorized"},
	} {
		fake.queries = nil
		resp := postUses(c.token, c.body)
		if c.status != http.StatusOK {
			apitest.AssertProblem(t, resp, c.status, c.code)
			if len(fake.queries) > 0 {
				t.Errorf("%s: the records were asked all the same", c.who)
			}

			continue
		}

		if resp.StatusCode != http.StatusOK || len(fake.queries) != 1 {
			t.Errorf("%s: status %d after %d queries, want 200 after one", c.who, resp.StatusCode, len(fake.queries))
			continue
		}

		q := fake.queries[0]
		if q.Authority != c.issuer {
			t.Errorf("%s: Authority = %v, want %v", c.who, q.Authority, c.issuer)
		}

		if q.HomeProvince != sample.Code {
			t.Errorf("%s: HomeProvince = %v, want %v", c.who, q.HomeProvince, sample.Code)
		}

		if want := statuslog.HandleSubject(handle[:]); !slices.Equal(q.Subjects, []trust.Subject{want}) {
			t.Errorf("%s: Subjects = %v, want only %v", c.who, q.Subjects, want)
		}
	}

	log := f.Log.String()
	if !strings.Contains(log, "token=platform") || strings.Contains(log, hex.EncodeToString(handle[:])) {
		t.Errorf("the log should say who looked, and not at whose records: %s", log)
	}

	// The platform's token is valid for no other route.
	for _, r := range []apitest.Request{
		{Path: "/v1/subject-keys"},
		{Path: "/v1/snapshot"},
		{
			Method:      http.MethodPost,
			Path:        apitest.StatusPath,
			ContentType: "application/json",
			Body:        `{"province":"310000","identifier":"` + apitest.LicenceID + `"}`,
		},
	} {
		r.Token = platform
		if got := f.Send(r); got.Code != http.StatusForbidden && got.Code != http.StatusNotFound {
			t.Errorf("%s with the platform's token = %d %s, want 403", r.Path, got.Code, got.Body)
		}
	}
}

// TestUsesResponse checks the fields of a record, paging, and missing nodes. The values of since
// and queriesSince are constants of the fake.
func TestUsesResponse(t *testing.T) {
	w := apitest.SharedWorld(t)
	fake := &fakeRecords{
		missing: []string{"node-2"},
		found: []wire.UsageRecord{{
			ID:               [16]byte{7},
			Time:             1_800_000_100,
			VerifierProvince: "330000",
			Requester:        "A",
			HomeProvince:     sample.Code,
			Authority:        "B",
			Subject:          trust.Subject{9},
			Result:           wire.UsageInvalid,
			Reasons:          []string{"credential-revoked", "of-a-later-version"},
		}},
	}
	f := w.NewServerWith(t, withRecords(fake))
	out := f.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        usesPath,
		Token:       w.SigningIssuerToken,
		ContentType: "application/json",
		Body:        `{"subject":"` + strings.Repeat("09", 32) + `","limit":1}`,
	})
	const want = `{"province":"310000","since":"2027-01-15T08:00:00Z","queriesSince":"2023-11-14T22:13:20Z","missing":["node-2"],"uses":[{"time":"2027-01-15T08:01:40Z","province":"330000",` +
		`"requester":"A","authority":"B","result":"invalid","reasons":[{"code":"credential-revoked","zh":"证照已被吊销","en":"The credential has been revoked."},` +
		`{"code":"of-a-later-version"}]}],"next":"000000006b49d26407000000000000000000000000000000"}`
	if out.Body.String() != want {
		t.Errorf("answer %s\nwant %s", out.Body, want)
	}

	if got := out.Header().Get("Cache-Control"); got != "no-store" {
		t.Errorf("Cache-Control %q, want no-store", got)
	}
}

// TestUsesBadRequests checks that errors do not repeat the request.
func TestUsesBadRequests(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServerWith(t, withRecords(&fakeRecords{}))
	for body, status := range map[string]int{
		`{}`:                  400,
		`{"handle":"secret"}`: 400,
		`{"handle":"` + strings.Repeat("0", 32) + `","identifier":"` + apitest.LicenceID + `"}`:      400,
		`{"subject":"` + strings.Repeat("09", 32) + `","limit":1025}`:                                400,
		`{"subject":"` + strings.Repeat("09", 32) + `","before":"secret"}`:                           400,
		`{"subject":"` + strings.Repeat("09", 32) + `","before":"` + strings.Repeat("00", 25) + `"}`: 400,
		`{"subject":"` + strings.Repeat("09", 32) + `","province":"330000"}`:                         403,
		`{"subject":"` + strings.Repeat("09", 32) + `","secret":1}`:                                  400,
		// the province names no subject key
		`{"identifier":"` + apitest.LicenceID + `"}`: 409,
	} {
		out := f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        usesPath,
			Token:       w.SigningIssuerToken,
			ContentType: "application/json",
			Body:        body,
		})
		if out.Code != status ||
			(strings.Contains(out.Body.String(), "secret") && !strings.Contains(body, `"secret":`)) {
			t.Errorf("%s = %d %s, want %d", body, out.Code, out.Body, status)
		}
	}

	out := w.NewServer(t).Send(apitest.Request{Method: http.MethodPost, Path: usesPath, Token: w.SigningIssuerToken})
	if out.Code != http.StatusNotFound {
		t.Errorf("without records = %d, want 404", out.Code)
	}
}
