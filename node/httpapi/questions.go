package httpapi

import (
	"cmp"

	"github.com/hutong-project/hutong/node/services"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// A Question asks the home province of a credential. docs/services.md lists the members that each operation needs.
type Question struct {
	Operation  ask.Operation      `json:"operation"`         // status, compare, search, info, copy or consent
	Province   trust.Province     `json:"province,omitzero"` // default: the one that lists the identifier's issuer; without identifier the node's
	Purpose    string             `json:"purpose,omitzero"`  // at most 200 characters
	Clerk      string             `json:"clerk,omitzero"`    // the asker's reference to its clerk
	HolderCode string             `json:"holderCode,omitzero"`
	Identifier string             `json:"identifier,omitzero"` // 证照标识
	Type       string             `json:"type,omitzero"`       // 证照类型代码
	Holder     ask.Holder         `json:"holder,omitzero"`
	Wanted     []string           `json:"wanted,omitempty"` // info: long names of GB/T 36903; default: all
	Fields     map[string]string  `json:"fields,omitempty"` // compare
	Format     string             `json:"format,omitzero"`  // copy: ofd (default) or pdf
	Until      trust.Time         `json:"until,omitzero"`   // copy: the expiry; default in 30 days; the home province may shorten it
	Consent    ask.ConsentRequest `json:"consent,omitzero"`
}

// An IdentityCheck asks whether a name and a number belong together.
type IdentityCheck struct {
	Province   trust.Province `json:"province"` // that issued the identity credential
	Name       string         `json:"name"`
	Number     string         `json:"number"`
	NumberType string         `json:"numberType,omitzero"` // default 111, 公民身份号码
	Purpose    string         `json:"purpose"`
	Clerk      string         `json:"clerk,omitzero"`
}

// An Answer is the result of a question. Refusals and failures also have the HTTP status 200.
type Answer struct {
	ID      string            `json:"id"`      // the question's number, as on a copy and in the record of use
	Outcome ask.Outcome       `json:"outcome"` // answered, not-found, not-allowed, not-provided, malformed, limited or try-later
	Reason  string            `json:"reason,omitzero"`
	ZH      string            `json:"zh"`
	EN      string            `json:"en"`
	Status  string            `json:"status,omitzero"` // active, not-yet-valid, suspended, expired, revoked or unknown
	Match   ask.Match         `json:"match,omitzero"`  // same, different, not-found or cannot-tell
	Found   []ask.Found       `json:"found,omitempty"`
	Fields  map[string]string `json:"fields,omitempty"`
	Format  string            `json:"format,omitzero"`
	File    []byte            `json:"file,omitempty"`
	Consent *ask.ConsentState `json:"consent,omitzero"`
}

// A HolderCodeRequest states the question that the holder has confirmed.
type HolderCodeRequest struct {
	Identifier string         `json:"identifier"`
	Province   trust.Province `json:"province"`           // of the asker
	Authority  string         `json:"authority"`          // 统一社会信用代码 of the asker
	Purpose    string         `json:"purpose"`            // the question must have exactly this text
	Operation  ask.Operation  `json:"operation,omitzero"` // info or copy; default: either
	CopyDays   int            `json:"copyDays,omitzero"`  // the longest life of a copy: 1 to 90; default 30
}

// A HolderCode authorizes one question.
type HolderCode struct {
	HolderCode string     `json:"holderCode"`
	Expires    trust.Time `json:"expires"`
}

// Consents is a page of undecided requests, the oldest first.
type Consents struct {
	Consents []services.PendingConsent `json:"consents"`
	Next     string                    `json:"next,omitzero"` // present if there may be more; pass it as after
}

// questionHandler serves askers and the holder platform.
type questionHandler struct {
	asker  services.Answerer
	home   *services.Home
	bodies *bodyQuota
}

func (h *questionHandler) ask(c *call) (err error) {
	var in Question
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
	var in IdentityCheck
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
	zh, en := services.Explain(a)
	return c.writePrivateJSON(Answer{
		ID: a.ID, Outcome: a.Outcome, Reason: a.Reason, ZH: zh, EN: en, Status: a.Status, Match: a.Match,
		Found: a.Found, Fields: a.Fields, Format: a.Format, File: a.File, Consent: consent,
	})
}

func (h *questionHandler) issueCode(c *call) error {
	var in HolderCodeRequest
	if err := c.readJSON(h.bodies, maxCredential, &in); err != nil {
		return err
	}
	code, expires, err := h.home.IssueCode(services.Permission{
		Identifier: in.Identifier, Province: in.Province, Authority: identifier.USCC(in.Authority), Purpose: in.Purpose,
		Operation: in.Operation, CopyDays: in.CopyDays,
	})
	if err != nil {
		return err
	}
	c.log.Info("issued a holder's code", "token", c.principal.Name)
	return c.writePrivateJSON(HolderCode{code, expires})
}

func (h *questionHandler) listConsents(c *call) (err error) {
	ctx, cancel := c.proposing()
	defer cancel()
	var page Consents
	if page.Consents, err = h.home.PendingConsents(ctx, c.r.URL.Query().Get("after")); err != nil {
		return err
	}
	if n := len(page.Consents); n == services.MaxPending {
		page.Next = page.Consents[n-1].ID
	}
	return c.writePrivateJSON(page)
}

func (h *questionHandler) decideConsent(c *call) error {
	var in services.ConsentDecision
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
