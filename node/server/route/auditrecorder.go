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

// AuditLog is the node's audit log. auditlog.Log documents the methods.
type AuditLog interface {
	Add(auditlog.Entry)
	BeginChange(auditlog.Entry) error
	Commit(auditlog.Entry) error
	Checkpoint() []byte
	Warnings() []string
}

// ErrAuditUnavailable is returned when the audit log cannot record a change.
var ErrAuditUnavailable = Unavailable("audit-unavailable",
	"The audit log of this node is unavailable; try another node")

// An AuditRecorder collects the audit entry of one call. It wraps the response, so that nothing is
// sent before the entry is recorded. The methods for handlers do nothing on a nil AuditRecorder.
type AuditRecorder struct {
	http.ResponseWriter
	guard *Guard
	call  *Call
	class AuditClass
	entry auditlog.Entry

	hasVerdictEntries  atomic.Bool // a verdict has its own entry
	isFinished         bool
	isResponseWithheld bool // a problem has replaced the handler's response
}

// SetCaller records p as the caller, unless p is zero.
func (a *AuditRecorder) SetCaller(p access.Principal) {
	if a != nil && p.Name != "" {
		a.entry.Who = p.Name
		a.entry.Role = cmp.Or(p.Role, access.RoleAuthority)
		a.entry.Office = p.RequesterCode()
	}
}

// SkipOnSuccess leaves a successful call out of the audit log. It is for calls that a program
// repeats all day without any effect on a verdict.
func (a *AuditRecorder) SkipOnSuccess() {
	if a != nil {
		a.class = AuditNone
	}
}

// recordStart runs between the policy and the handler. The handler must not run if recordStart
// fails.
func (a *AuditRecorder) recordStart() error {
	if a == nil {
		return nil
	}

	a.SetCaller(a.call.Principal)
	if a.class != AuditChange || a.entry.Request != "" {
		return nil
	}

	a.entry.Request = rand.Text()[:12]
	e := a.entry
	e.About = slices.Clone(e.About)
	if a.guard.auditLog.BeginChange(e) != nil {
		a.class = AuditLookup
		return ErrAuditUnavailable
	}

	return nil
}

// recordOutcome records the outcome once. If a change may have happened and its entry is not
// durable, it responds with a problem instead.
func (a *AuditRecorder) recordOutcome(status int) {
	if a.isFinished {
		return
	}

	a.isFinished = true
	entry := a.entry
	entry.Outcome = cmp.Or(entry.Outcome, strconv.Itoa(status))
	entry.Refused = entry.Refused || (status >= 400 && status < 500)
	succeeded := status < 400 && !entry.Refused
	isAcceptedOrAuthenticated := succeeded || entry.Who != ""
	switch {
	case a.class == AuditNone && status != http.StatusUnauthorized && status != http.StatusForbidden:
	case a.class == AuditVerdicts && succeeded && a.hasVerdictEntries.Load():
	case a.class == AuditSignIn && succeeded && entry.Who != "":
		// The log reports its own failure, and an operator may need the console to repair the log.
		_ = a.guard.auditLog.Commit(entry)
	case a.class == AuditChange && entry.Request != "" && isAcceptedOrAuthenticated:
		if a.guard.commitAuditEntry(entry) != nil && !entry.Refused {
			a.isResponseWithheld = true
			clear(a.Header())
			a.guard.metrics.CountError(errUnknownOutcome.Status)
			WriteProblem(a.ResponseWriter, a.call.R, errUnknownOutcome.Problem)
		}
	default:
		a.guard.auditLog.Add(entry)
	}
}

// WriteHeader implements http.ResponseWriter.
func (a *AuditRecorder) WriteHeader(status int) {
	a.recordOutcome(status)
	if !a.isResponseWithheld {
		a.ResponseWriter.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter.
func (a *AuditRecorder) Write(b []byte) (int, error) {
	a.recordOutcome(http.StatusOK)
	if a.isResponseWithheld {
		return 0, auditlog.ErrUnavailable
	}

	return a.ResponseWriter.Write(b)
}

// Unwrap returns the underlying ResponseWriter, for http.ResponseController.
func (a *AuditRecorder) Unwrap() http.ResponseWriter { return a.ResponseWriter }
