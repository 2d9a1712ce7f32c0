// Package lists serves and accepts the two kinds of signed list that define whom the federation
// trusts. The national list names the provinces and their keys (docs/spec.md). Each province's
// trust list names the certificates of its issuing authorities (docs/spec.md).
//
// Reading needs no token, because the lists are public. Publishing needs none either: a list is
// authorized by its signatures, which the cluster verifies before it accepts the list.
package lists

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
)

// A Handler serves and accepts signed documents.
type Handler struct {
	*route.Shared
	publisher   Publisher
	sharedLists sharedLists
}

// New returns a Handler.
func New(s *route.Shared, publisher Publisher) *Handler {
	return &Handler{
		Shared:      s,
		publisher:   publisher,
		sharedLists: sharedLists{quota: s.ResponseQuota, byID: map[listID]*sharedList{}},
	}
}

// Feature serves the signed lists. At a mirror only the read-only routes work.
func Feature() feature.Feature {
	var publisher Publisher
	return feature.Feature{
		Open: func(h *feature.Host) error {
			if h.Registry != nil {
				publisher = h.Registry
			}

			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return New(s, publisher).Routes() },
	}
}

// Routes returns the routes of h.
func (h *Handler) Routes() []route.Route {
	return route.WithAuditBody(auditAcceptedList, []route.Route{
		{
			Pattern:            "GET /v1/national-list",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleGetNationalList,
			SummaryZH:          "读取国家清单",
			SummaryEN:          "Read the national list",
			AllowedQueryParams: "sequence",
			OptionalHeader:     "If-None-Match",
			ResponseMediaTypes: "application/json",
		},
		{
			Pattern:           "POST /v1/national-list",
			Policy:            route.Anyone,
			Audit:             route.AuditChange,
			Class:             route.OtherEndpoint,
			Handle:            h.handlePublishNationalList,
			SummaryZH:         "发布国家清单",
			SummaryEN:         "Publish a national list",
			RequestMediaTypes: "application/json",
			Response:          api.ListAccepted{},
		},
		{
			Pattern:           "POST /v1/trust-lists",
			Policy:            route.Anyone,
			Audit:             route.AuditChange,
			Class:             route.OtherEndpoint,
			Handle:            h.handlePublishTrustList,
			SummaryZH:         "发布省级信任清单",
			SummaryEN:         "Publish a trust list",
			RequiredToken:     "operator, for the cluster's first list",
			RequestMediaTypes: "application/json",
			Response:          api.ListAccepted{},
		},
		{
			Pattern:            "GET /v1/trust-lists/{province}",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleGetTrustList,
			SummaryZH:          "读取某省信任清单",
			SummaryEN:          "Read a province's trust list",
			AllowedQueryParams: "digest",
			OptionalHeader:     "If-None-Match",
			ResponseMediaTypes: "application/json",
		},
		{
			Pattern:            "GET /v1/trust-lists/{province}/history",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleHistory,
			SummaryZH:          "某省本纪元的历史状态公告",
			SummaryEN:          "Earlier heads of a province's epoch",
			AllowedQueryParams: "skip",
			Response:           api.ListHistory{},
		},
	})
}

// auditAcceptedList implements route.Route.AuditBody.
func auditAcceptedList(c *route.Call, body any) {
	if b, ok := body.(api.ListAccepted); ok {
		c.Audit.Note("document", b.Digest.String())
	}
}
