package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestNewValidatesTheBaseURL(t *testing.T) {
	for _, base := range []string{"", "127.0.0.1:8101", "ftp://host", "http://", "://", "http://a b", "node"} {
		if c, err := client.New(base, client.Config{}); err == nil {
			t.Errorf("New(%q) = %s, want an error", base, c.BaseURL())
		}
	}

	c, err := client.New("http://127.0.0.1:8101/", client.Config{})
	if err != nil || c.BaseURL() != "http://127.0.0.1:8101" {
		t.Errorf("New = %v, %v, want the address without the slash", c, err)
	}
}

// TestClient makes the main calls against a real server, whose responses have the added members of
// a later release. The province starts with national list 1, trust list 1 and two issuers: one
// signs its own batches, and the operator signs for the other.
func TestClient(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	p, c, tokens := startProvince(t, ctx)
	signingIssuer := p.Issuers[0]
	operated := p.Issuers[1]
	signingToken := tokens[0]
	operatedToken := tokens[1]

	good, handle := signingIssuer.Issue()
	v, err := c.Verify(ctx, verdict.Request{Credential: good})
	if err != nil || v.Result != verdict.Valid {
		t.Fatalf("Verify = %+v, %v, want valid", v, err)
	}

	if v, err = c.Verify(ctx, verdict.Request{Credential: "HT1:"}); err != nil || v.Result != verdict.NotRead {
		t.Errorf("Verify(no credential) = %+v, %v, want the verdict not-read", v, err)
	}

	lines, err := c.VerifyBatch(ctx, verdict.Request{}, strings.NewReader(good+"\n"+`{"id":-1.5}`+"\n"))
	if err != nil {
		t.Fatal(err)
	}
	defer lines.Close()

	var got []api.LineResponse
	for line := range bytes.Lines(trusttest.Must(io.ReadAll(lines))) {
		got = append(got, api.LineResponse{})
		if err := strictjson.UnmarshalResponse(line, &got[len(got)-1]); err != nil {
			t.Fatal(err)
		}
	}

	if len(got) != 2 {
		t.Fatalf("VerifyBatch(): len(got) = %d, want 2", len(got))
	}

	if got[0].Verdict.Result != verdict.Valid {
		t.Errorf("VerifyBatch(): got[0].Verdict.Result = %v, want %v", got[0].Verdict.Result, verdict.Valid)
	}

	if got[1].Line != 2 {
		t.Errorf("VerifyBatch(): got[1].Line = %v, want 2", got[1].Line)
	}

	if got[1].ID != "-1.5" {
		t.Errorf("VerifyBatch(): got[1].ID = %q, want -1.5", got[1].ID)
	}

	if got[1].Error == nil {
		t.Error("VerifyBatch(): got[1].Error is nil")
	}

	signed := signingIssuer.SignBatch(1, trusttest.Event(handle, statuslog.StatusRevoked))
	receipt, err := c.PushBatch(ctx, signingToken, signed)
	if err != nil {
		t.Fatalf("PushBatch(): %v", err)
	}

	if receipt.Number != 1 {
		t.Errorf("PushBatch(): receipt.Number = %v, want 1", receipt.Number)
	}

	if receipt.Authority != signingIssuer.Code {
		t.Errorf("PushBatch(): receipt.Authority = %v, want %v", receipt.Authority, signingIssuer.Code)
	}

	v, err = c.Verify(ctx, verdict.Request{Credential: good})
	if err != nil || !v.HasFinding(verdict.CredentialRevoked) {
		t.Errorf("Verify(revoked) = %+v, %v, want the reason", v, err)
	}

	events := api.Events{
		Authority: operated.Code,
		Events:    []api.Event{{Handle: fmt.Sprintf("%x", handle), Status: "suspended"}},
	}
	if receipt, err = c.PushEvents(ctx, operatedToken, events); err != nil || receipt.Authority != operated.Code {
		t.Errorf("PushEvents = %+v, %v, want a receipt", receipt, err)
	}

	once, err := c.PushEventsOnce(ctx, operatedToken, "a key", events)
	if !isProblem(err, "malformed") {
		t.Errorf("PushEventsOnce(a key with a blank) = %+v, %v, want malformed", once, err)
	}

	key := client.NewIdempotencyKey()
	if once, err = c.PushEventsOnce(ctx, operatedToken, key, events); err != nil || once.Number != receipt.Number+1 {
		t.Fatalf("PushEventsOnce = %+v, %v, want batch %d", once, err, receipt.Number+1)
	}

	again, err := c.PushEventsOnce(ctx, operatedToken, key, events)
	again.Index = once.Index
	if err != nil || !reflect.DeepEqual(again, once) {
		t.Errorf("PushEventsOnce(repeated) = %+v, %v, want %+v", again, err, once)
	}

	status, err := c.Status(ctx, sample.Code, fmt.Sprintf("%x", handle))
	if err != nil || len(status.Statuses) != 2 {
		t.Errorf("Status = %+v, %v, want what both authorities said", status, err)
	}

	raw := p.NextNational()
	accepted, err := c.PublishNationalList(ctx, raw)
	if err != nil || accepted.Number != 2 {
		t.Errorf("PublishNationalList = %+v, %v, want number 2", accepted, err)
	}

	if got, err := c.FetchRaw(ctx, "/v1/national-list"); err != nil || string(got) != string(raw) {
		t.Errorf("FetchRaw = %d bytes, %v, want the list as published", len(got), err)
	}

	doc, err := national.Read(raw)
	if err != nil || doc.Digest != accepted.Digest {
		t.Errorf("digest %s, %v, want %s", doc.Digest, err, accepted.Digest)
	}

	tx := p.Registry.ReadTx()
	list := tx.View.Provinces[sample.Code].List
	_ = tx.Close()
	raw = p.SignList(list.Number+1, list.Digest, nil)
	if accepted, err = c.PublishTrustList(ctx, raw); err != nil || accepted.Number != 2 {
		t.Errorf("PublishTrustList = %+v, %v, want number 2", accepted, err)
	}

	state, err := c.Node(ctx)
	if err != nil {
		t.Fatalf("Node(): %v", err)
	}

	if state.National == nil {
		t.Fatal("Node(): state.National is nil")
	}

	if state.National.Sequence != 2 {
		t.Errorf("Node(): state.National.Sequence = %v, want 2", state.National.Sequence)
	}

	if len(state.Provinces) != 1 {
		t.Fatalf("Node(): len(state.Provinces) = %d, want 1", len(state.Provinces))
	}

	if state.Provinces[0].TrustList != 2 {
		t.Errorf("Node(): state.Provinces[0].TrustList = %v, want 2", state.Provinces[0].TrustList)
	}

	ready, text, err := c.Ready(ctx)
	if err != nil {
		t.Fatalf("Ready(): %v", err)
	}

	if !ready {
		t.Error("Ready(): ready = false, want true")
	}

	if !strings.Contains(text, "[+] leader ok") {
		t.Errorf("Ready(): text = %q, want [+] leader ok in it", text)
	}

	// Calls with a wrong token, an unknown province or route, or a malformed list must return a
	// ProblemError with the node's status and code.
	assertRefusalsAreProblems(t, ctx, c, tokens, signed)
}

