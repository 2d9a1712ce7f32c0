package route

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// fakeTokens maps tokens to their owners. Each token is its owner's name.
type fakeTokens map[string]access.Principal

func newTokens() fakeTokens {
	return fakeTokens{
		"authority": {Name: "authority", Authority: "11310000002420084Y"},
		"operator":  {Name: "operator", Role: access.RoleOperator},
		"holders":   {Name: "holders", Role: access.RoleHolders},
		"requester": {Name: "requester", Role: access.RoleRequester, Office: "11440000MB2D02159E"},
		"mirror":    {Name: "mirror", Role: access.RoleMirror},
	}
}

func (f fakeTokens) Principal(token string) (access.Principal, error) {
	p, ok := f[token]
	if !ok {
		return p, access.ErrUnknownToken
	}

	return p, nil
}

// A fakeAuditLog records its calls, for example "commit 200 operator".
type fakeAuditLog struct {
	AuditLog
	failingCall string // begin or commit
	calls       []string
	entries     []auditlog.Entry
}

func (l *fakeAuditLog) record(call string, e auditlog.Entry) error {
	l.calls = append(l.calls, strings.Join(strings.Fields(call+" "+e.Outcome+" "+e.Who), " "))
	l.entries = append(l.entries, e)
	if call == l.failingCall {
		return auditlog.ErrUnavailable
	}

	return nil
}

func (l *fakeAuditLog) Add(e auditlog.Entry)               { _ = l.record("queue", e) }
func (l *fakeAuditLog) BeginChange(e auditlog.Entry) error { return l.record("begin", e) }
func (l *fakeAuditLog) Commit(e auditlog.Entry) error      { return l.record("commit", e) }

// newGuard returns a guard with newTokens. auditLog may be nil.
func newGuard(auditLog AuditLog) *Guard {
	shared := NewShared(Config{AuditLog: auditLog, Metrics: NewMetrics(nil)})
	return NewGuard(shared, newTokens(), slog.New(slog.DiscardHandler))
}

func newRequest(target, token string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, target, nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}

	return r
}

// newCall returns an anonymous call outside a guard.
func newCall(body io.Reader) *Call {
	return &Call{W: httptest.NewRecorder(), R: httptest.NewRequest(http.MethodPost, "/", body)}
}

func serve(g *Guard, rt Route, r *http.Request) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	g.Handler(rt)(response, r)
	return response
}

func writeDone(c *Call) error { return c.Write("text/plain", []byte("done")) }

func TestPolicies(t *testing.T) {
	const anonymous, wrongToken = "", "wrong"

	everybody := []string{anonymous, wrongToken, "authority", "operator", "holders", "requester", "mirror"}
	for name, test := range map[string]struct {
		policy  Policy
		allowed []string
	}{
		"Anyone":                    {Anyone, everybody},
		"AnonymousOrOperator":       {AnonymousOrOperator, []string{anonymous, "operator"}},
		"AnyToken":                  {AnyToken, []string{"authority", "operator", "holders", "requester"}},
		"OperatorOnly":              {OperatorOnly, []string{"operator"}},
		"AuthorityOnly":             {AuthorityOnly, []string{"authority"}},
		"AuthorityOrOperator":       {AuthorityOrOperator, []string{"authority", "operator"}},
		"AuthorityOrHolderPlatform": {AuthorityOrHolderPlatform, []string{"authority", "holders"}},
		"RequestersOnly":            {RequestersOnly, []string{"authority", "requester"}},
		"HolderPlatformOnly":        {HolderPlatformOnly, []string{"holders"}},
		"MirrorsOnly":               {MirrorsOnly, []string{"mirror"}},
	} {
		for _, token := range everybody {
			want := http.StatusForbidden
			switch {
			case slices.Contains(test.allowed, token):
				want = http.StatusOK
			case token == anonymous || token == wrongToken:
				want = http.StatusUnauthorized
			}

			rt := Route{Policy: test.policy, Handle: writeDone}
			if got := serve(newGuard(nil), rt, newRequest("/", token)).Code; got != want {
				t.Errorf("%s with the token %q = %d, want %d", name, token, got, want)
			}
		}
	}
}

