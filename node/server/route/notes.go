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

// Note names something that the call concerns. The value may be personal data, but no secret.
func (t *AuditEntry) Note(kind, value string) {
	if t != nil {
		t.entry.Note(kind, value)
	}
}

// NoteTicket links the use of a random secret to its issue.
func (t *AuditEntry) NoteTicket(secret string) { t.Note("ticket", sm3.Sum([]byte(secret)).Short()) }

// NoteSubjects notes the subjects that are not zero.
func (t *AuditEntry) NoteSubjects(subjects ...trust.Subject) {
	for _, s := range subjects {
		if t != nil && !s.IsZero() {
			t.Note("subject", hex.EncodeToString(s[:]))
		}
	}
}

// NoteEvents notes the subjects of events.
func (t *AuditEntry) NoteEvents(events []statuslog.Event) {
	for i := range events {
		t.NoteSubjects(events[i].Subject)
	}
}

// NoteCredential notes a credential by each of its names that is given.
func (t *AuditEntry) NoteCredential(identifier, handle string, subject trust.Subject) {
	if t != nil {
		ofHandle, _ := HandleSubject(handle)
		t.Note("identifier", identifier)
		t.NoteSubjects(ofHandle, subject)
	}
}

// NoteNamed notes the credential as the request names it, even if the request is then refused.
func (t *AuditEntry) NoteNamed(e api.Event) {
	t.NoteCredential(e.Identifier, e.Handle, *cmp.Or(e.Subject, new(trust.Subject)))
}

// SetRefused marks or unmarks a refusal that the HTTP status does not show.
func (t *AuditEntry) SetRefused(refused bool) {
	if t != nil {
		t.entry.Refused = refused
	}
}

// IdentifyClient names a caller that the handler has authenticated itself.
func (t *AuditEntry) IdentifyClient(name, office string) {
	if t != nil {
		t.entry.Who = name
		t.entry.Office = office
	}
}

// Asked records a normalized query and its answer. If the query changes something, the call counts
// as a change. Asked returns the result of answer, or "try later" without calling it.
func (t *AuditEntry) Asked(q *query.Query, answer func() query.Answer) query.Answer {
	if t == nil {
		return answer()
	}

	t.entry.NoteQuery(q)
	if auditlog.IsChange(q) {
		t.class = AuditChange
	}

	a := query.Answer{Outcome: query.TryLater}
	if t.begin() == nil {
		a = answer()
	}

	t.entry.NoteAnswer(&a)
	return a
}

// Judged records a verdict. The lines of a batch call it concurrently. c may be nil.
func (t *AuditEntry) Judged(c *credential.Credential, v *verdict.Verdict) {
	if t == nil {
		return
	}

	own := AuditEntry{entry: t.entry}
	own.entry.Outcome = string(v.Result)
	own.entry.About = nil
	subject := v.Subject
	if c != nil {
		own.Note("identifier", c.Identifier)
		if subject.IsZero() && len(c.Handle) == statuslog.HandleSize {
			subject = statuslog.HandleSubject(c.Handle)
		}
	}

	own.NoteSubjects(subject)
	if v.HasDisclosure() {
		own.Note("disclosed", v.Credential.Digest.String())
	}

	t.verdicts.Store(true)
	t.guard.audit.Add(own.entry)
}
