// Package anchors tells how many trust anchors a province has listed.
package anchors

import (
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// An AnchorCount is the number of anchors in a province's trust list.
type AnchorCount struct {
	Province trust.Province `json:"province"`
	Anchors  int            `json:"anchors"`
}

var errNoList = route.NotFound("This node has no trust list for that province")

// Feature serves the counts.
func Feature() feature.Feature { return feature.Feature{Routes: routes} }

func routes(s *route.Shared) []route.Route {
	return []route.Route{{
		Pattern:       "GET /v1/trust-lists/{province}/count",
		Policy:        route.AnyToken,
		Audit:         route.AuditLookup,
		Class:         route.OtherEndpoint,
		Handle:        handler{s}.count,
		SummaryZH:     "某省信任锚的数量",
		SummaryEN:     "Count a province's anchors",
		RequiredToken: "any",
		Response:      AnchorCount{},
	}}
}

type handler struct{ *route.Shared }

func (h handler) count(c *route.Call) error {
	code, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("province", err)
	}

	p := h.Registry.View().Provinces[code]
	if p == nil || p.List == nil {
		return errNoList
	}

	return c.WriteJSON(AnchorCount{Province: code, Anchors: int(p.List.AcceptedCount)})
}
