package route

import (
	"cmp"
	"encoding/hex"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Note records something that the call concerns. The value may be personal data, but must not be a
// secret.
func (a *AuditRecorder) Note(kind, value string) {
	if a != nil {
		a.entry.Note(kind, value)
	}
}

// NoteTicket notes a digest of a random secret, so that the call that uses the secret can be linked
// to the call that issued it.
func (a *AuditRecorder) NoteTicket(secret string) { a.Note("ticket", sm3.Sum([]byte(secret)).Short()) }

// NoteSubjects notes the subjects that are not zero.
func (a *AuditRecorder) NoteSubjects(subjects ...trust.Subject) {
	for _, s := range subjects {
		if a != nil && !s.IsZero() {
			a.Note("subject", hex.EncodeToString(s[:]))
		}
	}
}

// NoteEvents notes the subjects of events.
func (a *AuditRecorder) NoteEvents(events []statuslog.Event) {
	for i := range events {
		a.NoteSubjects(events[i].Subject)
	}
}

// NoteCredential notes a credential by whichever of its identifier, handle and subject are set.
func (a *AuditRecorder) NoteCredential(identifier, handle string, subject trust.Subject) {
	if a != nil {
		handleSubject, _ := SubjectFromHandle(handle)
		a.Note("identifier", identifier)
		a.NoteSubjects(handleSubject, subject)
	}
}

// NoteEventCredential notes the credential as the request names it, even if the request is then
// refused.
func (a *AuditRecorder) NoteEventCredential(e api.Event) {
	a.NoteCredential(e.Identifier, e.Handle, *cmp.Or(e.Subject, new(trust.Subject)))
}

// SetRefused marks or unmarks a refusal that the HTTP status does not show.
func (a *AuditRecorder) SetRefused(refused bool) {
	if a != nil {
		a.entry.Refused = refused
	}
}

// SetCallerName records a caller that the handler has authenticated itself.
func (a *AuditRecorder) SetCallerName(name, office string) {
	if a != nil {
		a.entry.Who = name
		a.entry.Office = office
	}
}

// RunQuery records a normalized query and its answer. If the query changes something, the call
// counts as a change. RunQuery returns the result of run. If the audit log cannot record the
// change, RunQuery returns "try later" without calling run.
func (a *AuditRecorder) RunQuery(q *query.Query, run func() query.Answer) query.Answer {
	if a == nil {
		return run()
	}

	a.entry.NoteQuery(q)
	if auditlog.IsChange(q) {
		a.class = AuditChange
	}

	answer := query.Answer{Outcome: query.TryLater}
	if a.recordStart() == nil {
		answer = run()
	}

	a.entry.NoteAnswer(&answer)
	return answer
}

// RecordVerdict records a verdict. It is called concurrently for the lines of a batch. cred may be
// nil.
func (a *AuditRecorder) RecordVerdict(cred *credential.Credential, v *verdict.Verdict) {
	if a == nil {
		return
	}

	verdictRecorder := AuditRecorder{entry: a.entry}
	verdictRecorder.entry.Outcome = string(v.Result)
	verdictRecorder.entry.About = nil
	subject := v.Subject
	isSigned := !subject.IsZero() || (v.Credential != nil && v.Credential.Intact) // a forgery can name any licence
	if cred != nil && isSigned {
		verdictRecorder.Note("identifier", cred.Identifier)
		if subject.IsZero() && len(cred.Handle) == statuslog.HandleSize {
			subject = statuslog.HandleSubject(cred.Handle)
		}
	}

	verdictRecorder.NoteSubjects(subject)
	if v.HasDisclosure() {
		verdictRecorder.Note("disclosed", v.Credential.Digest.String())
	}

	a.hasVerdictEntries.Store(true)
	a.guard.auditLog.Add(verdictRecorder.entry)
}