// The cases follow "What is recorded" in docs/formats/audit-log.md. In want, "handle" is the call of
// the handler.
func TestAuditOrder(t *testing.T) {
	refuse := func(*Call) error { return trust.Refuse(trust.Malformed, "no") }
	fail := func(*Call) error { return errors.New("a bug") }
	judge := func(c *Call) error {
		c.Audit.RecordVerdict(nil, &verdict.Verdict{Result: verdict.Valid})
		return nil
	}
	judgeAndFail := func(c *Call) error {
		_ = judge(c)
		return fail(c)
	}
	refuseWithStatus200 := func(c *Call) error {
		c.Audit.SetRefused(true)
		return nil
	}
	poll := func(c *Call) error {
		c.Audit.SkipOnSuccess()
		return nil
	}
	runQuery := func(operation query.Operation) func(*Call) error {
		return func(c *Call) error {
			c.Audit.RunQuery(&query.Query{Operation: operation}, func() query.Answer {
				return query.Answer{Outcome: query.Answered}
			})
			return writeDone(c)
		}
	}

	for _, test := range []struct {
		name        string
		class       AuditClass
		token       string
		handle      func(*Call) error
		failingCall string
		wantStatus  int
		want        string
	}{
		{"a change", AuditChange, "operator", writeDone, "", 200, "begin operator, handle, commit 200 operator"},
		{"a refused change", AuditChange, "operator", refuse, "", 400, "begin operator, handle, commit 400 operator"},
		{"a change without the right", AuditChange, "mirror", writeDone, "", 403, "queue 403 mirror"},
		{"a stranger's signed list", AuditChange, "", writeDone, "", 200, "begin, handle, commit 200"},
		{"a stranger's junk", AuditChange, "", refuse, "", 400, "begin, handle, queue 400"},
		{
			"junk in a protocol without statuses",
			AuditChange,
			"",
			refuseWithStatus200,
			"",
			200,
			"begin, handle, queue 200",
		},
		{
			"a query within a change begins once", AuditChange, "operator", runQuery(query.OpConsent), "",
			200, "begin operator, handle, commit answered operator",
		},
		{
			"the disk fails after an error that may have had an effect", AuditChange, "operator", fail, "commit",
			503, "begin operator, handle, commit 500 operator",
		},
		{"a stranger's failed change", AuditChange, "", fail, "", 500, "begin, handle, queue 500"},
		{
			"the disk fails before a change",
			AuditChange,
			"operator",
			writeDone,
			"begin",
			503,
			"begin operator, queue 503 operator",
		},
		{"the disk fails after a change", AuditChange, "", writeDone, "commit", 503, "begin, handle, commit 200"},
		{
			"the disk fails after a refusal", AuditChange, "operator", refuse, "commit",
			400, "begin operator, handle, commit 400 operator",
		},

		{
			"a sign-in on a failing disk",
			AuditSignIn,
			"operator",
			writeDone,
			"commit",
			200,
			"handle, commit 200 operator",
		},
		{"a refused sign-in", AuditSignIn, "operator", refuse, "", 400, "handle, queue 400 operator"},
		{"a stranger signs out", AuditSignIn, "", writeDone, "", 200, "handle, queue 200"},

		{"a lookup", AuditLookup, "operator", writeDone, "", 200, "handle, queue 200 operator"},
		{"a connector's empty poll", AuditLookup, "operator", poll, "", 200, "handle"},
		{"a query", AuditLookup, "operator", runQuery(query.OpStatus), "", 200, "handle, queue answered operator"},
		{
			"an objection is a change", AuditLookup, "operator", runQuery(query.OpObjection), "",
			200, "handle, begin operator, commit answered operator",
		},
		{
			"an objection on a failing disk", AuditLookup, "operator", runQuery(query.OpObjection), "begin",
			200, "handle, begin operator, queue try-later operator",
		},

		{"a verdict", AuditVerdicts, "", judge, "", 200, "handle, queue valid"},
		{"an empty batch", AuditVerdicts, "", writeDone, "", 200, "handle, queue 200"},
		{"a lookup with a verdict", AuditLookup, "", judge, "", 200, "handle, queue valid, queue 200"},
		{"a verdict and then an error", AuditVerdicts, "", judgeAndFail, "", 500, "handle, queue valid, queue 500"},

		{"a probe", AuditNone, "", writeDone, "", 200, "handle"},
		{"a probe with a wrong token", AuditNone, "wrong", writeDone, "", 401, "queue 401"},
		{"a probe without the right", AuditNone, "mirror", writeDone, "", 403, "queue 403 mirror"},
	} {
		auditLog := &fakeAuditLog{failingCall: test.failingCall}
		rt := Route{Policy: AnonymousOrOperator, Audit: test.class, Handle: func(c *Call) error {
			auditLog.calls = append(auditLog.calls, "handle")
			return test.handle(c)
		}}

		response := serve(newGuard(auditLog), rt, newRequest("/", test.token))
		if response.Code != test.wantStatus {
			t.Errorf("%s: status = %d, want %d", test.name, response.Code, test.wantStatus)
		}

		if response.Code != http.StatusOK && strings.Contains(response.Body.String(), "done") {
			t.Errorf("%s: body = %q, want the handler's response to be withheld", test.name, response.Body)
		}

		if got := strings.Join(auditLog.calls, ", "); got != test.want {
			t.Errorf("%s: calls = %q, want %q", test.name, got, test.want)
		}
	}
}

