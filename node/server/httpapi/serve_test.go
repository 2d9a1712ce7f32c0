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

// A valid code is verified in every form of request, and its fields are disclosed only on request.
func TestVerifyForms(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	yesterday := trust.TimeOf(time.Now()).Add(-36 * time.Hour)
	shared := `{"head":{"status":"0","message":null},"data":{"contentType":"base64","content":"` +
		base64.StdEncoding.EncodeToString([]byte(good)) + `"}}`
	for _, c := range []struct {
		name      string
		in        apitest.Request
		hasFields bool
		want      verdict.Result
	}{
		{
			name: "text",
			in:   apitest.Request{Path: apitest.VerifyPath, ContentType: apitest.TextType, Body: good},
			want: verdict.Valid,
		},
		{
			name: "text with a charset",
			in:   apitest.Request{Path: apitest.VerifyPath, ContentType: "Text/Plain; charset=utf-8", Body: good},
			want: verdict.Valid,
		},
		{name: "no media type", in: apitest.Request{Path: apitest.VerifyPath, Body: good}, want: verdict.Valid},
		{
			name: "as curl sends it",
			in: apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: "application/x-www-form-urlencoded",
				Body:        good,
			},
			want: verdict.Valid,
		},
		{
			name: "line breaks around",
			in:   apitest.Request{Path: apitest.VerifyPath, ContentType: apitest.TextType, Body: "\n" + good + "\r\n"},
			want: verdict.Valid,
		},
		{
			name: "disclose",
			in: apitest.Request{
				Path:        apitest.VerifyPath + "?disclose=true",
				ContentType: apitest.TextType,
				Body:        good,
			},
			hasFields: true,
			want:      verdict.Valid,
		},
		{
			name: "do not disclose",
			in: apitest.Request{
				Path:        apitest.VerifyPath + "?disclose=false&acceptStale=true",
				ContentType: apitest.TextType,
				Body:        good,
			},
			want: verdict.Valid,
		},
		{
			name: "before it was issued",
			in: apitest.Request{
				Path:        apitest.VerifyPath + "?validAt=" + yesterday.String(),
				ContentType: apitest.TextType,
				Body:        good,
			},
			want: verdict.Invalid,
		},
		{
			name: "JSON",
			in: apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: route.JSONMediaType,
				Body:        apitest.VerifyRequestBody(t, verdict.Request{Credential: good}),
			},
			want: verdict.Valid,
		},
		{
			name: "JSON, disclose",
			in: apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: route.JSONMediaType,
				Body:        apitest.VerifyRequestBody(t, verdict.Request{Credential: good, Disclose: true}),
			},
			hasFields: true,
			want:      verdict.Valid,
		},
		{
			name: "JSON, before it was issued",
			in: apitest.Request{
				Path:        apitest.VerifyPath,
				ContentType: route.JSONMediaType,
				Body:        apitest.VerifyRequestBody(t, verdict.Request{Credential: good, ValidAt: yesterday}),
			},
			want: verdict.Invalid,
		},
		{
			name: "a blank more",
			in:   apitest.Request{Path: apitest.VerifyPath, ContentType: apitest.TextType, Body: good + " "},
			want: verdict.Valid,
		},
		{
			name: "another media type",
			in:   apitest.Request{Path: apitest.VerifyPath, ContentType: "application/octet-stream", Body: good},
			want: verdict.Valid,
		},
		{
			name: "a sharing interface's answer",
			in:   apitest.Request{Path: apitest.VerifyPath, ContentType: route.JSONMediaType, Body: shared},
			want: verdict.Valid,
		},
		{
			name: "a sharing interface's answer, disclose",
			in: apitest.Request{
				Path:        apitest.VerifyPath + "?disclose=true",
				ContentType: route.JSONMediaType,
				Body:        shared,
			},
			hasFields: true,
			want:      verdict.Valid,
		},
	} {
		c.in.Method = http.MethodPost
		var v verdict.Verdict
		answer := server.Send(c.in)
		apitest.ReadJSON(t, answer, &v)
		if v.Result != c.want {
			t.Errorf("%s: %s %v, want %s", c.name, v.Result, v.Reasons, c.want)
		}

		if hasFields := v.Credential != nil && len(v.Credential.Fields) > 0; hasFields != c.hasFields {
			t.Errorf("%s: face claims told: %v, want %v", c.name, hasFields, c.hasFields)
		}

		if got, want := answer.Header().Get("Content-Length"), fmt.Sprint(answer.Body.Len()); got != want {
			t.Errorf("%s: Content-Length %q, want %s", c.name, got, want)
		}
	}
}

