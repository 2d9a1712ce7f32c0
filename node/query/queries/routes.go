package queries

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// Routes returns the routes of requesters and of the holder platform.
func Routes(s *route.Shared, sender Answerer, home *Home) []route.Route {
	h := &handler{s, sender, home}
	return route.WithNote(noteBody, []route.Route{
		{ // a request for consent is a change
			Pattern: "POST /v1/queries",
			Policy:  route.RequestersOnly,
			Audit:   route.AuditLookup,
			Class:   route.StatusEndpoint,
			Handle:  h.ask,
			ZH:      "向发证省调用证照",
			EN:      "Ask a credential's home province",
			Token:   "authority or requester",
			In:      api.Query{},
			Out:     api.Answer{},
		},
		{
			Pattern: "POST /v1/identity-checks",
			Policy:  route.RequestersOnly,
			Audit:   route.AuditLookup,
			Class:   route.StatusEndpoint,
			Handle:  h.checkIdentity,
			ZH:      "身份核验",
			EN:      "Check that a name and a number belong together",
			Token:   "authority or requester",
			In:      api.IdentityCheck{},
			Out:     api.Answer{},
		},
		{
			Pattern: "POST /v1/holder-codes",
			Policy:  route.HoldersOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.issueCode,
			ZH:      "签发持证人授权码",
			EN:      "Issue a holder's code",
			Token:   "holder platform",
			In:      api.HolderCodeRequest{},
			Out:     api.HolderCode{},
		},
		{
			Pattern:  "GET /v1/consents",
			Policy:   route.HoldersOnly,
			Audit:    route.AuditLookup,
			Class:    route.OtherEndpoint,
			Handle:   h.listConsents,
			ZH:       "待持证人确认的请求",
			EN:       "List the requests that wait for a holder",
			Token:    "holder platform",
			URLQuery: "after",
			Out:      api.Consents{},
		},
		{
			Pattern: "POST /v1/consents/{id}",
			Policy:  route.HoldersOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.decideConsent,
			ZH:      "提交持证人的决定",
			EN:      "Store a holder's decision",
			Token:   "holder platform",
			In:      api.ConsentDecision{},
			Out:     api.ConsentDecision{},
		},
	})
}

// noteBody implements route.Route.Note.
func noteBody(c *route.Call, body any) {
	switch b := body.(type) {
	case api.Consents:
		for _, consent := range b.Consents {
			c.Audit.Note("identifier", consent.Identifier)
		}
	case *api.HolderCodeRequest:
		c.Audit.Note("identifier", b.Identifier)
		c.Audit.Note("requester", b.Authority)
		c.Audit.Note("purpose", b.Purpose)
	case *api.ConsentDecision:
		c.Audit.Note("granted", strconv.FormatBool(b.Granted))
	}
}

// Audited records q and its answer in t, which may be nil. It returns the result of answer, or "try
// later" without calling it.
func Audited(t *route.AuditEntry, q query.Query, answer func() query.Answer) query.Answer {
	if t == nil {
		return answer()
	}

	_ = Normalize(&q) // the answer reports the fault
	return t.Asked(&q, answer)
}

type handler struct {
	*route.Shared
	sender Answerer
	home   *Home
}

