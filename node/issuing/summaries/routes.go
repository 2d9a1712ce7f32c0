package summaries

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// errNotSummary quotes nothing of the body, which may have a cell where a name belongs.
var errNotSummary = trust.Refuse(trust.Malformed, "the body must be a summary in JSON, without unknown or repeated members")

type handler struct {
	*route.Shared
	service *Service
}

func (h handler) routes() []route.Route {
	return []route.Route{
		{
			Pattern:       "POST /v1/authority/summaries",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleSummary,
			SummaryZH:     "报送数据源中现行有效证照的统计",
			SummaryEN:     "Report the counts of the licences in force in one source",
			RequiredToken: "authority",
			Request:       api.SourceSummary{},
			Response:      api.SummaryReceipt{},
		},
		{
			Pattern:       "GET /v1/authority/held",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleHeld,
			SummaryZH:     "本机关等待确认的变更数量",
			SummaryEN:     "Count the calling authority's changes that wait for confirmation",
			RequiredToken: "authority",
			Response:      api.HeldChanges{},
		},
	}
}

// handleSummary takes the authority from the token, so nobody can report for another.
func (h handler) handleSummary(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodyQuota, api.MaxSummaryBytes)
	if err != nil {
		return err
	}

	var summary api.SourceSummary
	if strictjson.UnmarshalRequest(body, &summary) != nil {
		return errNotSummary
	}

	if err := summary.Check(); err != nil {
		return err
	}

	stored := h.service.put(h.Registry.View(), c.Principal.Authority, &summary)
	c.Audit.SkipOnSuccess()
	return c.WritePrivateJSON(api.SummaryReceipt{Received: stored.ReceivedAt()})
}

func (h handler) handleHeld(c *route.Call) error {
	tally := h.service.Authority(h.Registry.View(), c.Principal.Authority)
	return c.WritePrivateJSON(api.HeldChanges{Count: tally.Held})
}