// TestSignedBatchesAreAcceptedOnceAndInOrder sends a signed batch, a repeat, and wrong numbers.
func TestSignedBatchesAreAcceptedOnceAndInOrder(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	good, handle := apitest.Issue(t, w.SigningIssuer)
	newBatchRequest := func(number uint64) apitest.Request {
		raw := w.SigningIssuer.SignBatch(number, apitest.RevocationEvents(handle)...)
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: api.BatchMediaType,
			Token:       w.SigningIssuerToken,
			Body:        string(raw),
		}
	}

	// The refusal of a wrong number says which number comes next.
	farAhead := newBatchRequest(1 << 40)
	n := apitest.AssertProblem(t, server.Send(farAhead).Result(), http.StatusConflict, "wrong-number").Expected
	first := newBatchRequest(n)
	var receipt, again api.Receipt
	apitest.ReadJSON(t, server.Send(first), &receipt)
	if receipt.Province != sample.Code {
		t.Errorf("receipt.Province = %v, want %v", receipt.Province, sample.Code)
	}

	if receipt.Authority != w.SigningIssuer.Code {
		t.Errorf("receipt.Authority = %v, want %v", receipt.Authority, w.SigningIssuer.Code)
	}

	if receipt.Number != n {
		t.Errorf("receipt.Number = %v, want %v", receipt.Number, n)
	}

	if receipt.Index == 0 {
		t.Error("receipt.Index is 0")
	}

	if receipt.Recorded.IsZero() {
		t.Error("receipt.Recorded is not set")
	}

	before := w.RegistryState()
	apitest.ReadJSON(t, server.Send(first), &again)
	if again.Index < receipt.Index {
		t.Errorf("index of the same bytes %d, want at least %d", again.Index, receipt.Index)
	}

	again.Index = receipt.Index
	if !reflect.DeepEqual(again, receipt) {
		t.Errorf("receipt of the same bytes %+v, want %+v", again, receipt)
	}

	for _, number := range []uint64{n, n + 2} { // n with another signature, and one that leaves n + 1 out
		response := server.Send(newBatchRequest(number)).Result()
		p := apitest.AssertProblem(t, response, http.StatusConflict, "wrong-number")
		if p.Expected != n+1 {
			t.Errorf("batch %d: expected %d, want %d", number, p.Expected, n+1)
		}
	}

	if after := w.RegistryState(); after != before {
		t.Errorf("the registry holds %+v, want what it held: %+v", after, before)
	}

	var v verdict.Verdict
	apitest.ReadJSON(t, server.Send(apitest.Request{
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
	apitest.AssertProblem(t, server.Send(in).Result(), http.StatusForbidden, "unknown-key")
}

// The operator signs an authority's events. A status may be given in Chinese (暂扣, suspended), in
// English, or as a code (07, revoked).
func TestOperatorSignedEventsChangeTheStatus(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	_, handle := apitest.Issue(t, w.OperatedIssuer)
	hexHandle := fmt.Sprintf("%x", handle)
	push := func(event api.Event) api.Receipt {
		t.Helper()
		body := apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{
			Authority: w.OperatedIssuer.Code,
			Events:    []api.Event{event},
		}))
		var receipt api.Receipt
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(body),
		}), &receipt)
		return receipt
	}

	lookUpStatus := func() api.CredentialStatus {
		t.Helper()
		var s api.CredentialStatus
		path := "/v1/credentials/status?province=310000&handle=" + hexHandle
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: path}), &s)
		return s
	}

	s := lookUpStatus()
	if s.Province != sample.Code {
		t.Errorf("before any event: Province = %v, want %v", s.Province, sample.Code)
	}

	if len(s.Statuses) != 0 {
		t.Errorf("before any event: Statuses = %+v, want none", s.Statuses)
	}

	if s.Standing != "fresh" {
		t.Errorf("before any event: Standing = %q, want fresh", s.Standing)
	}

	first := push(api.Event{Handle: hexHandle, Status: "暂扣", Reason: "查验", SourceStatusCode: "02"})
	subject := statuslog.HandleSubject(handle[:])
	second := push(api.Event{Subject: &subject, Status: "valid"})
	if second.Number != first.Number+1 || second.Position <= first.Position {
		t.Errorf("receipts %+v and %+v, want rising numbers and positions", first, second)
	}

	third := push(api.Event{Kind: "credential", Handle: hexHandle, Status: "07"})
	s = lookUpStatus()
	if len(s.Statuses) != 1 {
		t.Fatalf("status = %+v, want one entry", s)
	}

	got := s.Statuses[0]
	if got.Authority != w.OperatedIssuer.Code {
		t.Errorf("Authority = %v, want %v", got.Authority, w.OperatedIssuer.Code)
	}

	if got.Status != statuslog.StatusRevoked {
		t.Errorf("Status = %v, want %v", got.Status, statuslog.StatusRevoked)
	}

	if got.StatusZH != "吊销" {
		t.Errorf("StatusZH = %q, want 吊销", got.StatusZH)
	}

	if !got.Operator {
		t.Error("Operator = false, want true")
	}

	if got.Position.Position != third.Position {
		t.Errorf("Position.Position = %v, want %v", got.Position.Position, third.Position)
	}
}

