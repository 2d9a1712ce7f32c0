package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/node/ops/auditlog"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestEveryRouteHasAnAuditClass(t *testing.T) {
	routes := append(newHandlers(t.Context(), Config{}).routes(), route{pattern: "/"})
	for _, rt := range routes {
		if class, ok := auditClasses[rt.pattern]; !ok || class == auditNone && strings.HasPrefix(rt.pattern, "POST") {
			t.Errorf("classify %s in audit_routes.go", rt.pattern)
		}
	}
	if len(auditClasses) != len(routes) {
		t.Errorf("%d classes for %d routes", len(auditClasses), len(routes))
	}
}

// A fakeAudit lists its calls as method/who/outcome.
type fakeAudit struct {
	Audit
	failing      string // a method
	mu           sync.Mutex
	calls, about []string
}

func (a *fakeAudit) record(method string, e auditlog.Entry) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.calls, a.about = append(a.calls, method+"/"+e.Who+"/"+e.Outcome), e.About; method == a.failing {
		return auditlog.ErrUnavailable
	}
	return nil
}

func (a *fakeAudit) Add(e auditlog.Entry)          { _ = a.record("add", e) }
func (a *fakeAudit) Begin(e auditlog.Entry) error  { return a.record("begin", e) }
func (a *fakeAudit) Commit(e auditlog.Entry) error { return a.record("commit", e) }

func TestRequestsReachTheAuditLog(t *testing.T) {
	w, log := open(t), new(fakeAudit)
	f := w.frontWith(t, func(c *Config) { c.Audit = log; withSharing(c) })
	text, handle := issue(t, w.operated)
	subject := fmt.Sprintf("subject:%x", [32]byte(statuslog.HandleSubject(handle[:])))
	post := func(path, kind, token, body string) request {
		return request{http.MethodPost, path, kind, token, body, nil}
	}
	revoke := post("/v1/status-batches", jsonType, w.operatedToken,
		fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`, w.operated.Code, handle[:]))
	replay := post("/v1/national-list", jsonType, "", f.send(request{path: "/v1/national-list"}).Body.String())
	for _, c := range []struct {
		request
		failing      string
		status       int
		calls, about string
	}{
		{request{path: "/livez"}, "", 200, "", ""},
		{revoke, "begin", 503, "begin/operated/ add/operated/503", "problem:audit-unavailable"},
		{post(verify, "text/plain", "", text), "begin", 200, "add//valid", subject},
		{post(verify+"/batch", api.LinesType, w.ownToken, text+"\n"+text), "", 200, "add/own/valid add/own/valid", subject},
		{request{path: fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle[:]), token: w.ownToken}, "", 200, "add/own/200", subject},
		{post(revoke.path, jsonType, "wrong", ""), "", 401, "add//401", ""},
		{request{path: "/v1/audit/checkpoint", token: w.ownToken}, "", 403, "add/own/403", "problem:forbidden"},
		{revoke, "commit", 503, "begin/operated/ commit/operated/200", subject},
		{revoke, "", 200, "begin/operated/ commit/operated/200", subject},
		{replay, "", 200, "begin// commit//200", "document:" + w.held().national},
		{replay, "", 200, "begin// add//200", ""},
		{post(replay.path, jsonType, "", "{}"), "", 400, "begin// add//400", ""},
		{post("/license/national/query", jsonType, "wrong", "{}"), "", 200, "add//200", "sharing:query 1"},
	} {
		*log = fakeAudit{failing: c.failing}
		got := f.send(c.request)
		if got.Code != c.status || strings.Join(log.calls, " ") != c.calls || c.about != "" && !slices.Contains(log.about, c.about) {
			t.Errorf("%s = %d, %q about %q, want %d, %q about %q", c.path, got.Code, log.calls, log.about, c.status, c.calls, c.about)
		}
	}
	*log = fakeAudit{}
	w.frontWith(t, func(c *Config) { c.Audit, c.Gate = log, gate(t, []string{"10.0.0.0/8"}, 0, 0) }).send(revoke)
	if !slices.Equal(log.calls, []string{"add//403"}) {
		t.Errorf("a forbidden address left %q", log.calls)
	}
}

type silentAsker struct{}

func (silentAsker) Ask(context.Context, ask.Question) ask.Answer {
	return ask.Answer{Outcome: ask.NotFound}
}

func TestAuditNamesWhatARequestNames(t *testing.T) {
	w, log := open(t), new(fakeAudit)
	f := w.frontWith(t, func(c *Config) { c.Audit, c.Asker, c.Proposals = log, silentAsker{}, w.Registry })
	id, credential := strings.ToLower(licence), "identifier:"+licence
	events := fmt.Sprintf(`{"authority":%q,"events":[{"identifier":%q,"status":"suspended"}]}`, w.operated.Code, id)
	fields := fmt.Sprintf(`{"operation":"compare","fields":{"ZZBS":%q,"CZZT":"示例 甲","certificateHolderCode":"99000019900101001x"}}`, id)
	for _, c := range [][3]string{
		{"questions", fields, credential}, {"questions", fields, "holder:99000019900101001X"}, {"questions", fields, "name:示例甲"},
		{"credentials/status", fmt.Sprintf(`{"province":"310000","identifier":%q}`, id), credential},
		{"credentials/history", fmt.Sprintf(`{"identifier":%q}`, id), credential},
		{"status-previews", events, credential}, {"status-batches", events, credential}, {"status-proposals", events, credential},
	} {
		f.send(request{http.MethodPost, "/v1/" + c[0], jsonType, w.operatedToken, c[1], nil})
		if !slices.Contains(log.about, c[2]) {
			t.Errorf("the entry of %s is about %q, want %s", c[0], log.about, c[2])
		}
	}
}

// BenchmarkAuditedVerdict includes the work of the log's goroutine if it runs with -cpu 1.
func BenchmarkAuditedVerdict(b *testing.B) {
	w, key, dir := open(b), trusttest.Must(sm2sig.Generate(nil)), b.TempDir()
	text, _ := issue(b, w.own)
	log := trusttest.Must(auditlog.Open(auditlog.Config{
		Dir: filepath.Join(dir, "log"), Checkpoint: filepath.Join(dir, "checkpoint"), Key: key, Readers: []*sm2sig.PublicKey{key.Public()},
		Keep: auditlog.MinKeep, Free: func() uint64 { return 1 }, Now: func() trust.Time { return trust.TimeOf(time.Now()) },
		ClockInDoubt: w.Registry.ClockInDoubt, Logger: slog.Default(),
	}))
	defer log.Close()
	for _, audit := range []Audit{nil, log} {
		b.Run(fmt.Sprint("audit=", audit != nil), func(b *testing.B) {
			f := w.frontWith(b, func(c *Config) { c.Audit = audit })
			for b.Loop() {
				r, out := httptest.NewRequest(http.MethodPost, verify, strings.NewReader(text)), httptest.NewRecorder()
				r.Header = http.Header{"Content-Type": {"text/plain"}, "Authorization": {"Bearer " + w.ownToken}}
				if f.ServeHTTP(out, r); out.Code != http.StatusOK {
					b.Fatal(out.Body)
				}
			}
		})
	}
}
