package httpapi_test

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

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestEveryRouteHasAnAuditClass(t *testing.T) {
	for _, rt := range node.Routes() {
		if err := rt.Validate(); err != nil {
			t.Error(err)
		}
	}
}

// TestGuardOrder checks that each step of the guard runs only after the earlier ones have passed.
func TestGuardOrder(t *testing.T) {
	w := apitest.Open(t)
	for _, c := range []struct {
		loginFails                 bool
		token, failingMethod, want string
	}{
		{true, w.SigningIssuerToken, "", "add/own/401"},
		{false, "wrong", "", "policy add//401"},
		{false, w.SigningIssuerToken, "begin", "policy begin/own/ add/own/503"},
		{false, w.SigningIssuerToken, "", "policy begin/own/ handler commit/own/200"},
	} {
		log := &fakeAudit{failingMethod: c.failingMethod}
		rt := route.Route{
			Audit: route.AuditChange,
			Policy: func(c *route.Call) error {
				log.calls = append(log.calls, "policy")
				return route.AuthorityOnly(c)
			},
			Handle: func(*route.Call) error {
				log.calls = append(log.calls, "handler")
				return nil
			},
		}

		r := httptest.NewRequest(http.MethodPost, "/", nil)
		r.Header.Set("Authorization", "Bearer "+c.token)
		if c.loginFails {
			r = route.WithFailedLogin(r, access.ErrUnknownCertificate, "")
		}

		guard := route.NewGuard(route.NewShared(route.Config{AuditLog: log}), w.Tokens, slog.Default())
		guard.Handler(rt)(httptest.NewRecorder(), r)
		if got := strings.Join(log.calls, " "); got != c.want {
			t.Errorf("steps %q, want %q", got, c.want)
		}
	}
}

// A fakeAudit lists its calls as method/who/outcome.
type fakeAudit struct {
	route.AuditLog
	failingMethod string // a method
	mu            sync.Mutex
	calls, about  []string
}

func (a *fakeAudit) record(method string, e auditlog.Entry) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.calls = append(a.calls, method+"/"+e.Who+"/"+e.Outcome)
	a.about = e.About
	if method == a.failingMethod {
		return auditlog.ErrUnavailable
	}

	return nil
}

func (a *fakeAudit) Add(e auditlog.Entry) { _ = a.record("add", e) }

func (a *fakeAudit) BeginChange(e auditlog.Entry) error { return a.record("begin", e) }

func (a *fakeAudit) Commit(e auditlog.Entry) error { return a.record("commit", e) }