// TestPublishedListsAreServed publishes new lists and reads them back through every route. The
// sample province has three anchors.
func TestPublishedListsAreServed(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	number := currentNationalSequence(w)
	list := currentList(w).List.Number
	firstListPath := fmt.Sprintf("/v1/national-list?sequence=%d", number)
	first := server.Send(apitest.Request{Path: "/v1/national-list"})
	tag := first.Header().Get("ETag")
	if first.Code != http.StatusOK || tag != `"`+w.RegistryState().NationalDigest+`"` {
		t.Fatalf("status %d, ETag %s, want 200 and the digest %s", first.Code, tag, w.RegistryState().NationalDigest)
	}

	got := server.Send(apitest.Request{Path: firstListPath})
	if got.Code != 200 {
		t.Errorf("the current national list: Code = %v, want 200", got.Code)
	}

	if !bytes.Equal(got.Body.Bytes(), first.Body.Bytes()) {
		t.Error("the current national list: the body differs when it is requested by its number")
	}

	notModified := server.Send(apitest.Request{Path: "/v1/national-list", Header: http.Header{"If-None-Match": {tag}}})
	if notModified.Code != http.StatusNotModified {
		t.Errorf("notModified.Code = %v, want %v", notModified.Code, http.StatusNotModified)
	}

	if got := notModified.Body.Len(); got > 0 {
		t.Errorf("notModified.Body.Len() = %v, want 0", got)
	}

	if got := notModified.Header().Get("ETag"); got != tag {
		t.Errorf("notModified.Header().Get(ETag) = %v, want %v", got, tag)
	}

	next := w.NextNational()
	var accepted api.ListAccepted
	apitest.ReadJSON(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/national-list",
		ContentType: route.JSONMediaType,
		Body:        string(next),
	}), &accepted)
	if accepted.Number != number+1 {
		t.Errorf("national list: accepted.Number = %v, want %v", accepted.Number, number+1)
	}

	if accepted.Index == 0 {
		t.Error("national list: accepted.Index is 0")
	}

	if want := w.RegistryState().NationalDigest; accepted.Digest.String() != want {
		t.Errorf("national list: accepted.Digest = %v, want %v", accepted.Digest.String(), want)
	}

	got = server.Send(apitest.Request{Path: "/v1/national-list", Header: http.Header{"If-None-Match": {tag}}})
	if got.Code != 200 {
		t.Errorf("with the old ETag: Code = %v, want 200", got.Code)
	}

	if !bytes.Equal(got.Body.Bytes(), next) {
		t.Error("with the old ETag: the body is not the new list")
	}

	got = server.Send(apitest.Request{Path: firstListPath})
	if got.Code != 200 {
		t.Errorf("the previous national list: Code = %v, want 200", got.Code)
	}

	if !bytes.Equal(got.Body.Bytes(), first.Body.Bytes()) {
		t.Error("the previous national list: the body has changed")
	}

	raw := w.SignList(list+1, currentList(w).Digest, nil)
	apitest.ReadJSON(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/trust-lists",
		ContentType: route.JSONMediaType,
		Body:        string(raw),
	}), &accepted)
	if accepted.Number != list+1 {
		t.Errorf("trust list: accepted.Number = %v, want %v", accepted.Number, list+1)
	}

	if accepted.Index == 0 {
		t.Error("trust list: accepted.Index is 0")
	}

	if want := w.RegistryState().TrustListDigest; accepted.Digest.String() != want {
		t.Errorf("trust list: accepted.Digest = %v, want %v", accepted.Digest.String(), want)
	}

	shown := server.Send(apitest.Request{Path: "/v1/trust-lists/310000"})
	if shown.Code != http.StatusOK {
		t.Errorf("trust list: shown.Code = %v, want %v", shown.Code, http.StatusOK)
	}

	if !bytes.Equal(shown.Body.Bytes(), raw) {
		t.Error("trust list: the body differs from the published list")
	}

	tag = shown.Header().Get("ETag")
	got = server.Send(apitest.Request{Path: "/v1/trust-lists/310000", Header: http.Header{"If-None-Match": {tag}}})
	if got.Code != http.StatusNotModified {
		t.Errorf("If-None-Match = %d, want 304", got.Code)
	}

	var provinces []api.ProvinceState
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/trust-lists"}), &provinces)
	at := slices.IndexFunc(provinces, func(p api.ProvinceState) bool { return p.Province == sample.Code })
	if at < 0 {
		t.Fatalf("provinces = %+v, want %s among them", provinces, sample.Code)
	}

	if provinces[at].TrustList != list+1 {
		t.Errorf("provinces[at].TrustList = %v, want %v", provinces[at].TrustList, list+1)
	}

	if provinces[at].Anchors != 3 {
		t.Errorf("provinces[at].Anchors = %v, want 3", provinces[at].Anchors)
	}

	if len(provinces[at].RefusedAnchors) != 0 {
		t.Errorf("provinces[at].RefusedAnchors = %+v, want none", provinces[at].RefusedAnchors)
	}

	if provinces[at].Freshness != "fresh" {
		t.Errorf("provinces[at].Freshness = %q, want fresh", provinces[at].Freshness)
	}
}

