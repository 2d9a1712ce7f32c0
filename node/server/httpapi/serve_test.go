package httpapi_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestVerifyForms(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	yesterday := trust.TimeOf(time.Now()).Add(-36 * time.Hour)
	shared := `{"head":{"status":"0","message":null},"data":{"contentType":"base64","content":"` +
		base64.StdEncoding.EncodeToString([]byte(good)) + `"}}`
	for _, c := range []struct {
		name string
		in   apitest.Request
		face bool
		want verdict.Result
	}{
		{
			"text",
			apitest.Request{Path: apitest.VerifyPath, ContentType: apitest.TextType, Body: good},
			false,
			verdict.Valid,
		},
		{
			"text with a charset",
			apitest.Request{Path: apitest.VerifyPath, ContentType: "Text/Plain; charset=utf-8", Body: good},
			false,
			verdict.Valid,
		},
		{"no media type", apitest.Request{Path: apitest.VerifyPath, Body: good}, false, verdict.Valid},
		{
			"as curl sends it",
			apitest.Request{Path: apitest.VerifyPath, ContentType: "application/x-www-form-urlencoded", Body: good},
			false,
			verdict.Valid,
		},
		{
			"line breaks around",
			apitest.Request{Path: apitest.VerifyPath, ContentType: apitest.TextType, Body: "\n" + good + "\r\n"},
			false,
			verdict.Valid,
		},
		{
			"disclose",
			apitest.Request{Path: apitest.VerifyPath + "?disclose=true", ContentType: apitest.TextType, Body: good},
			true,
			verdict.Valid,
		},
		{
			"do not disclose",
			apitest.Request{
				Path:        apitest.VerifyPath + "?disclose=false&acceptStale=true",
				ContentType: apitest.TextType,
				Body:        good,
			},
			false,
			verdict.Valid,
		},
		{
			"before it was issued",
			apitest.Request{
				Path:        apitest.VerifyPath + "?validAt=" + yesterday.String(),
				ContentType: apitest.TextType,
				Body:        good,
			},
			false,
			verdict.Invalid,
		},
		{
			"JSON",
			apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: route.JSONMediaType,
				Body:        apitest.VerifyBody(t, verdict.Request{Credential: good}),
			},
			false,
			verdict.Valid,
		},
		{
			"JSON, disclose",
			apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: route.JSONMediaType,
				Body:        apitest.VerifyBody(t, verdict.Request{Credential: good, Disclose: true}),
			},
			true,
			verdict.Valid,
		},
		{
			"JSON, before it was issued",
			apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: route.JSONMediaType,
				Body:        apitest.VerifyBody(t, verdict.Request{Credential: good, ValidAt: yesterday}),
			},
			false,
			verdict.Invalid,
		},
		{
			"a blank more",
			apitest.Request{Path: apitest.VerifyPath, ContentType: apitest.TextType, Body: good + " "},
			false,
			verdict.Valid,
		},
		{
			"another media type",
			apitest.Request{Path: apitest.VerifyPath, ContentType: "application/octet-stream", Body: good},
			false,
			verdict.Valid,
		},
		{
			"a sharing interface's answer",
			apitest.Request{Path: apitest.VerifyPath, ContentType: route.JSONMediaType, Body: shared},
			false,
			verdict.Valid,
		},
		{
			"a sharing interface's answer, disclose",
			apitest.Request{
				Path:        apitest.VerifyPath + "?disclose=true",
				ContentType: route.JSONMediaType,
				Body:        shared,
			},
			true,
			verdict.Valid,
		},
	} {
		c.in.Method = http.MethodPost
		var v verdict.Verdict
		answer := f.Send(c.in)
		apitest.ReadJSON(t, answer, &v)
		if v.Result != c.want {
			t.Errorf("%s: %s %v, want %s", c.name, v.Result, v.Reasons, c.want)
		}

		if face := v.Credential != nil && len(v.Credential.Fields) > 0; face != c.face {
			t.Errorf("%s: face claims told: %v, want %v", c.name, face, c.face)
		}

		if got, want := answer.Header().Get("Content-Length"), fmt.Sprint(answer.Body.Len()); got != want {
			t.Errorf("%s: Content-Length %q, want %s", c.name, got, want)
		}
	}
}

