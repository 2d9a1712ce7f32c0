package httpapi

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/ops/auditlog"
	"github.com/hutong-project/hutong/node/services/questions"
	"github.com/hutong-project/hutong/node/services/sharing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// note names something that the call concerns. The value may be personal data, but no secret.
func (t *trail) note(kind, value string) {
	if t != nil {
		t.entry.Note(kind, value)
	}
}

// noteTicket links the use of a random secret to its issue.
func (t *trail) noteTicket(secret string) { t.note("ticket", sm3.Sum([]byte(secret)).Short()) }

func (t *trail) noteDocument(raw []byte) {
	if t != nil {
		t.note("document", sm3.Sum(raw).String())
	}
}

func (t *trail) noteSubjects(subjects ...trust.Subject) {
	for _, s := range subjects {
		if t != nil && !s.IsZero() {
			t.note("subject", hex.EncodeToString(s[:]))
		}
	}
}

func (t *trail) noteEvents(events []statuslog.Event) {
	for i := range events {
		t.noteSubjects(events[i].Subject)
	}
}

func (t *trail) noteCredential(identifier, handle string, subject trust.Subject) {
	if t != nil {
		ofHandle, _ := handleSubject(handle)
		t.note("identifier", identifier)
		t.noteSubjects(ofHandle, subject)
	}
}

// noteNamed notes the credential as the request names it, even if the request is then refused.
func (t *trail) noteNamed(e api.Event) {
	t.noteCredential(e.Identifier, e.Handle, *cmp.Or(e.Subject, new(trust.Subject)))
}

// noteBody picks what an auditor needs from the JSON body of a request or response.
func (t *trail) noteBody(body any) {
	if t == nil {
		return
	}
	switch b := body.(type) {
	case *api.StatusRequest:
		t.noteCredential(b.Identifier, b.Handle, trust.Subject{})
	case *api.UsesRequest:
		t.noteCredential(b.Identifier, b.Handle, b.Subject)
	case *api.HistoryRequest:
		t.noteNamed(api.Event{Identifier: b.Identifier, Handle: b.Handle, Subject: b.Subject})
	case *api.Events:
		for _, e := range b.Events {
			t.noteNamed(e)
		}
	case *api.PlacesRequest:
		for _, c := range b.Credentials {
			t.noteNamed(api.Event{Handle: c.Handle, Subject: c.Subject})
		}
	case api.Consents:
		for _, c := range b.Consents {
			t.note("identifier", c.Identifier)
		}
	case *api.Complaint:
		t.note("identifier", b.Identifier)
	case *api.Decision:
		t.note("identifier", b.Successor)
	case api.History:
		t.noteSubjects(b.Subject)
	case *api.HolderCodeRequest:
		t.note("identifier", b.Identifier)
		t.note("asker", b.Authority)
		t.note("purpose", b.Purpose)
	case *api.ConsentDecision:
		t.note("granted", strconv.FormatBool(b.Granted))
		for _, id := range b.Identifiers {
			t.note("identifier", id)
		}
	case api.Objection:
		t.note("objection", b.ID.String()+" "+string(b.State))
		t.note("identifier", b.Claim.Identifier)
	case api.ObjectionPage:
		for _, o := range b.Objections {
			t.noteBody(o)
		}
	case *api.CRLImport:
		t.note("document", b.Content.String())
		for _, r := range b.Receipts {
			t.noteBody(r)
		}
	case *api.MemberChange:
		t.note("member", b.ID)
		t.note("address", b.Address)
		t.note("force", strconv.FormatBool(b.Force))
	case *api.Join:
		t.note("member", b.ID)
		t.note("address", b.Address)
		t.noteTicket(bearerToken(t.call.r))
	case api.JoinToken:
		t.noteTicket(b.Token)
	case api.Adopted:
		t.note("document", b.Digest.String())
	case api.Receipt:
		t.note("batch", fmt.Sprintf("%d %s", b.Position, b.Digest))
	case api.Proposal:
		t.note("proposal", b.ID.String()+" "+b.Stage)
		for _, e := range b.Events {
			t.noteSubjects(*e.Subject)
		}
	}
}

// refuse marks a refusal that the HTTP status does not show.
func (t *trail) refuse() {
	if t != nil {
		t.entry.Refused = true
	}
}

// judged records a verdict. The lines of a batch call it concurrently. c may be nil.
func (t *trail) judged(c *credential.Credential, v *verdict.Verdict) {
	if t == nil {
		return
	}
	own := trail{entry: t.entry}
	own.entry.Outcome, own.entry.About = string(v.Result), nil
	subject := v.Subject
	if c != nil {
		own.note("identifier", c.Identifier)
		if subject.IsZero() && len(c.Handle) == statuslog.HandleSize {
			subject = statuslog.HandleSubject(c.Handle)
		}
	}
	own.noteSubjects(subject)
	t.verdicts.Store(true)
	t.audit.log.Add(own.entry)
}

// Identified implements sharing.Trail.
func (t *trail) Identified(client sharing.Client) {
	t.entry.Who, t.entry.Office = client.Name, client.Authority
}

// Asked implements sharing.Trail.
func (t *trail) Asked(q *ask.Question, answer func() ask.Answer) ask.Answer {
	if t == nil {
		return answer()
	}
	asked := *q
	_ = questions.Normalize(&asked) // the answer reports the fault
	if t.entry.NoteQuestion(&asked); auditlog.Changes(q) {
		t.class = auditChange
	}
	a := ask.Answer{Outcome: ask.TryLater}
	if t.begin() == nil {
		a = answer()
	}
	t.entry.NoteAnswer(&a)
	return a
}

// Concluded implements sharing.Trail.
func (t *trail) Concluded(operation string, status int) {
	t.note("sharing", fmt.Sprintf("%s %d", operation, status))
	t.entry.Refused = status != 0
}
