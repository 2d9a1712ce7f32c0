package httpapi

import (
	"cmp"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/services/questions"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// questionHandler serves askers and the holder platform.
type questionHandler struct {
	asker  questions.Answerer
	home   *questions.Home
	bodies *bodyQuota
}

func (h *questionHandler) ask(c *call) (err error) {
	var in api.Question
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	q := ask.Question{
		Operation: in.Operation, Home: in.Province, Purpose: in.Purpose, Clerk: in.Clerk, HolderCode: in.HolderCode, Identifier: in.Identifier,
		Type: in.Type, Holder: in.Holder, Wanted: in.Wanted, Fields: in.Fields, Format: in.Format, Until: in.Until,
	}
	switch in.Operation {
	case ask.Status, ask.Compare, ask.Search, ask.Info, ask.Copy:
	case ask.Consent:
		if q.Body, err = strictjson.Marshal(in.Consent); err != nil {
			return err
		}
	default:
		return trust.BadField("operation", "want status, compare, search, info, copy or consent")
	}
	return h.send(c, q)
}

func (h *questionHandler) checkIdentity(c *call) error {
	var in api.IdentityCheck
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	holder := ask.Holder{Name: in.Name, Number: in.Number, NumberType: cmp.Or(in.NumberType, "111")}
	return h.send(c, ask.Question{Operation: ask.Identity, Home: in.Province, Purpose: in.Purpose, Clerk: in.Clerk, Holder: holder})
}

func (h *questionHandler) send(c *call, q ask.Question) error {
	q.Authority = identifier.USCC(c.principal.Asker())
	a := c.trail.Asked(&q, func() ask.Answer { return h.asker.Ask(c.r.Context(), q) })
	var consent *ask.ConsentState
	if q.Operation == ask.Consent && a.Outcome == ask.Answered {
		if consent = new(ask.ConsentState); strictjson.Unmarshal(a.Body, consent) != nil {
			a, consent = ask.Answer{ID: a.ID, Outcome: ask.NotProvided}, nil
		}
	}
	zh, en := questions.Explain(a)
	return c.writePrivateJSON(api.Answer{
		ID: a.ID, Outcome: a.Outcome, Reason: a.Reason, ZH: zh, EN: en, Status: a.Status, Match: a.Match,
		Found: a.Found, Fields: a.Fields, Format: a.Format, File: a.File, Consent: consent,
	})
}

func (h *questionHandler) issueCode(c *call) error {
	var in api.HolderCodeRequest
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	code, expires, err := h.home.IssueCode(questions.Permission{
		Identifier: in.Identifier, Province: in.Province, Authority: identifier.USCC(in.Authority), Purpose: in.Purpose,
		Operation: in.Operation, CopyDays: in.CopyDays,
	})
	if err != nil {
		return err
	}
	c.log.Info("issued a holder's code", "token", c.principal.Name)
	return c.writePrivateJSON(api.HolderCode{HolderCode: code, Expires: expires})
}

func (h *questionHandler) listConsents(c *call) (err error) {
	ctx, cancel := c.proposing()
	defer cancel()
	var page api.Consents
	if page.Consents, err = h.home.PendingConsents(ctx, c.r.URL.Query().Get("after")); err != nil {
		return err
	}
	if n := len(page.Consents); n == questions.MaxPending {
		page.Next = page.Consents[n-1].ID
	}
	return c.writePrivateJSON(page)
}

func (h *questionHandler) decideConsent(c *call) error {
	var in api.ConsentDecision
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	if err := h.home.DecideConsent(ctx, c.r.PathValue("id"), in); err != nil {
		return err
	}
	c.log.Info("stored a holder's decision", "token", c.principal.Name)
	return c.writePrivateJSON(in)
}