// TestBatches sends a signed batch, a repeat, and wrong numbers.
func TestBatches(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	good, handle := apitest.Issue(t, w.SigningIssuer)
	push := func(number uint64) apitest.Request {
		raw := w.SigningIssuer.SignBatch(number, apitest.RevocationEvents(handle)...)
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: api.BatchMediaType,
			Token:       w.SigningIssuerToken,
			Body:        string(raw),
		}
	}

	n := apitest.WantProblem(t, f.Send(push(1<<40)).Result(), http.StatusConflict, "wrong-number").Expected
	first := push(n)
	var receipt, again api.Receipt
	apitest.ReadJSON(t, f.Send(first), &receipt)
	if receipt.Province != sample.Code ||
		receipt.Authority != w.SigningIssuer.Code ||
		receipt.Number != n ||
		receipt.Index == 0 ||
		receipt.Recorded.IsZero() {
		t.Errorf("receipt %+v, want one of batch %d of %s", receipt, n, w.SigningIssuer.Code)
	}

	before := w.RegistryState()
	apitest.ReadJSON(t, f.Send(first), &again)
	if again.Index < receipt.Index {
		t.Errorf("index of the same bytes %d, want at least %d", again.Index, receipt.Index)
	}

	again.Index = receipt.Index
	if !reflect.DeepEqual(again, receipt) {
		t.Errorf("receipt of the same bytes %+v, want %+v", again, receipt)
	}

	for _, number := range []uint64{n, n + 2} { // n with another signature, and one that leaves n + 1 out
		p := apitest.WantProblem(t, f.Send(push(number)).Result(), http.StatusConflict, "wrong-number")
		if p.Expected != n+1 {
			t.Errorf("batch %d: expected %d, want %d", number, p.Expected, n+1)
		}
	}

	if after := w.RegistryState(); after != before {
		t.Errorf("the registry holds %+v, want what it held: %+v", after, before)
	}

	var v verdict.Verdict
	apitest.ReadJSON(t, f.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.VerifyPath,
		ContentType: apitest.TextType,
		Body:        good,
	}), &v)
	if v.Result != verdict.Invalid || !v.HasFinding(verdict.CredentialRevoked) {
		t.Errorf("a revoked credential is %s %v, want invalid", v.Result, v.Reasons)
	}

	// A batch under another authority's name, signed with the sender's own listed key.
	forged := statuslog.Batch{
		Province:  sample.Code,
		Authority: w.OperatedIssuer.Code,
		Number:    n,
		Time:      trust.TimeOf(time.Now()),
		Events:    apitest.RevocationEvents(handle),
	}
	raw := apitest.Must[[]byte](t)(forged.Sign(w.SigningIssuer.StatusKey))
	in := apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: api.BatchMediaType,
		Token:       w.OperatedIssuerToken,
		Body:        string(raw),
	}
	apitest.WantProblem(t, f.Send(in).Result(), http.StatusForbidden, "unknown-key")
}

// TestEvents sends operator-signed events and looks up the status.
func TestEvents(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	_, handle := apitest.Issue(t, w.OperatedIssuer)
	hexHandle := fmt.Sprintf("%x", handle)
	push := func(event api.Event) api.Receipt {
		t.Helper()
		body := apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{
			Authority: w.OperatedIssuer.Code,
			Events:    []api.Event{event},
		}))
		var receipt api.Receipt
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(body),
		}), &receipt)
		return receipt
	}

	status := func() api.CredentialStatus {
		t.Helper()
		var s api.CredentialStatus
		apitest.ReadJSON(
			t,
			f.Send(apitest.Request{Path: "/v1/credentials/status?province=310000&handle=" + hexHandle}),
			&s,
		)
		return s
	}

	if s := status(); s.Province != sample.Code || len(s.Statuses) != 0 || s.Standing != "fresh" {
		t.Errorf("status before = %+v, want none", s)
	}

	first := push(api.Event{Handle: hexHandle, Status: "暂扣", Reason: "查验", SourceStatusCode: "02"})
	subject := statuslog.HandleSubject(handle[:])
	second := push(api.Event{Subject: &subject, Status: "valid"})
	if second.Number != first.Number+1 || second.Position <= first.Position {
		t.Errorf("receipts %+v and %+v, want rising numbers and positions", first, second)
	}

	third := push(api.Event{Kind: "credential", Handle: hexHandle, Status: "07"})
	s := status()
	if len(s.Statuses) != 1 {
		t.Fatalf("status = %+v, want one entry", s)
	}

	got := s.Statuses[0]
	if got.Authority != w.OperatedIssuer.Code ||
		got.Status != statuslog.StatusRevoked ||
		got.StatusZH != "吊销" ||
		!got.Operator ||
		got.Position.Position != third.Position {
		t.Errorf("status = %+v, want 吊销 by the operator at position %d", got, third.Position)
	}
}