// Anybody can resend a public list, so only an authenticated repetition is written to disk at once.
func TestRepeatedChange(t *testing.T) {
	for token, want := range map[string]string{"": "queue 200", "operator": "commit 200 operator"} {
		auditLog := new(fakeAuditLog)
		guard := newGuard(auditLog)
		for range 2 {
			serve(guard, Route{Policy: Anyone, Audit: AuditChange, Handle: writeDone}, newRequest("/", token))
		}

		if got := auditLog.calls[len(auditLog.calls)-1]; got != want {
			t.Errorf("the repetition with the token %q = %q, want %q", token, got, want)
		}
	}
}

func TestFailedLoginIsNotAnonymous(t *testing.T) {
	auditLog := new(fakeAuditLog)
	request := WithFailedLogin(newRequest("/", ""), access.ErrUnknownCertificate, "0a1b")
	response := serve(newGuard(auditLog), Route{Policy: Anyone, Audit: AuditLookup, Handle: writeDone}, request)
	if response.Code != http.StatusUnauthorized {
		t.Errorf("status = %d, want 401", response.Code)
	}

	entry := auditLog.entries[0]
	want := []string{"claimed:0a1b", "problem:unknown-certificate"}
	if !slices.Equal(entry.About, want) || !entry.Refused {
		t.Errorf("entry = %+v, want a refusal about %q", entry, want)
	}
}

func TestRefusalWithoutARouteIsRecorded(t *testing.T) {
	auditLog := new(fakeAuditLog)
	newGuard(auditLog).RecordRefusal(newRequest("/", ""), "rate-limit", http.StatusTooManyRequests)
	if want := []string{"queue 429"}; !slices.Equal(auditLog.calls, want) {
		t.Errorf("calls = %q, want %q", auditLog.calls, want)
	}
}

func TestDispatchAppliesTheOtherRoutesRules(t *testing.T) {
	for token, want := range map[string]string{"": "queue 401", "operator": "begin operator, commit 200 operator"} {
		auditLog := new(fakeAuditLog)
		guard := newGuard(auditLog)
		target := Route{Policy: OperatorOnly, Audit: AuditChange, Handle: writeDone}
		fallback := Route{
			Policy: Anyone,
			Audit:  AuditNone,
			Handle: func(c *Call) error { return guard.Dispatch(c, &target) },
		}

		serve(guard, fallback, newRequest("/", token))
		if got := strings.Join(auditLog.calls, ", "); got != want {
			t.Errorf("calls with the token %q = %q, want %q", token, got, want)
		}
	}
}