// TestStateRoutes checks the routes that report the node's state, heads, health and metrics. The
// cluster has one node, named "sample".
func TestStateRoutes(t *testing.T) {
	w := apitest.SharedWorld(t)
	if err := w.WaitForHead(t.Context()); err != nil {
		t.Fatal(err)
	}

	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.OperateConfig.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte("hutong_x 1\n"))
		})
	})

	var n api.NodeState
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/node"}), &n)
	if n.Node != "sample" {
		t.Errorf("Node = %q, want sample", n.Node)
	}

	if n.Province != sample.Code {
		t.Errorf("Province = %v, want %v", n.Province, sample.Code)
	}

	if n.Leader != "sample" {
		t.Errorf("Leader = %q, want sample", n.Leader)
	}

	if !n.Leading {
		t.Error("Leading = false, want true")
	}

	if n.Applied == 0 {
		t.Error("Applied is 0")
	}

	if n.National == nil {
		t.Error("National is nil")
	}

	if len(n.Provinces) != 1 {
		t.Errorf("len(Provinces) = %d, want 1", len(n.Provinces))
	}

	var heads []api.HeadState
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/heads"}), &heads)
	if len(heads) != 1 {
		t.Fatalf("len(heads) = %d, want 1", len(heads))
	}

	if heads[0].Province != sample.Code {
		t.Errorf("heads[0].Province = %v, want %v", heads[0].Province, sample.Code)
	}

	if heads[0].Freshness != "fresh" {
		t.Errorf("heads[0].Freshness = %q, want fresh", heads[0].Freshness)
	}

	if !strings.Contains(string(heads[0].Envelope), `"payload"`) {
		t.Errorf("heads[0].Envelope = %q, want %q in it", string(heads[0].Envelope), `"payload"`)
	}

	for path, want := range map[string]string{"/livez": "ok\n", "/readyz": "ready\n", "/metrics": "hutong_x 1\n"} {
		if got := server.Send(apitest.Request{Path: path}); got.Code != http.StatusOK || got.Body.String() != want {
			t.Errorf("GET %s = %d %q, want 200 %q", path, got.Code, got.Body, want)
		}
	}
}
