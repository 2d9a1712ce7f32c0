package httpapi

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/ops/auditlog"
)

// Audit is the node's audit log. auditlog.Log documents the methods.
type Audit interface {
	Add(auditlog.Entry)
	Begin(auditlog.Entry) error
	Commit(auditlog.Entry) error
	Checkpoint() []byte
	Warnings() []string
}

var errAuditUnavailable = unavailable("audit-unavailable", "The audit log of this node is unavailable; try another node")

// An auditHandler records requests in the audit log.
type auditHandler struct {
	log Audit // nil records nothing
	// accepted has a key for each change that a document or ticket authorized. Anybody can repeat a public list, so a repetition must
	// not escape the quota of anonymous clients.
	accepted sync.Map
}

func (h *auditHandler) checkpoint(c *call) error {
	seal := h.log.Checkpoint()
	if seal == nil {
		return errAuditUnavailable
	}
	return c.write(jsonType, seal)
}

// refused records a request that reached no route.
func (h *auditHandler) refused(r *http.Request, action string, status int) {
	if h.log != nil {
		h.log.Add(auditlog.Entry{Action: action, Outcome: strconv.Itoa(status), Refused: true, Address: r.RemoteAddr})
	}
}

// serve serves a call and records it, even if its handler panics.
func (h *auditHandler) serve(c *call, rt *route) {
	if h.log == nil {
		c.serve(rt)
		return
	}
	t := &trail{ResponseWriter: c.w, audit: h, call: c, class: auditClasses[rt.pattern]}
	t.entry = auditlog.Entry{Action: rt.pattern, Address: c.r.RemoteAddr}
	if token := bearerToken(c.r); token != "" { // open routes do not check it
		if p, err := c.tokens.Principal(token); err == nil {
			t.identify(p)
			if p.Enrolled() != nil {
				t.note("certificate", p.Digest)
			}
		}
	}
	if loginError(c.r) != nil {
		t.note("claimed", claimedCertificate(c.r))
	}
	for _, name := range []string{"id", "province", "number", "position"} {
		t.note(name, c.r.PathValue(name))
	}
	c.w, c.trail = t, t
	status := http.StatusInternalServerError
	defer func() { t.conclude(status) }()
	c.serve(rt)
	status = http.StatusOK
}

// A trail collects the audit entry of one call. It wraps the response, so that no byte leaves before the entry is recorded. The methods
// for handlers do nothing on a nil trail.
type trail struct {
	http.ResponseWriter
	audit *auditHandler
	call  *call
	class auditClass
	entry auditlog.Entry

	verdicts  atomic.Bool // a verdict has its own entry
	concluded bool
	withheld  bool // a problem has replaced the handler's response
}

func (t *trail) identify(p access.Principal) {
	if t != nil && p.Name != "" {
		t.entry.Who, t.entry.Role, t.entry.Office = p.Name, cmp.Or(p.Role, access.RoleAuthority), p.Asker()
	}
}

// begin runs between the policy and the handler. The handler must not run if it fails.
func (t *trail) begin() error {
	if t == nil {
		return nil
	}
	if t.identify(t.call.principal); t.class != auditChange || t.entry.Request != "" {
		return nil
	}
	t.entry.Request = rand.Text()[:12]
	e := t.entry
	e.About = slices.Clone(e.About)
	if t.audit.log.Begin(e) != nil {
		t.class = auditLookup
		return errAuditUnavailable
	}
	return nil
}

// conclude records the outcome once. If a change may have happened and its entry is not durable, it responds with a problem instead.
func (t *trail) conclude(status int) {
	if t.concluded {
		return
	}
	t.concluded = true
	e := t.entry
	e.Outcome, e.Refused = cmp.Or(e.Outcome, strconv.Itoa(status)), e.Refused || status >= 400 && status < 500
	succeeded := status < 400 && !e.Refused
	switch {
	case t.class == auditNone && status != http.StatusUnauthorized && status != http.StatusForbidden:
	case t.class == auditVerdicts && succeeded && t.verdicts.Load():
	case t.class == auditSignIn && succeeded && e.Who != "":
		_ = t.audit.log.Commit(e) // the log reports its failure, and an operator may need the console to repair it
	case t.class == auditChange && e.Request != "" && (succeeded || e.Who != ""):
		if t.audit.commit(e) != nil && !e.Refused {
			t.withheld = true
			clear(t.Header())
			t.call.usage.failed(errUnknownOutcome.Status)
			writeProblem(t.ResponseWriter, t.call.r, errUnknownOutcome.Problem)
		}
	default:
		t.audit.log.Add(e)
	}
}

func (h *auditHandler) commit(e auditlog.Entry) error {
	if e.Who != "" {
		return h.log.Commit(e)
	}
	key := fmt.Sprint(e.Action, e.About)
	if _, repeated := h.accepted.Load(key); repeated {
		h.log.Add(e)
		return nil
	}
	err := h.log.Commit(e)
	if err == nil {
		h.accepted.Store(key, nil)
	}
	return err
}

func (t *trail) WriteHeader(status int) {
	if t.conclude(status); !t.withheld {
		t.ResponseWriter.WriteHeader(status)
	}
}

func (t *trail) Write(b []byte) (int, error) {
	if t.conclude(http.StatusOK); t.withheld {
		return 0, auditlog.ErrUnavailable
	}
	return t.ResponseWriter.Write(b)
}

// Unwrap serves http.ResponseController.
func (t *trail) Unwrap() http.ResponseWriter { return t.ResponseWriter }
