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

// A request that changes something passes through the login, the route's policy, an audit entry of
// the intent (begin), the handler, and an audit entry of the result (commit). A failure skips the
// remaining steps and is audited with add. want lists the steps that ran, with audit calls as
// method/caller/status. The issuer's token is named "own", and failingMethod is the audit call that
// fails.
func TestGuardOrder(t *testing.T) {
	w := apitest.SharedWorld(t)
	for _, c := range []struct {
		loginFails                 bool
		token, failingMethod, want string
	}{
		{loginFails: true, token: w.SigningIssuerToken, want: "add/own/401"},
		{token: "wrong", want: "policy add//401"},
		{token: w.SigningIssuerToken, failingMethod: "begin", want: "policy begin/own/ add/own/503"},
		{token: w.SigningIssuerToken, want: "policy begin/own/ handler commit/own/200"},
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
// call is written as method/caller/outcome. The two issuers' tokens are named "own" and "operated".
// A change calls begin before it runs and commit afterwards, while reads and refusals call add.
// failingMethod is the call that fails, and wantAbout must be among the subjects of the last entry.
func TestRequestsReachTheAuditLog(t *testing.T) {
	w := apitest.SharedWorld(t)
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
		request              apitest.Request
		failingMethod        string
		wantStatus           int
		wantCalls, wantAbout string
	}{
		{request: apitest.Request{Path: "/livez"}, wantStatus: 200},
		{
			request:       revoke,
			failingMethod: "begin",
			wantStatus:    503,
			wantCalls:     "begin/operated/ add/operated/503",
			wantAbout:     "problem:audit-unavailable",
		},
		{
			request:       newPost(apitest.VerifyPath, "text/plain", "", text),
			failingMethod: "begin",
			wantStatus:    200,
			wantCalls:     "add//valid",
			wantAbout:     subject,
		},
		{
			request:    newPost(apitest.VerifyPath+"/pages/1", "text/plain", w.SigningIssuerToken, text),
			wantStatus: 200,
			wantCalls:  "add/own/valid",
			wantAbout:  disclosed,
		},
		{
			request:    newPost(apitest.VerifyPath+"/pages/1?receipt=true", "text/plain", w.SigningIssuerToken, text),
			wantStatus: 200,
			wantCalls:  "add/own/valid",
			wantAbout:  disclosed,
		},
		{
			request:    newPost(apitest.VerifyPath+"?disclose=true", "text/plain", "", text),
			wantStatus: 200,
			wantCalls:  "add//valid",
			wantAbout:  disclosed,
		},
		{
			request:    newPost(apitest.VerifyPath+"/batch", api.NDJSONMediaType, w.SigningIssuerToken, text+"\n"+text),
			wantStatus: 200,
			wantCalls:  "add/own/valid add/own/valid",
			wantAbout:  subject,
		},
		{
			request: apitest.Request{
				Path:  fmt.Sprintf("/v1/credentials/status?province=%s&handle=%x", sample.Code, handle[:]),
				Token: w.SigningIssuerToken,
			},
			wantStatus: 200,
			wantCalls:  "add/own/200",
			wantAbout:  subject,
		},
		{request: newPost(revoke.Path, route.JSONMediaType, "wrong", ""), wantStatus: 401, wantCalls: "add//401"},
		{
			request:    apitest.Request{Path: "/v1/audit/checkpoint", Token: w.SigningIssuerToken},
			wantStatus: 403,
			wantCalls:  "add/own/403",
			wantAbout:  "problem:forbidden",
		},
		{
			request:       revoke,
			failingMethod: "commit",
			wantStatus:    503,
			wantCalls:     "begin/operated/ commit/operated/200",
			wantAbout:     subject,
		},
		{request: revoke, wantStatus: 200, wantCalls: "begin/operated/ commit/operated/200", wantAbout: subject},
		{
			request:    replay,
			wantStatus: 200,
			wantCalls:  "begin// commit//200",
			wantAbout:  "document:" + w.RegistryState().NationalDigest,
		},
		{request: replay, wantStatus: 200, wantCalls: "begin// add//200"},
		{
			request:    newPost(replay.Path, route.JSONMediaType, "", "{}"),
			wantStatus: 400,
			wantCalls:  "begin// add//400",
		},
		{
			request:    newPost("/license/national/query", route.JSONMediaType, "wrong", "{}"),
			wantStatus: 200,
			wantCalls:  "add//200",
			wantAbout:  "sharing:query 1",
		},
	} {
		*log = fakeAudit{failingMethod: c.failingMethod}
		got := f.Send(c.request)
		if got.Code != c.wantStatus {
			t.Errorf("%s: Code = %v, want %v", c.request.Path, got.Code, c.wantStatus)
		}

		if calls := strings.Join(log.calls, " "); calls != c.wantCalls {
			t.Errorf("%s: audit calls = %q, want %q", c.request.Path, calls, c.wantCalls)
		}

		if c.wantAbout != "" && !slices.Contains(log.about, c.wantAbout) {
			t.Errorf("%s: the entry is about %q, want %q", c.request.Path, log.about, c.wantAbout)
		}
	}

	*log = fakeAudit{}
	w.NewServerWith(t, func(c *apitest.Config) {
		c.AuditLog = log
		c.AddressFilter = apitest.NewAddressFilter(t, []string{"10.0.0.0/8"}, noRateLimit, noBurst)
	}).Send(revoke)

	if !slices.Equal(log.calls, []string{"add//403"}) {
		t.Errorf("a forbidden address left %q", log.calls)
	}
}

type silentSender struct{}

func (silentSender) Ask(context.Context, query.Query) query.Answer {
	return query.Answer{Outcome: query.NotFound}
}

// An audit entry has the identifier, the holder's number and the name from the request, in their
// normalized forms.
func TestAuditNamesWhatARequestNames(t *testing.T) {
	w := apitest.SharedWorld(t)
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
	for _, c := range []struct{ path, body, wantAbout string }{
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
			Path:        "/v1/" + c.path,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        c.body,
		})
		if !slices.Contains(log.about, c.wantAbout) {
			t.Errorf("the entry of %s is about %q, want %s", c.path, log.about, c.wantAbout)
		}
	}
}

// BenchmarkAuditedVerdict includes the work of the log's goroutine if it runs with -cpu 1.
func BenchmarkAuditedVerdict(b *testing.B) {
	w := apitest.SharedWorld(b)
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
