package issuing

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// history is linearizable, because an officer decides on it. It leaves no record of use.
func (h *Handler) history(c *route.Call) error {
	var in api.HistoryRequest
	if err := c.ReadJSON(h.VerifyBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	log, err := h.Source.OwnLogAt(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer log.Close()

	resp := api.History{Events: []api.LoggedEvent{}}
	authority := c.Principal.Authority
	if err := h.identify(c, log, in, &resp); err != nil {
		return err
	}

	if resp.Subject.IsZero() {
		return c.WritePrivateJSON(resp)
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
	now := log.Now
	subjects := []trust.Subject{resp.Subject}
	if in.Identifier != "" { // the dispute may be under another subject key than the events
		if subjects, err = h.Keys.Subjects(log.View, h.Province, in.Identifier); err != nil {
			return err
		}
	}

	if resp.Verdict != nil {
		resp.DisputedSince = resp.Verdict.DisputedSince
	} else if resp.DisputedSince, err = log.DisputedSince(subjects, now); err != nil {
		return err
	}

	current := statuslog.Fold(entries, now).At(now)
	if current.Entry == nil {
		lower, err := h.lowerDoubt(&log.Log, authority, resp.Identifier)
		if err != nil {
			return err
		}

		resp.LowerVersion = lower.Version
	}

	for i := range entries {
		e := &entries[i]
		resp.Events = append(resp.Events, api.LoggedEvent{
			Event:    api.EventOf(&e.Event),
			Position: api.Position(e.Ref),
			Recorded: e.Recorded,
			InForce:  e == current.Entry,
			Void:     e.Void,
		})
	}

	return c.WritePrivateJSON(resp)
}

// identify sets the subject of resp. If the request has the credential itself, it also sets the
// verdict and Foreign.
func (h *Handler) identify(c *route.Call, log *route.OwnLog, in api.HistoryRequest, resp *api.History) (err error) {
	named := api.Event{Handle: in.Handle, Identifier: in.Identifier, Subject: in.Subject}
	if in.Credential == "" {
		named.Status = statuslog.StatusValid.String()
		events, err := convertEvents(
			&api.Events{Events: []api.Event{named}},
			h.Keys.Resolver(log, c.Principal.Authority),
		)
		if err == nil {
			resp.Subject = events[0].Subject
			resp.Identifier = in.Identifier
		}

		return err
	}

	if named != (api.Event{}) || formats.IsFile(in.Credential) {
		return trust.Refuse(trust.Malformed, "give exactly one of credential (as text), handle, identifier and subject")
	}

	work := budget.New(verdict.MaxWork, c.R.Context().Done())
	parsed, parseErr := formats.Read(in.Credential, work)
	verifier := verify.Verifier{
		View:        log.View,
		Status:      log.ReadTx,
		SubjectKeys: h.Keys.Held,
		Now:         h.Now,
		Audit:       c.Audit,
	}
	resp.Verdict = verifier.Conclude(verdict.Input{Budget: work}, parsed, parseErr)
	if issuer := resp.Verdict.Issuer; issuer != nil {
		if resp.Foreign = issuer.Province != h.Province || issuer.Authority != c.Principal.Authority; !resp.Foreign {
			resp.Subject = resp.Verdict.Subject
		} else if h.cfg.Records != nil { // only the issuer may look without a record
			h.cfg.Records.Judged(resp.Verdict, c.Principal.Authority)
		}
	}

	if !resp.Subject.IsZero() && parsed.Identifier != "" { // its events may be under an earlier subject key
		resp.Identifier = identifier.Verbatim + parsed.Identifier
		resp.Subject, err = h.Keys.Resolver(log, c.Principal.Authority).Identifier(resp.Identifier)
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
