package route

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
)

// A Guard stands between a server and its routes. It checks each call and records it in the audit
// log. It is safe for concurrent use.
type Guard struct {
	tokens access.Authenticator
	log    *slog.Logger
	usage  *Usage // may be nil
	audit  Audit  // nil records nothing
	// accepted has a key for each change that a document or ticket authorized. Anybody can repeat a
	// public list, so a repetition must not escape the quota of anonymous clients.
	accepted sync.Map
}

// NewGuard returns the Guard of a server.
func NewGuard(s *Shared, tokens access.Authenticator, log *slog.Logger) *Guard {
	return &Guard{tokens: tokens, log: log, usage: s.Usage, audit: s.Audit}
}

// Refused records a request that reached no route.
func (g *Guard) Refused(r *http.Request, action string, status int) {
	if g.audit != nil {
		g.audit.Add(auditlog.Entry{Action: action, Outcome: strconv.Itoa(status), Refused: true, Address: r.RemoteAddr})
	}
}

// Handler returns the handler that serves rt.
func (g *Guard) Handler(rt Route) http.HandlerFunc {
	return g.usage.measure(func(w http.ResponseWriter, r *http.Request) {
		g.record(&Call{W: w, R: r, Log: g.log, tokens: g.tokens}, &rt)
	})
}

// record serves a call and records it, even if its handler panics.
func (g *Guard) record(c *Call, rt *Route) {
	if g.audit == nil {
		g.serve(c, rt)
		return
	}

	t := &AuditEntry{ResponseWriter: c.W, guard: g, call: c, class: rt.Audit}
	t.entry = auditlog.Entry{Action: rt.Pattern, Address: c.R.RemoteAddr}
	if token := BearerToken(c.R); token != "" { // open routes do not check it
		if p, err := c.tokens.Principal(token); err == nil {
			t.Identify(p)
			if p.EnrolledCertificate() != nil {
				t.Note("certificate", p.Digest)
			}
		}
	}

	if failed := failedLoginOf(c.R); failed.err != nil {
		t.Note("claimed", failed.claimed)
	}

	for _, name := range []string{"id", "province", "number", "position"} {
		t.Note(name, c.R.PathValue(name))
	}

	c.W = t
	c.Audit = t
	status := http.StatusInternalServerError
	defer func() { t.conclude(status) }()

	g.serve(c, rt)
	status = http.StatusOK
}

// serve runs a call and turns an error into a problem response.
func (g *Guard) serve(c *Call, rt *Route) {
	defer func() {
		if c.Claim != nil {
			c.Claim.Release()
		}
	}()
	if err := run(c, rt); err != nil {
		problem := LoggedProblem(c.Log, rt.Pattern, err)
		g.usage.Failed(problem.Status)
		c.Audit.Note("problem", problem.Code)
		WriteProblem(c.W, c.R, problem)
	}
}

// run runs the handler if every check passes. Security depends on the order: a failed log-in never
// counts as an anonymous call, only a permitted call makes the audit log write to disk, and no
// change starts before it has.
func run(c *Call, rt *Route) error {
	if err := failedLoginOf(c.R).err; err != nil {
		return err
	}

	if err := rt.Policy(c); err != nil {
		return err
	}

	if err := rt.checkURLQuery(c.R.URL.RawQuery); err != nil {
		return err
	}

	if err := c.Audit.begin(); err != nil {
		return err
	}

	c.note = rt.Note
	return rt.Handle(c)
}

// Pass passes a call on to a route whose Match accepts it. The policy and the audit class of rt apply.
func (g *Guard) Pass(c *Call, rt *Route) error {
	if c.Audit != nil {
		c.Audit.class = rt.Audit
		c.Audit.entry.Action = rt.Pattern
	}

	return run(c, rt)
}

func (g *Guard) commit(e auditlog.Entry) error {
	if e.Who != "" {
		return g.audit.Commit(e)
	}

	key := fmt.Sprint(e.Action, e.About)
	if _, repeated := g.accepted.Load(key); repeated {
		g.audit.Add(e)
		return nil
	}

	err := g.audit.Commit(e)
	if err == nil {
		g.accepted.Store(key, nil)
	}

	return err
}

type failedLoginKey struct{}

type failedLogin struct {
	err     error
	claimed string
}

// WithFailedLogin marks r, so that its route rejects, counts and records it like a wrong token.
// claimed is the digest of the certificate that r names, or "".
func WithFailedLogin(r *http.Request, err error, claimed string) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), failedLoginKey{}, failedLogin{err, claimed}))
}

func failedLoginOf(r *http.Request) failedLogin {
	failed, _ := r.Context().Value(failedLoginKey{}).(failedLogin)
	return failed
}
