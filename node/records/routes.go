package records

import (
	"cmp"
	"context"
	"encoding/hex"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Finder finds usage records in the whole cluster; see Manager.
type Finder interface {
	Find(ctx context.Context, q wire.UsageQuery) (FindResult, error)
	State() api.RecordsState
}

// Routes returns the routes that look up usage records and describe their store. settings returns the
// settings in force, which name offices.
func Routes(s *route.Shared, finder Finder, settings func() *config.Services) []route.Route {
	h := &handler{s, finder, settings}
	return route.WithAuditBody(auditBody, []route.Route{
		{
			Pattern:       "POST /v1/credentials/uses",
			Policy:        route.AuthorityOrHolderPlatform,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleFind,
			SummaryZH:     "查询用证记录",
			SummaryEN:     "Look up where a credential was verified",
			RequiredToken: "authority or holder platform",
			Request:       api.UsageRequest{},
			Response:      api.UsagePage{},
		},
		{
			Pattern:       "GET /v1/cluster/records",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        func(c *route.Call) error { return c.WriteJSON(finder.State()) },
			SummaryZH:     "用证记录的存储状况",
			SummaryEN:     "Show the state of the usage record store",
			RequiredToken: "operator",
			Response:      api.RecordsState{},
		},
	})
}

// auditBody implements route.Route.AuditBody.
func auditBody(c *route.Call, body any) {
	if b, ok := body.(*api.UsageRequest); ok {
		c.Audit.NoteCredential(b.Identifier, b.Handle, b.Subject)
	}
}

// defaultPageSize is the default number of records per page.
const defaultPageSize = 100

var resultsFromWire = map[wire.UsageResult]verdict.Result{
	wire.UsageValid:         verdict.Valid,
	wire.UsageInvalid:       verdict.Invalid,
	wire.UsageIndeterminate: verdict.Indeterminate,
}

type handler struct {
	*route.Shared
	finder   Finder
	settings func() *config.Services
}

func (h *handler) handleFind(c *route.Call) error {
	var req api.UsageRequest
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &req); err != nil {
		return err
	}

	q, err := h.buildQuery(&req, c.Principal.Authority)
	if err != nil {
		return err
	}

	// The log names the token, but not the credential.
	c.Log.Info("looking up usage records", "token", c.Principal.Name)
	result, err := h.finder.Find(c.R.Context(), q)
	if err != nil {
		return err
	}

	records := result.Records
	resp := api.UsagePage{
		Province:     q.HomeProvince,
		Since:        result.VerdictsSince,
		QueriesSince: result.QueriesSince,
		Missing:      result.MissingStores,
		Gaps:         result.Gaps,
		Uses:         make([]api.UsageRecord, len(records)),
	}
	view := h.Registry.View()
	for i, record := range records {
		resp.Uses[i] = recordToAPI(&record)
		if record.Requester != "" {
			resp.Uses[i].RequesterName = h.settings().OfficeName(view, record.VerifierProvince, record.Requester)
		}
	}

	if len(records) == int(q.Limit) {
		lastPosition := records[len(records)-1].Position()
		resp.Next = hex.EncodeToString(lastPosition[:])
	}

	return c.WritePrivateJSON(resp)
}

func recordToAPI(record *wire.UsageRecord) api.UsageRecord {
	apiRecord := api.UsageRecord{
		Time:      record.Time,
		Province:  record.VerifierProvince,
		Requester: record.Requester,
		Authority: record.Authority,
		Result:    resultsFromWire[record.Result],
		Reasons:   []api.UsageReason{},
	}
	if recordedQuery, ok := home.RecordedQueryOf(record); ok {
		apiRecord.Result = ""
		apiRecord.Query = recordedQuery.QueryID
		apiRecord.Operation = recordedQuery.Operation
		apiRecord.Outcome = recordedQuery.Outcome
		apiRecord.LegalBasis = recordedQuery.LegalBasis
		apiRecord.Purpose = record.Purpose
		apiRecord.Matter = record.Matter
		apiRecord.Case = record.Case
		return apiRecord
	}

	var reasons []string
	apiRecord.Mirror, reasons = splitMirrorName(record)
	for _, code := range reasons {
		if code == disclosureReasonMarker {
			apiRecord.Disclosed = true
			continue
		}

		zh, en, _ := verdict.CodeMessages(verdict.Code(code))
		apiRecord.Reasons = append(apiRecord.Reasons, api.UsageReason{Code: code, ZH: zh, EN: en})
	}

	return apiRecord
}

// buildQuery validates a request and, if issuer is not empty, limits it to that issuer's
// credentials. The errors do not quote the request.
func (h *handler) buildQuery(req *api.UsageRequest, issuer string) (q wire.UsageQuery, err error) {
	q = wire.UsageQuery{HomeProvince: cmp.Or(req.Province, h.Province), Authority: issuer, StartTime: max(req.From, 0)}
	if q.EndPosition, q.Limit, err = parsePagination(req, h.Now()); err != nil {
		return q, err
	}

	if q.HomeProvince != h.Province {
		return q, trust.Refuse(trust.ForeignProvince,
			"usage records are stored in the credential's home province; send the request to a node there")
	}

	// Subjects are public in the status log, so they do not prove possession of the credential.
	if issuer == "" && !req.Subject.IsZero() {
		return q, trust.Refuse(trust.Malformed,
			"subject: only an authority may look up by subject; specify handle or identifier")
	}

	q.Subjects, err = h.requestedSubjects(req)
	return q, err
}

// parsePagination returns the position before which the page starts, and its maximum size.
func parsePagination(req *api.UsageRequest, now trust.Time) (cursor wire.UsagePosition, limit uint64, err error) {
	if limit = cmp.Or(req.Limit, defaultPageSize); limit > wire.MaxUsageRecords {
		return cursor, 0, trust.Refuse(trust.Malformed, "limit: must be between 1 and %d", wire.MaxUsageRecords)
	}

	cursor = wire.UsagePositionAfter(max(cmp.Or(req.Until, now), 0))
	if req.Before == "" {
		return cursor, limit, nil
	}

	rawPosition, err := hex.DecodeString(req.Before)
	if err != nil || len(rawPosition) != len(cursor) {
		return cursor, 0, trust.Refuse(trust.Malformed, "before: must be the value of next from the previous page")
	}

	if position := wire.UsagePosition(rawPosition); position.Compare(cursor) < 0 {
		cursor = position
	}

	return cursor, limit, nil
}

// requestedSubjects returns the possible subjects of the requested credential.
func (h *handler) requestedSubjects(req *api.UsageRequest) ([]trust.Subject, error) {
	setCount := 0
	for _, isSet := range []bool{req.Handle != "", req.Identifier != "", !req.Subject.IsZero()} {
		if isSet {
			setCount++
		}
	}

	switch {
	case setCount != 1:
		return nil, trust.Refuse(trust.Malformed, "exactly one of handle, identifier and subject must be specified")
	case req.Identifier != "":
		return h.SubjectKeys.IdentifierSubjects(h.Registry.View(), h.Province, req.Identifier)
	case req.Handle != "":
		subject, err := route.SubjectFromHandle(req.Handle)
		return []trust.Subject{subject}, err
	}

	return []trust.Subject{req.Subject}, nil
}