func (h *handler) ask(c *route.Call) (err error) {
	var in api.Query
	if err := c.ReadJSON(h.TokenBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	holder, err := statedHolder("holder.", in.Holder)
	if err != nil {
		return err
	}

	q := query.Query{
		Operation:  in.Operation,
		Home:       in.Province,
		Purpose:    in.Purpose,
		Clerk:      in.Clerk,
		HolderCode: in.HolderCode,
		Identifier: in.Identifier,
		Type:       in.Type,
		Holder:     holder,
		Wanted:     in.Wanted,
		Fields:     in.Fields,
		Format:     in.Format,
		Until:      in.Until,
		Matter:     in.Matter,
		Case:       in.Case,
	}
	if in.LocalNumber != "" {
		if in.Identifier != "" || in.Type == "" {
			return trust.BadField("localNumber", "want type with it, and no identifier")
		}

		q.Identifier = identifier.LocalName(in.Type, in.Issuer, in.LocalNumber)
	}

	if err := checkMembers(&in); err != nil {
		return err
	}

	if in.Operation == query.Consent {
		if q.Body, err = strictjson.Marshal(in.Consent); err != nil {
			return err
		}
	}

	return h.send(c, q)
}

// statedHolder refuses a blank name or number. prefix precedes the member's name in the error.
func statedHolder(prefix string, h api.Holder) (query.Holder, error) {
	if err := names.CheckNotBlank(prefix+"name", h.Name); err != nil {
		return query.Holder{}, err
	}

	if err := names.CheckNotBlank(prefix+"number", h.Number); err != nil {
		return query.Holder{}, err
	}

	return query.Holder{Name: names.CleanOptional(h.Name), Number: names.CleanOptional(h.Number), NumberType: h.NumberType}, nil
}

// checkMembers refuses a member that the operation would ignore. The requester would take the
// answer for a comparison with it.
func checkMembers(in *api.Query) error {
	is := func(operations ...query.Operation) bool { return slices.Contains(operations, in.Operation) }
	if !is(query.Status, query.Compare, query.Search, query.Info, query.Copy, query.Consent) {
		return trust.BadField("operation", "want status, compare, search, info, copy or consent")
	}

	named, _ := identifier.ParseName(identifier.Canonical(in.Identifier)) // the answer reports a fault
	for _, m := range []struct {
		name    string
		ignored bool
	}{
		{"identifier, localNumber", in.Identifier+in.LocalNumber != "" && is(query.Search)},
		{"issuer", in.Issuer != "" && in.LocalNumber == ""},
		{"type", in.Type != "" && named.Type != "" && in.Type != named.Type && !is(query.Compare)},
		{"holder", in.Holder != api.Holder{} && !is(query.Compare, query.Search)},
		{"fields", len(in.Fields) > 0 && !is(query.Compare)},
		{"wanted", len(in.Wanted) > 0 && !is(query.Info)},
		{"format, until", (in.Format != "" || !in.Until.IsZero()) && !is(query.Copy)},
		{"consent", in.Consent != query.ConsentRequest{} && !is(query.Consent)},
	} {
		if m.ignored {
			return trust.BadField(m.name, "does not fit the operation or the identifier")
		}
	}

	return dialect.CheckHolder(in.Fields)
}

func (h *handler) checkIdentity(c *route.Call) error {
	var in api.IdentityCheck
	if err := c.ReadJSON(h.TokenBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	stated := api.Holder{Name: &in.Name, Number: &in.Number, NumberType: cmp.Or(in.NumberType, names.CitizenNumberType)}
	holder, err := statedHolder("", stated)
	if err != nil {
		return err
	}

	return h.send(c, query.Query{
		Operation: query.Identity,
		Home:      in.Province,
		Purpose:   in.Purpose,
		Clerk:     in.Clerk,
		Matter:    in.Matter,
		Case:      in.Case,
		Holder:    holder,
	})
}

func (h *handler) send(c *route.Call, q query.Query) error {
	q.Authority = identifier.USCC(c.Principal.Requester())
	a := Audited(c.Audit, q, func() query.Answer { return h.sender.Ask(c.R.Context(), q) })
	var consent *query.ConsentState
	if q.Operation == query.Consent && a.Outcome == query.Answered {
		if consent = new(query.ConsentState); strictjson.Unmarshal(a.Body, consent) != nil {
			a = query.Answer{ID: a.ID, Outcome: query.NotProvided}
			consent = nil
		}
	}

	zh, en := Explain(a)
	return c.WritePrivateJSON(api.Answer{
		ID:      a.ID,
		Outcome: a.Outcome,
		Reason:  a.Reason,
		ZH:      zh,
		EN:      en,
		Status:  a.Status,
		Match:   a.Match,
		Found:   a.Found,
		Fields:  a.Fields,
		Format:  a.Format,
		File:    a.File,
		Consent: consent,
	})
}

func (h *handler) issueCode(c *route.Call) error {
	var in api.HolderCodeRequest
	if err := c.ReadJSON(h.TokenBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	code, expires, err := h.home.IssueCode(Permission{
		Identifier: in.Identifier,
		Province:   in.Province,
		Authority:  identifier.USCC(in.Authority),
		Purpose:    in.Purpose,
		Operation:  in.Operation,
		CopyDays:   in.CopyDays,
	})
	if err != nil {
		return err
	}

	c.Log.Info("issued a holder's code", "token", c.Principal.Name)
	return c.WritePrivateJSON(api.HolderCode{HolderCode: code, Expires: expires})
}

func (h *handler) listConsents(c *route.Call) (err error) {
	ctx, cancel := c.ProposalContext()
	defer cancel()

	var page api.Consents
	if page.Consents, err = h.home.PendingConsents(ctx, c.R.URL.Query().Get("after")); err != nil {
		return err
	}

	if n := len(page.Consents); n == MaxPending {
		page.Next = page.Consents[n-1].ID
	}

	return c.WritePrivateJSON(page)
}

func (h *handler) decideConsent(c *route.Call) error {
	var in api.ConsentDecision
	if err := c.ReadJSON(h.TokenBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.home.DecideConsent(ctx, c.R.PathValue("id"), in); err != nil {
		return err
	}

	c.Log.Info("stored a holder's decision", "token", c.Principal.Name)
	return c.WritePrivateJSON(in)
}