// TestRequestsReachTheAuditLog checks the calls that each kind of request makes to the audit log. A
// call is written as method/caller/outcome.
func TestRequestsReachTheAuditLog(t *testing.T) {
	w := apitest.Open(t)
	log := new(fakeAudit)
	f := w.NewServerWith(t, func(c *apitest.Config) {
		nobody := sharing.New(sharing.Config{
			Authenticate: func(string) (sharing.Client, bool) { return sharing.Client{}, false },
		})
		c.AuditLog = log
		c.ExtraRoutes = func(f *apitest.TestServer) []route.Route { return sharing.Routes(nobody, f.VerifyHandler) }
	})

	text, handle := apitest.Issue(t, w.OperatedIssuer)
	subject := fmt.Sprintf("subject:%x", [32]byte(statuslog.HandleSubject(handle[:])))
	disclosed := "disclosed:" + apitest.Judge(f, text).Credential.Digest.String()
	newPost := func(path, kind, token, body string) apitest.Request {
		return apitest.Request{Method: http.MethodPost, Path: path, ContentType: kind, Token: token, Body: body}
	}

	revoke := newPost("/v1/status-batches", route.JSONMediaType, w.OperatedIssuerToken,
		fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`, w.OperatedIssuer.Code, handle[:]))
	replay := newPost("/v1/national-list", route.JSONMediaType, "",
		f.Send(apitest.Request{Path: "/v1/national-list"}).Body.String())
	for _, c := range []struct {
		apitest.Request
		failingMethod string
		status        int
		calls, about  string
	}{
		{apitest.Request{Path: "/livez"}, "", 200, "", ""},
		{revoke, "begin", 503, "begin/operated/ add/operated/503", "problem:audit-unavailable"},
		{newPost(apitest.VerifyPath, "text/plain", "", text), "begin", 200, "add//valid", subject},
		{
			newPost(apitest.VerifyPath+"/pages/1", "text/plain", w.SigningIssuerToken, text),
			"",
			200,
			"add/own/valid",
			disclosed,
		},
		{
			newPost(apitest.VerifyPath+"/pages/1?receipt=true", "text/plain", w.SigningIssuerToken, text),
			"",
			200,
			"add/own/valid",
			disclosed,
		},
		{newPost(apitest.VerifyPath+"?disclose=true", "text/plain", "", text), "", 200, "add//valid", disclosed},
		{
			newPost(apitest.VerifyPath+"/batch", api.NDJSONMediaType, w.SigningIssuerToken, text+"\n"+text),
			"",
			200,
			"add/own/valid add/own/valid",
			subject,
		},
		{
			apitest.Request{
				Path:  fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle[:]),
				Token: w.SigningIssuerToken,
			},
			"",
			200,
			"add/own/200",
			subject,
		},
		{newPost(revoke.Path, route.JSONMediaType, "wrong", ""), "", 401, "add//401", ""},
		{
			apitest.Request{Path: "/v1/audit/checkpoint", Token: w.SigningIssuerToken},
			"",
			403,
			"add/own/403",
			"problem:forbidden",
		},
		{revoke, "commit", 503, "begin/operated/ commit/operated/200", subject},
		{revoke, "", 200, "begin/operated/ commit/operated/200", subject},
		{replay, "", 200, "begin// commit//200", "document:" + w.RegistryState().NationalDigest},
		{replay, "", 200, "begin// add//200", ""},
		{newPost(replay.Path, route.JSONMediaType, "", "{}"), "", 400, "begin// add//400", ""},
		{
			newPost("/license/national/query", route.JSONMediaType, "wrong", "{}"),
			"",
			200,
			"add//200",
			"sharing:query 1",
		},
	} {
		*log = fakeAudit{failingMethod: c.failingMethod}
		got := f.Send(c.Request)
		if got.Code != c.status {
			t.Errorf("%s: Code = %v, want %v", c.Path, got.Code, c.status)
		}

		if calls := strings.Join(log.calls, " "); calls != c.calls {
			t.Errorf("%s: audit calls = %q, want %q", c.Path, calls, c.calls)
		}

		if c.about != "" && !slices.Contains(log.about, c.about) {
			t.Errorf("%s: the entry is about %q, want %q", c.Path, log.about, c.about)
		}
	}

	*log = fakeAudit{}
	w.NewServerWith(t, func(c *apitest.Config) {
		c.AuditLog = log
		c.AddressFilter = apitest.AddressFilter(t, []string{"10.0.0.0/8"}, 0, 0)
	}).Send(revoke)

	if !slices.Equal(log.calls, []string{"add//403"}) {
		t.Errorf("a forbidden address left %q", log.calls)
	}
}

type silentSender struct{}

func (silentSender) Ask(context.Context, query.Query) query.Answer {
	return query.Answer{Outcome: query.NotFound}
}

func TestAuditNamesWhatARequestNames(t *testing.T) {
	w := apitest.Open(t)
	log := new(fakeAudit)
	f := w.NewServerWith(t, func(c *apitest.Config) {
		c.AuditLog = log
		c.IssuingConfig.Proposals = w.Registry
		c.ExtraRoutes = func(f *apitest.TestServer) []route.Route {
			return queries.Routes(f.Shared, silentSender{}, nil)
		}
	})

	id := strings.ToLower(apitest.LicenceID)
	credential := "identifier:" + apitest.LicenceID
	events := fmt.Sprintf(`{"authority":%q,"events":[{"identifier":%q,"status":"suspended"}]}`,
		w.OperatedIssuer.Code, id)
	fields := fmt.Sprintf(
		`{"operation":"compare","fields":{"ZZBS":%q,"CZZT":"示例 甲","certificateHolderCode":"99000019900101001x"}}`, id)
	for _, c := range [][3]string{
		{"queries", fields, credential},
		{"queries", fields, "holder:99000019900101001X"},
		{"queries", fields, "name:示例甲"},
		{"credentials/status", fmt.Sprintf(`{"province":"310000","identifier":%q}`, id), credential},
		{"credentials/history", fmt.Sprintf(`{"identifier":%q}`, id), credential},
		{"status-previews", events, credential},
		{"status-batches", events, credential},
		{"status-proposals", events, credential},
	} {
		f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/" + c[0],
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        c[1],
		})
		if !slices.Contains(log.about, c[2]) {
			t.Errorf("the entry of %s is about %q, want %s", c[0], log.about, c[2])
		}
	}
}

// BenchmarkAuditedVerdict includes the work of the log's goroutine if it runs with -cpu 1.
func BenchmarkAuditedVerdict(b *testing.B) {
	w := apitest.Open(b)
	key := trusttest.Must(sm2sig.Generate(nil))
	dir := b.TempDir()
	text, _ := apitest.Issue(b, w.SigningIssuer)
	log := trusttest.Must(auditlog.Open(auditlog.Config{
		Dir:            filepath.Join(dir, "log"),
		CheckpointFile: filepath.Join(dir, "checkpoint"),
		SigningKey:     key,
		ReaderKeys:     []*sm2sig.PublicKey{key.Public()},
		Retention:      auditlog.MinRetention,
		FreeBytes:      func() uint64 { return 1 },
		Now:            func() trust.Time { return trust.TimeOf(time.Now()) },
		ClockInDoubt:   w.Registry.ClockInDoubt,
		Logger:         slog.Default(),
	}))
	defer log.Close()

	for _, audit := range []route.AuditLog{nil, log} {
		b.Run(fmt.Sprint("audit=", audit != nil), func(b *testing.B) {
			f := w.NewServerWith(b, func(c *apitest.Config) { c.AuditLog = audit })
			for b.Loop() {
				r := httptest.NewRequest(http.MethodPost, apitest.VerifyPath, strings.NewReader(text))
				out := httptest.NewRecorder()
				r.Header = http.Header{
					"Content-Type":  {"text/plain"},
					"Authorization": {"Bearer " + w.SigningIssuerToken},
				}
				f.ServeHTTP(out, r)
				if out.Code != http.StatusOK {
					b.Fatal(out.Body)
				}
			}
		})
	}
}
