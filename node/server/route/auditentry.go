package route

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
)

// Audit is the node's audit log. auditlog.Log documents the methods.
type Audit interface {
	Add(auditlog.Entry)
	Begin(auditlog.Entry) error
	Commit(auditlog.Entry) error
	Checkpoint() []byte
	Warnings() []string
}

// ErrAuditUnavailable is returned when the audit log cannot record a change.
var ErrAuditUnavailable = Unavailable(
	"audit-unavailable",
	"The audit log of this node is unavailable; try another node",
)

// An AuditEntry collects the audit entry of one call. It wraps the response, so that no byte leaves
// before the entry is recorded. The methods for handlers do nothing on a nil AuditEntry.
type AuditEntry struct {
	http.ResponseWriter
	guard *Guard
	call  *Call
	class AuditClass
	entry auditlog.Entry

	verdicts  atomic.Bool // a verdict has its own entry
	concluded bool
	withheld  bool // a problem has replaced the handler's response
}

// Identify names the caller, unless p is zero.
func (t *AuditEntry) Identify(p access.Principal) {
	if t != nil && p.Name != "" {
		t.entry.Who = p.Name
		t.entry.Role = cmp.Or(p.Role, access.RoleAuthority)
		t.entry.Office = p.Requester()
	}
}

// Routine leaves a successful call out of the audit log. It is for calls that a program repeats all
// day without any effect on a verdict.
func (t *AuditEntry) Routine() {
	if t != nil {
		t.class = AuditNone
	}
}

// begin runs between the policy and the handler. The handler must not run if it fails.
func (t *AuditEntry) begin() error {
	if t == nil {
		return nil
	}

	t.Identify(t.call.Principal)
	if t.class != AuditChange || t.entry.Request != "" {
		return nil
	}

	t.entry.Request = rand.Text()[:12]
	e := t.entry
	e.About = slices.Clone(e.About)
	if t.guard.audit.Begin(e) != nil {
		t.class = AuditLookup
		return ErrAuditUnavailable
	}

	return nil
}

// conclude records the outcome once. If a change may have happened and its entry is not durable, it
// responds with a problem instead.
func (t *AuditEntry) conclude(status int) {
	if t.concluded {
		return
	}

	t.concluded = true
	e := t.entry
	e.Outcome = cmp.Or(e.Outcome, strconv.Itoa(status))
	e.Refused = e.Refused || (status >= 400 && status < 500)
	succeeded := status < 400 && !e.Refused
	switch {
	case t.class == AuditNone && status != http.StatusUnauthorized && status != http.StatusForbidden:
	case t.class == AuditVerdicts && succeeded && t.verdicts.Load():
	case t.class == AuditSignIn && succeeded && e.Who != "":
		_ = t.guard.audit.Commit(e) // the log reports its failure, and an operator may need the console to repair it
	case t.class == AuditChange && e.Request != "" && (succeeded || e.Who != ""):
		if t.guard.commit(e) != nil && !e.Refused {
			t.withheld = true
			clear(t.Header())
			t.guard.usage.Failed(errUnknownOutcome.Status)
			WriteProblem(t.ResponseWriter, t.call.R, errUnknownOutcome.Problem)
		}
	default:
		t.guard.audit.Add(e)
	}
}

// WriteHeader implements http.ResponseWriter.
func (t *AuditEntry) WriteHeader(status int) {
	t.conclude(status)
	if !t.withheld {
		t.ResponseWriter.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter.
func (t *AuditEntry) Write(b []byte) (int, error) {
	t.conclude(http.StatusOK)
	if t.withheld {
		return 0, auditlog.ErrUnavailable
	}

	return t.ResponseWriter.Write(b)
}

// Unwrap serves http.ResponseController.
func (t *AuditEntry) Unwrap() http.ResponseWriter { return t.ResponseWriter }