// assertRefusalsAreProblems checks that a rejection is returned as a *ProblemError with its code.
func assertRefusalsAreProblems(t *testing.T, ctx context.Context, c *client.Client, tokens [2]string, signed []byte) {
	t.Helper()
	_, foreign := c.PushBatch(ctx, tokens[1], signed)
	_, unknown := c.PushBatch(ctx, "ht_x", signed)
	_, missing := c.Status(ctx, "990000", strings.Repeat("ab", 16))
	_, broken := c.PublishTrustList(ctx, []byte("{}"))
	_, route := c.FetchRaw(ctx, "/v1/none")
	for _, r := range []struct {
		err    error
		status int
		code   string
	}{
		{foreign, 403, "forbidden"},
		{unknown, 401, "unauthorized"},
		{missing, 404, "not-found"},
		{broken, 400, "malformed"},
		{route, 404, "not-found"},
	} {
		var p *client.ProblemError
		if !errors.As(r.err, &p) {
			t.Errorf("error = %v, want a problem %d %s", r.err, r.status, r.code)
			continue
		}

		if p.Status != r.status || p.Code != r.code {
			t.Errorf("problem = %d %s, want %d %s", p.Status, p.Code, r.status, r.code)
			continue
		}

		if !strings.Contains(p.Error(), r.code) {
			t.Errorf("Error() = %q, want the code %s in it", p.Error(), r.code)
		}
	}
}

// startProvince serves a sample province, and returns a client and the tokens of its two issuers.
func startProvince(t *testing.T, ctx context.Context) (*sample.Province, *client.Client, [2]string) {
	t.Helper()
	dir := t.TempDir()
	p, err := sample.Open(ctx, sample.Config{Dir: filepath.Join(dir, "data"), IssuerCount: 2})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})

	var issued [2]string
	path := filepath.Join(dir, "access.yaml")
	for i, is := range p.Issuers {
		if issued[i], err = access.AddToken(path, is.ID, is.Code); err != nil {
			t.Fatal(err)
		}
	}

	tokens, err := access.OpenTokens(path)
	if err != nil {
		t.Fatal(err)
	}

	server := httptest.NewServer(apitest.SimulateLaterRelease(apitest.NewAPIServer(p, tokens), nil))
	t.Cleanup(server.Close)
	return p, newClient(t, server.URL), issued
}

