package httpapi

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A HistoryRequest names one credential of the calling authority. Exactly one field is given.
type HistoryRequest struct {
	Credential string         `json:"credential,omitzero"` // the text of its code, or an SD-JWT
	Handle     string         `json:"handle,omitzero"`     // 32 hexadecimal digits
	Identifier string         `json:"identifier,omitzero"` // 证照标识, with its check character
	Subject    *trust.Subject `json:"subject,omitzero"`
}

// A History has all events of the calling authority about one credential.
type History struct {
	Verdict  *verdict.Verdict `json:"verdict,omitzero"`  // if the request had the credential itself
	Foreign  bool             `json:"foreign"`           // another authority issued it or, without a verdict, only others have events about it
	Subject  trust.Subject    `json:"subject,omitzero"`  // absent if the verdict does not attribute the credential to the caller
	Revision trust.Digest     `json:"revision,omitzero"` // changes with every event; see the field of the same name in Events
	Events   []LoggedEvent    `json:"events"`            // in log order
	// DisputedSince is present while the province examines an objection.
	DisputedSince trust.Time `json:"disputedSince,omitzero"`
}

// A LoggedEvent is an event with its place in the log.
type LoggedEvent struct {
	Event    Event      `json:"event"`
	Position Position   `json:"position"`
	Recorded trust.Time `json:"recorded"`
	InForce  bool       `json:"inForce"`       // it decides the current status
	Void     bool       `json:"void,omitzero"` // it no longer counts; if it is in force, the status is in doubt
}

// history is linearizable, because an officer decides on it. It leaves no record of use.
func (h *statusHandler) history(c *call) error {
	var in HistoryRequest
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	log, err := h.source.ownLogAt(c.r.Context(), linearizable, 0, h.now())
	if err != nil {
		return err
	}
	defer log.close()
	resp, authority := History{Events: []LoggedEvent{}}, c.principal.Authority
	if err := h.identify(c, log, in, &resp); err != nil {
		return err
	}
	if resp.Subject.IsZero() {
		return c.writePrivateJSON(resp)
	}
	entries, err := log.Events(authority, statuslog.KindCredential, resp.Subject)
	if err != nil {
		return err
	}
	if len(entries) == 0 && resp.Verdict == nil {
		others, err := log.Events("", statuslog.KindCredential, resp.Subject)
		if err != nil {
			return err
		}
		resp.Foreign = len(others) > 0
	}
	resp.Revision = revisionOf(resp.Subject, entries)
	now, subjects := log.Now, []trust.Subject{resp.Subject}
	if in.Identifier != "" { // the dispute may be under another subject key than the events
		if subjects, err = h.keys.subjects(log.View, h.province, in.Identifier); err != nil {
			return err
		}
	}
	if resp.Verdict != nil {
		resp.DisputedSince = resp.Verdict.DisputedSince
	} else if resp.DisputedSince, err = log.DisputedSince(subjects, now); err != nil {
		return err
	}
	current := statuslog.Fold(entries, now)
	for i := range entries {
		e := &entries[i]
		resp.Events = append(resp.Events, LoggedEvent{eventOf(&e.Event), Position(e.Ref), e.Recorded, e == current.Entry, e.Void})
	}
	return c.writePrivateJSON(resp)
}

// identify sets the subject of resp. If the request has the credential itself, it also sets the verdict and Foreign.
func (h *statusHandler) identify(c *call, log *ownLog, in HistoryRequest, resp *History) (err error) {
	named := Event{Handle: in.Handle, Identifier: in.Identifier, Subject: in.Subject}
	if in.Credential == "" {
		named.Status = statuslog.StatusValid.String()
		events, err := (&Events{Events: []Event{named}}).read(h.keys.resolver(log, c.principal.Authority))
		if err == nil {
			resp.Subject = events[0].Subject
		}
		return err
	}
	if named != (Event{}) || formats.IsFile(in.Credential) {
		return trust.Refuse(trust.Malformed, "give exactly one of credential (as text), handle, identifier and subject")
	}
	work := budget.New(verdict.MaxWork, c.r.Context().Done())
	parsed, parseErr := formats.Read(in.Credential, work)
	verifier := Verifier{View: log.View, Status: log.reading, SubjectKeys: h.keys.held, Now: h.now, trail: c.trail}
	resp.Verdict = verifier.conclude(verdict.Input{Budget: work}, parsed, parseErr)
	if issuer := resp.Verdict.Issuer; issuer != nil {
		if resp.Foreign = issuer.Province != h.province || issuer.Authority != c.principal.Authority; !resp.Foreign {
			resp.Subject = resp.Verdict.Subject
		}
	}
	if !resp.Subject.IsZero() && parsed.Identifier != "" { // its events may be under an earlier subject key
		resp.Subject, err = h.keys.resolver(log, c.principal.Authority)(identifier.Verbatim + parsed.Identifier)
	}
	return err
}

// revisionOf identifies the state of an authority's entries about a subject.
func revisionOf(subject trust.Subject, entries []statuslog.Entry) trust.Digest {
	var last statuslog.EventRef
	if len(entries) > 0 {
		last = entries[len(entries)-1].Ref
	}
	return sm3.Sum(subject[:], fmt.Appendf(nil, "%d %d %d", len(entries), last.Position, last.Index))
}