// TestLists publishes new lists and reads them back through every route.
func TestLists(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	number := currentNational(w)
	list := currentList(w).List.Number
	held := fmt.Sprintf("/v1/national-list?sequence=%d", number)
	first := f.Send(apitest.Request{Path: "/v1/national-list"})
	tag := first.Header().Get("ETag")
	if first.Code != http.StatusOK || tag != `"`+w.RegistryState().NationalDigest+`"` {
		t.Fatalf("status %d, ETag %s, want 200 and the digest %s", first.Code, tag, w.RegistryState().NationalDigest)
	}

	got := f.Send(apitest.Request{Path: held})
	if got.Code != 200 || !bytes.Equal(got.Body.Bytes(), first.Body.Bytes()) {
		t.Errorf("the first national list = %d, want what is in force", got.Code)
	}

	notModified := f.Send(apitest.Request{Path: "/v1/national-list", Header: http.Header{"If-None-Match": {tag}}})
	if notModified.Code != http.StatusNotModified ||
		notModified.Body.Len() > 0 ||
		notModified.Header().Get("ETag") != tag {
		t.Errorf("If-None-Match = %d with %d bytes, want 304 without", notModified.Code, notModified.Body.Len())
	}

	next := w.NextNational()
	var accepted api.ListAccepted
	apitest.ReadJSON(t, f.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/national-list",
		ContentType: route.JSONMediaType,
		Body:        string(next),
	}), &accepted)
	if accepted.Number != number+1 || accepted.Index == 0 ||
		accepted.Digest.String() != w.RegistryState().NationalDigest {
		t.Errorf("accepted %+v, want the next number and the digest in force", accepted)
	}

	got = f.Send(apitest.Request{Path: "/v1/national-list", Header: http.Header{"If-None-Match": {tag}}})
	if got.Code != 200 || !bytes.Equal(got.Body.Bytes(), next) {
		t.Errorf("with the old tag: status %d, want 200 with the new list", got.Code)
	}

	got = f.Send(apitest.Request{Path: held})
	if got.Code != 200 || !bytes.Equal(got.Body.Bytes(), first.Body.Bytes()) {
		t.Errorf("the first national list = %d, want the old one", got.Code)
	}

	raw := w.TrustList(list+1, currentList(w).Digest, nil)
	apitest.ReadJSON(t, f.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/trust-lists",
		ContentType: route.JSONMediaType,
		Body:        string(raw),
	}), &accepted)
	if accepted.Number != list+1 || accepted.Index == 0 ||
		accepted.Digest.String() != w.RegistryState().TrustListDigest {
		t.Errorf("accepted %+v, want the next number and the digest in force", accepted)
	}

	shown := f.Send(apitest.Request{Path: "/v1/trust-lists/310000"})
	if shown.Code != http.StatusOK || !bytes.Equal(shown.Body.Bytes(), raw) {
		t.Errorf("status %d, want the trust list as it was published", shown.Code)
	}

	tag = shown.Header().Get("ETag")
	got = f.Send(apitest.Request{Path: "/v1/trust-lists/310000", Header: http.Header{"If-None-Match": {tag}}})
	if got.Code != http.StatusNotModified {
		t.Errorf("If-None-Match = %d, want 304", got.Code)
	}

	var provinces []api.ProvinceState
	apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/trust-lists"}), &provinces)
	at := slices.IndexFunc(provinces, func(p api.ProvinceState) bool { return p.Province == sample.Code })
	if at < 0 ||
		provinces[at].TrustList != list+1 ||
		provinces[at].Anchors != 3 ||
		len(provinces[at].RefusedAnchors) != 0 ||
		provinces[at].Freshness != "fresh" {
		t.Errorf("provinces %+v, want 310000 with the new list and three anchors", provinces)
	}
}

func TestShow(t *testing.T) {
	w := apitest.Open(t)
	if err := w.WaitForHead(t.Context()); err != nil {
		t.Fatal(err)
	}

	f := w.NewServerWith(t, func(c *apitest.Config) {
		c.OperateConfig.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte("hutong_x 1\n"))
		})
	})

	var n api.NodeState
	apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/node"}), &n)
	if n.Node != "sample" ||
		n.Province != sample.Code ||
		n.Leader != "sample" ||
		!n.Leading ||
		n.Applied == 0 ||
		n.National == nil ||
		len(n.Provinces) != 1 {
		t.Errorf("node %+v, want the leader of 310000 with a national list and one province", n)
	}

	var heads []api.HeadState
	apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/heads"}), &heads)
	if len(heads) != 1 ||
		heads[0].Province != sample.Code ||
		heads[0].Freshness != "fresh" ||
		!strings.Contains(string(heads[0].Envelope), `"payload"`) {
		t.Errorf("heads %+v, want the local one with its envelope", heads)
	}

	for path, want := range map[string]string{"/livez": "ok\n", "/readyz": "ready\n", "/metrics": "hutong_x 1\n"} {
		if got := f.Send(apitest.Request{Path: path}); got.Code != http.StatusOK || got.Body.String() != want {
			t.Errorf("GET %s = %d %q, want 200 %q", path, got.Code, got.Body, want)
		}
	}
}