// A handler makes the same calls whether or not the node has an audit log.
func TestNotes(t *testing.T) {
	handle := bytes.Repeat([]byte{0xab}, statuslog.HandleSize)
	subject := statuslog.HandleSubject(handle)
	disclosing := &verdict.Verdict{
		Result:     verdict.Valid,
		Credential: &verdict.Credential{Intact: true, Disclosed: true},
	}
	rt := Route{Policy: Anyone, Audit: AuditLookup, Handle: func(c *Call) error {
		c.Audit.RecordVerdict(&credential.Credential{Handle: handle}, disclosing)
		c.Audit.RecordVerdict(&credential.Credential{Identifier: "ID"}, &verdict.Verdict{Subject: subject})
		c.Audit.RecordVerdict(&credential.Credential{Identifier: "forged"}, &verdict.Verdict{Result: verdict.Invalid})
		c.Audit.RunQuery(new(query.Query), func() query.Answer { return query.Answer{} })
		c.Audit.SetRefused(false)
		c.Audit.SetCallerName("portal", "")
		c.Audit.NoteTicket("SECRET")
		c.Audit.NoteCredential("ID", "", trust.Subject{})
		c.Audit.NoteEvents([]statuslog.Event{{Subject: subject}})
		return writeDone(c)
	}}

	if got := serve(newGuard(nil), rt, newRequest("/", "")).Code; got != http.StatusOK {
		t.Errorf("status without an audit log = %d, want 200", got)
	}

	auditLog := new(fakeAuditLog)
	serve(newGuard(auditLog), rt, newRequest("/", ""))

	var got []string
	for _, entry := range auditLog.entries {
		var kinds []string
		for _, item := range entry.About {
			kind, value, _ := strings.Cut(item, ":")
			kinds = append(kinds, kind)
			if value == "SECRET" {
				t.Errorf("the log contains the secret %q", item)
			}
		}

		got = append(got, entry.Who+": "+strings.Join(kinds, " "))
	}

	want := []string{": subject disclosed", ": identifier subject", ": ", "portal: ticket identifier subject"}
	if !slices.Equal(got, want) {
		t.Errorf("entries = %q, want %q", got, want)
	}
}

func TestGuardReleasesTheMemoryOfACall(t *testing.T) {
	quota := NewBodyQuota(1<<20, 1<<20)
	rt := Route{Policy: Anyone, Handle: func(c *Call) error { return c.ReadJSON(quota, 100, new(struct{})) }}
	serve(newGuard(nil), rt, httptest.NewRequest(http.MethodPost, "/", strings.NewReader("junk")))
	if bytes, addresses := quota.Usage(); bytes != 0 || addresses != 0 {
		t.Errorf("Usage() = %d, %d, want nothing", bytes, addresses)
	}
}

// A client that misspells a requirement must not believe that it was met.
func TestURLQuery(t *testing.T) {
	plain := Route{AllowedQueryParams: "validAt consistency"}
	for _, test := range []struct {
		name, query string
		route       Route
		want        int
	}{
		{"known parameters", "validAt=1&consistency=local", plain, 200},
		{"a misspelt parameter", "validat=SECRET", plain, 400},
		{"a repeated parameter", "validAt=SECRET&validAt=2", plain, 400},
		{"a broken escape", "validAt=%SECRET", plain, 400},
		{"the query of another protocol", "a=1&a=2", Route{AllowAnyURLQuery: true}, 200},
		{"a route without a pattern", "a=1", Route{Match: func(*http.Request) bool { return true }}, 200},
	} {
		rt := test.route
		rt.Policy = Anyone
		rt.Handle = writeDone
		response := serve(newGuard(nil), rt, newRequest("/?"+test.query, ""))
		if response.Code != test.want || strings.Contains(response.Body.String(), "SECRET") {
			t.Errorf("%s: response = %d %s, want %d without the query",
				test.name, response.Code, response.Body, test.want)
		}
	}
}

func TestValidate(t *testing.T) {
	valid := Route{
		Pattern:   "POST /v1/things",
		Policy:    Anyone,
		Audit:     AuditChange,
		Class:     OtherEndpoint,
		Handle:    writeDone,
		SummaryZH: "示例",
		SummaryEN: "Example",
	}
	probe := valid
	probe.Pattern = "GET /healthz"
	probe.Audit = AuditNone
	for _, rt := range []Route{valid, probe} {
		if err := rt.Validate(); err != nil {
			t.Errorf("Validate(%s) = %v, want nil", rt.Pattern, err)
		}
	}

	for name, change := range map[string]func(*Route){
		"no pattern":         func(rt *Route) { rt.Pattern = "" },
		"no policy":          func(rt *Route) { rt.Policy = nil },
		"no audit class":     func(rt *Route) { rt.Audit = 0 },
		"no endpoint class":  func(rt *Route) { rt.Class = 0 },
		"no handler":         func(rt *Route) { rt.Handle = nil },
		"no Chinese summary": func(rt *Route) { rt.SummaryZH = "" },
		"no English summary": func(rt *Route) { rt.SummaryEN = "" },
		"an unaudited POST":  func(rt *Route) { rt.Audit = AuditNone },
	} {
		rt := valid
		change(&rt)
		if rt.Validate() == nil {
			t.Errorf("Validate(%s) = nil, want an error", name)
		}
	}
}
