package records

import (
	"cmp"
	"context"
	"encoding/hex"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Finder finds records of use in the whole cluster; see Manager.
type Finder interface {
	Find(ctx context.Context, q wire.UsageQuery) (Answer, error)
	State() api.RecordsState
}

// Routes returns the routes that look up records of use and describe their store.
func Routes(s *route.Shared, records Finder) []route.Route {
	h := &handler{s, records}
	return route.WithNote(noteBody, []route.Route{
		{
			Pattern: "POST /v1/credentials/uses",
			Policy:  route.AuthorityOrHolders,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.find,
			ZH:      "查询用证记录",
			EN:      "Look up where a credential was verified",
			Token:   "authority or holder platform",
			In:      api.UsesRequest{},
			Out:     api.Uses{},
		},
		{
			Pattern: "GET /v1/cluster/records",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  func(c *route.Call) error { return c.WriteJSON(records.State()) },
			ZH:      "用证记录的存储状况",
			EN:      "The state of the records of use",
			Token:   "operator",
			Out:     api.RecordsState{},
		},
	})
}

// noteBody implements route.Route.Note.
func noteBody(c *route.Call, body any) {
	if b, ok := body.(*api.UsesRequest); ok {
		c.Audit.NoteCredential(b.Identifier, b.Handle, b.Subject)
	}
}

// defaultUses is the default number of records per page.
const defaultUses = 100

var useResults = map[wire.UsageResult]verdict.Result{
	wire.UsageValid:         verdict.Valid,
	wire.UsageInvalid:       verdict.Invalid,
	wire.UsageIndeterminate: verdict.Indeterminate,
}

type handler struct {
	*route.Shared
	records Finder
}

func (h *handler) find(c *route.Call) error {
	var in api.UsesRequest
	if err := c.ReadJSON(h.TokenBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	q, err := h.query(&in, c.Principal.Authority)
	if err != nil {
		return err
	}

	// The log names the token, but not the credential.
	c.Log.Info("looking up records of use", "token", c.Principal.Name)
	answer, err := h.records.Find(c.R.Context(), q)
	if err != nil {
		return err
	}

	found := answer.Uses
	resp := api.Uses{
		Province:     q.HomeProvince,
		Since:        answer.Since,
		QueriesSince: answer.QueriesSince,
		Missing:      answer.Missing,
		Gaps:         answer.Gaps,
		Uses:         make([]api.Use, len(found)),
	}
	for i := range found {
		resp.Uses[i] = showUse(&found[i])
	}

	if len(found) == int(q.Limit) {
		last := found[len(found)-1].Position()
		resp.Next = hex.EncodeToString(last[:])
	}

	return c.WritePrivateJSON(resp)
}

func showUse(u *wire.UsageRecord) api.Use {
	shown := api.Use{
		Time:      u.Time,
		Province:  u.VerifierProvince,
		Requester: u.Requester,
		Authority: u.Authority,
		Result:    useResults[u.Result],
		Reasons:   []api.UseReason{},
	}
	if asked, ok := queries.RecordedQueryOf(u); ok {
		shown.Result = ""
		shown.Query = asked.QueryID
		shown.Operation = asked.Operation
		shown.Outcome = asked.Outcome
		shown.LegalBasis = asked.LegalBasis
		shown.Purpose = u.Purpose
		shown.Matter = u.Matter
		shown.Case = u.Case
		return shown
	}

	var reasons []string
	shown.Mirror, reasons = mirrorIn(u)
	for _, code := range reasons {
		if code == disclosureTag {
			shown.Disclosed = true
			continue
		}

		zh, en, _ := verdict.Message(verdict.Code(code))
		shown.Reasons = append(shown.Reasons, api.UseReason{Code: code, ZH: zh, EN: en})
	}

	return shown
}

// query validates a request and limits it to the credentials of issuer, unless that is empty.
// Errors do not repeat the request.
func (h *handler) query(in *api.UsesRequest, issuer string) (q wire.UsageQuery, err error) {
	q = wire.UsageQuery{HomeProvince: cmp.Or(in.Province, h.Province), Authority: issuer, StartTime: max(in.From, 0)}
	if q.EndPosition, q.Limit, err = usesPage(in, h.Now()); err != nil {
		return q, err
	}

	if q.HomeProvince != h.Province {
		return q, trust.Refuse(
			trust.ForeignProvince,
			"the credential's home province stores its records of use: ask a node there",
		)
	}

	// subjects are public in the status log, so they do not prove possession of the credential
	if issuer == "" && !in.Subject.IsZero() {
		return q, trust.Refuse(trust.Malformed, "subject: only an authority may use it; give handle or identifier")
	}

	q.Subjects, err = h.subjects(in)
	return q, err
}

// usesPage returns the position before which the page starts, and its maximum size.
func usesPage(in *api.UsesRequest, now trust.Time) (before wire.UsagePosition, limit uint64, err error) {
	if limit = cmp.Or(in.Limit, defaultUses); limit > wire.MaxUsageRecords {
		return before, 0, trust.Refuse(trust.Malformed, "limit: want 1 to %d", wire.MaxUsageRecords)
	}

	before = wire.UsagePositionAfter(max(cmp.Or(in.Until, now), 0))
	if in.Before == "" {
		return before, limit, nil
	}

	next, err := hex.DecodeString(in.Before)
	if err != nil || len(next) != len(before) {
		return before, 0, trust.Refuse(trust.Malformed, "before: want the value of next in the previous page")
	}

	if place := wire.UsagePosition(next); place.Compare(before) < 0 {
		before = place
	}

	return before, limit, nil
}

// subjects returns the possible subjects of the requested credential.
func (h *handler) subjects(in *api.UsesRequest) ([]trust.Subject, error) {
	given := 0
	for _, is := range []bool{in.Handle != "", in.Identifier != "", !in.Subject.IsZero()} {
		if is {
			given++
		}
	}

	switch {
	case given != 1:
		return nil, trust.Refuse(trust.Malformed, "give exactly one of handle, identifier and subject")
	case in.Identifier != "":
		return h.Keys.Subjects(h.Source.View(), h.Province, in.Identifier)
	case in.Handle != "":
		subject, err := route.HandleSubject(in.Handle)
		return []trust.Subject{subject}, err
	}

	return []trust.Subject{in.Subject}, nil
}
