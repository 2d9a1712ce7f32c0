package sender

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// Routes returns the API routes for requesters.
func Routes(s *route.Shared, sender Answerer) []route.Route {
	h := &handler{s, sender}
	return []route.Route{
		{ // a request for consent is a change
			Pattern:       "POST /v1/queries",
			Policy:        route.RequestersOnly,
			Audit:         route.AuditLookup,
			Class:         route.StatusEndpoint,
			Handle:        h.handleQuery,
			SummaryZH:     "向发证省调用证照",
			SummaryEN:     "Query a credential's home province",
			RequiredToken: "authority or requester",
			Request:       api.Query{},
			Response:      api.Answer{},
		},
		{
			Pattern:       "POST /v1/identity-checks",
			Policy:        route.RequestersOnly,
			Audit:         route.AuditLookup,
			Class:         route.StatusEndpoint,
			Handle:        h.handleIdentityCheck,
			SummaryZH:     "身份核验",
			SummaryEN:     "Check that a name matches an identity number",
			RequiredToken: "authority or requester",
			Request:       api.IdentityCheck{},
			Response:      api.Answer{},
		},
	}
}

type handler struct {
	*route.Shared
	sender Answerer
}

func (h *handler) handleQuery(c *route.Call) (err error) {
	var req api.Query
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &req); err != nil {
		return err
	}

	holder, err := parseHolder("holder.", req.Holder)
	if err != nil {
		return err
	}

	q := query.Query{
		Operation:  req.Operation,
		Home:       req.Province,
		Purpose:    req.Purpose,
		Clerk:      req.Clerk,
		HolderCode: req.HolderCode,
		Identifier: req.Identifier,
		Type:       req.Type,
		Holder:     holder,
		Wanted:     req.Wanted,
		Fields:     req.Fields,
		Format:     req.Format,
		Until:      req.Until,
		Matter:     req.Matter,
		Case:       req.Case,
	}
	if req.LocalNumber != "" {
		if req.Identifier != "" || req.Type == "" {
			return trust.BadField("localNumber", "requires type and cannot be combined with identifier")
		}

		q.Identifier = identifier.LocalName(req.Type, req.Issuer, req.LocalNumber)
	}

	if err := checkNoIgnoredMembers(&req); err != nil {
		return err
	}

	if req.Operation == query.OpConsent {
		if q.Body, err = strictjson.Marshal(req.Consent); err != nil {
			return err
		}
	}

	return h.sendAndRespond(c, q)
}

// parseHolder converts h, refusing a blank name or number. In the error, prefix precedes the
// member's name.
func parseHolder(prefix string, h api.Holder) (query.Holder, error) {
	if err := names.CheckNotBlank(prefix+"name", h.Name); err != nil {
		return query.Holder{}, err
	}

	if err := names.CheckNotBlank(prefix+"number", h.Number); err != nil {
		return query.Holder{}, err
	}

	return query.Holder{
		Name:       names.CleanOptional(h.Name),
		Number:     names.CleanOptional(h.Number),
		NumberType: h.NumberType,
	}, nil
}

// checkNoIgnoredMembers refuses a member that the operation would ignore. The requester would
// otherwise assume that the member had been compared.
func checkNoIgnoredMembers(req *api.Query) error {
	isOp := func(operations ...query.Operation) bool { return slices.Contains(operations, req.Operation) }
	if !isOp(query.OpStatus, query.OpCompare, query.OpSearch, query.OpInfo, query.OpCopy, query.OpConsent) {
		return trust.BadField("operation", "must be status, compare, search, info, copy or consent")
	}

	parsedName, _ := identifier.ParseName(identifier.Canonical(req.Identifier)) // the answer reports any error
	for _, member := range []struct {
		name      string
		isIgnored bool
	}{
		{"identifier, localNumber", req.Identifier+req.LocalNumber != "" && isOp(query.OpSearch)},
		{"issuer", req.Issuer != "" && req.LocalNumber == ""},
		{"type", req.Type != "" && parsedName.Type != "" && req.Type != parsedName.Type && !isOp(query.OpCompare)},
		{"holder", req.Holder != api.Holder{} && !isOp(query.OpCompare, query.OpSearch)},
		{"fields", len(req.Fields) > 0 && !isOp(query.OpCompare)},
		{"wanted", len(req.Wanted) > 0 && !isOp(query.OpInfo)},
		{"format, until", (req.Format != "" || !req.Until.IsZero()) && !isOp(query.OpCopy)},
		{"consent", req.Consent != query.ConsentRequest{} && !isOp(query.OpConsent)},
	} {
		if member.isIgnored {
			return trust.BadField(member.name, "cannot be used with this operation or identifier")
		}
	}

	return dialect.CheckHolderNotBlank(req.Fields)
}

func (h *handler) handleIdentityCheck(c *route.Call) error {
	var req api.IdentityCheck
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &req); err != nil {
		return err
	}

	apiHolder := api.Holder{
		Name:       &req.Name,
		Number:     &req.Number,
		NumberType: cmp.Or(req.NumberType, names.CitizenNumberType),
	}
	holder, err := parseHolder("", apiHolder)
	if err != nil {
		return err
	}

	return h.sendAndRespond(c, query.Query{
		Operation: query.OpIdentity,
		Home:      req.Province,
		Purpose:   req.Purpose,
		Clerk:     req.Clerk,
		Matter:    req.Matter,
		Case:      req.Case,
		Holder:    holder,
	})
}

func (h *handler) sendAndRespond(c *route.Call, q query.Query) error {
	q.Authority = identifier.USCC(c.Principal.RequesterCode())
	answer := AskFor(c.R.Context(), c, h.sender, q)
	isEmptySearch := q.Operation == query.OpSearch && answer.Outcome == query.Answered && len(answer.Found) == 0
	if (answer.Outcome == query.NotFound || isEmptySearch) && validate.SkipsHolderProvince(&q, h.Province) {
		answer = query.Answer{ID: answer.ID, Outcome: query.NotProvided, Reason: refusal.ErrProvinceNotAsked.Reason}
	}

	var consent *query.ConsentState
	if q.Operation == query.OpConsent && answer.Outcome == query.Answered {
		if consent = new(query.ConsentState); strictjson.Unmarshal(answer.Body, consent) != nil {
			answer = query.Answer{ID: answer.ID, Outcome: query.NotProvided}
			consent = nil
		}
	}

	zh, en := refusal.Explain(answer)
	return c.WritePrivateJSON(api.Answer{
		ID:       answer.ID,
		Outcome:  answer.Outcome,
		Reason:   answer.Reason,
		ZH:       zh,
		EN:       en,
		Status:   answer.Status,
		Match:    answer.Match,
		Found:    answer.Found,
		Fields:   answer.Fields,
		Format:   answer.Format,
		File:     answer.File,
		Consent:  consent,
		Original: answer.IsOriginal,
	})
}