func newClient(t *testing.T, base string) *client.Client {
	t.Helper()
	c, err := client.New(base, client.Config{})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(c.Close)
	return c
}

// TestForeignServers checks that a server other than a node yields ErrUnexpectedResponse, never a
// result.
func TestForeignServers(t *testing.T) {
	for _, s := range []struct {
		name, body string
		status     int
	}{
		{"a page", "<html>hello</html>", 200},
		{"an empty answer", "", 200},
		{"an object of something else", `{"result":"valid"}`, 200},
		{"a verdict with two results", validVerdictWithMembers(`,"result":"valid"`), 200},
		{"a result in another letter case", strings.Replace(validVerdictWithMembers(""), "result", "Result", 1), 200},
		{"a verdict twice", validVerdictWithMembers("") + validVerdictWithMembers(""), 200},
		{"an error page", "<html>not found</html>", 404},
		{"an error of something else", `{"error":"no"}`, 500},
		{"no content", "", 204},
	} {
		t.Run(s.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(s.status)
				_, _ = w.Write([]byte(s.body))
			}))

			t.Cleanup(server.Close)
			v, err := newClient(t, server.URL).Verify(t.Context(), verdict.Request{Credential: "HT1:"})
			if !errors.Is(err, client.ErrUnexpectedResponse) {
				t.Errorf("Verify = %+v, %v, want ErrUnexpectedResponse", v, err)
			}

			if err != nil && v != nil && v.Result == verdict.Valid {
				t.Errorf("Verify returns %s beside the error %v", v.Result, err)
			}
		})
	}
}

func validVerdictWithMembers(more string) string {
	return `{"result":"valid","reasons":[],"checks":[],"evaluatedAt":"2026-01-01T00:00:00Z","validAt":"2026-01-01T00:00:00Z","evidence":{}` +
		more + `}`
}

// TestReadsAVerdict checks that the verdict corrupted by TestForeignServers parses when intact.
// That verdict is valid at the start of 2026.
func TestReadsAVerdict(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(validVerdictWithMembers("")))
	}))

	t.Cleanup(server.Close)
	v, err := newClient(t, server.URL).Verify(t.Context(), verdict.Request{Credential: "HT1:"})
	if err != nil {
		t.Fatalf("Verify(): %v", err)
	}

	if v.Result != verdict.Valid {
		t.Errorf("Verify(): Result = %v, want %v", v.Result, verdict.Valid)
	}

	if want := trust.TimeOf(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)); v.ValidAt != want {
		t.Errorf("Verify(): ValidAt = %v, want %v", v.ValidAt, want)
	}
}

// A later release may report a status and a standing that this client does not know. The client
// keeps the standing's text, and reads the status as unknown.
func TestUnknownStatus(t *testing.T) {
	node := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(trusttest.Must(strictjson.Marshal(api.CredentialStatus{
			Province: sample.Code,
			Standing: "fresh",
			Statuses: []api.AuthorityStatus{{Status: statuslog.StatusValid, Since: 1, Recorded: 1}},
		})))
	})

	server := httptest.NewServer(
		apitest.SimulateLaterRelease(node, map[string]any{"status": "probation", "standing": "resting"}),
	)
	t.Cleanup(server.Close)
	got, err := newClient(t, server.URL).Status(t.Context(), sample.Code, "")
	if err != nil {
		t.Fatalf("Status(): %v", err)
	}

	if got.Standing != "resting" {
		t.Errorf("Status(): Standing = %q, want resting", got.Standing)
	}

	if got.Statuses[0].Status != statuslog.StatusUnknown {
		t.Errorf("Status(): Statuses[0].Status = %v, want %v", got.Statuses[0].Status, statuslog.StatusUnknown)
	}

	if s, err := statuslog.ParseStatus(statuslog.StatusUnknown.String()); err == nil {
		t.Errorf("ParseStatus(unknown) = %s, want an error: no event may state it", s)
	}
}

// A call returns an error if nothing listens at the address, or if its context is cancelled.
func TestCallFailsIfNodeIsDownOrContextIsCancelled(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	server.Close()
	if _, err := newClient(t, server.URL).Node(t.Context()); err == nil {
		t.Error("Node of nobody = nil, want an error")
	}

	release := make(chan struct{})
	hanging := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	t.Cleanup(hanging.Close)
	t.Cleanup(func() { close(release) })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := newClient(t, hanging.URL).Node(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Node with an ended context = %v, want context.Canceled", err)
	}
}

func isProblem(err error, code string) bool {
	var p *client.ProblemError
	return errors.As(err, &p) && p.Code == code
}
