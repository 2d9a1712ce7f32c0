package objections

import (
	"cmp"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

var filersOnly = route.RequireToken(
	func(p access.Principal) bool { return p.RequesterCode() != "" || p.IsHolderPlatform() },
	route.Forbidden("This requires the access token of an authority, a requester or the holder platform"),
)

// Routes returns the API routes for objections.
func Routes(s *route.Shared, service *Service) []route.Route {
	h := &handler{s, service}
	return route.WithAuditBody(auditBody, []route.Route{
		{
			Pattern:        "POST /v1/objections",
			Policy:         filersOnly,
			Audit:          route.AuditChange,
			Class:          route.OtherEndpoint,
			Handle:         h.handleFileObjection,
			SummaryZH:      "提出异议",
			SummaryEN:      "File an objection",
			RequiredToken:  "authority, requester or holder platform",
			OptionalHeader: "Idempotency-Key",
			Request:        api.Complaint{},
			Response:       api.Objection{},
		},
		{
			Pattern:            "GET /v1/objections",
			Policy:             filersOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleList,
			SummaryZH:          "提出和收到的异议",
			SummaryEN:          "List the objections that the caller filed or received",
			RequiredToken:      "authority, requester or holder platform",
			AllowedQueryParams: "before",
			Response:           api.ObjectionPage{},
		},
		{
			Pattern:       "GET /v1/objections/{id}",
			Policy:        filersOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleGet,
			SummaryZH:     "查看异议",
			SummaryEN:     "Read an objection",
			RequiredToken: "authority, requester or holder platform",
			Response:      api.Objection{},
		},
		{
			Pattern:       "POST /v1/objections/{id}/steps",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleDecide,
			SummaryZH:     "处理异议",
			SummaryEN:     "Accept, refuse or decide an objection",
			RequiredToken: "authority",
			Request:       api.Decision{},
			Response:      api.Objection{},
		},
	})
}

// auditBody implements route.Route.AuditBody.
func auditBody(c *route.Call, body any) {
	switch b := body.(type) {
	case *api.Complaint:
		c.Audit.Note("identifier", b.Identifier)
	case *api.Decision:
		c.Audit.Note("identifier", b.Successor)
	case api.Objection:
		c.Audit.Note("objection", b.ID.String()+" "+string(b.State))
		c.Audit.Note("identifier", b.Claim.Identifier)
	case api.ObjectionPage:
		for _, o := range b.Objections {
			auditBody(c, o)
		}
	}
}

type handler struct {
	*route.Shared
	service *Service
}

func callerOf(c *route.Call) Caller {
	return Caller{Filer: cmp.Or(c.Principal.RequesterCode(), HolderPlatformFiler), Issuer: c.Principal.Authority}
}

func (h *handler) handleFileObjection(c *route.Call) error {
	var claim api.Complaint
	idempotencyKey, err := route.IdempotencyKey(c.R)
	if err != nil {
		return err
	}

	if err := c.ReadJSON(h.TokenBodyQuota, query.MaxBodyBytes, &claim); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	o, err := h.service.File(ctx, callerOf(c), idempotencyKey, claim)
	if err != nil {
		return err
	}

	return c.WritePrivateJSON(o)
}

func (h *handler) handleList(c *route.Call) (err error) {
	var beforeID trust.Digest
	if text := c.R.URL.Query().Get("before"); text != "" {
		if beforeID, err = trust.ParseDigest(text); err != nil {
			return route.Malformed("before", err)
		}
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	page, err := h.service.List(ctx, callerOf(c), beforeID)
	if err != nil {
		return err
	}

	return c.WritePrivateJSON(page)
}

func (h *handler) handleGet(c *route.Call) error {
	id, err := trust.ParseDigest(c.R.PathValue("id"))
	if err != nil {
		return route.Malformed("id", err)
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	o, err := h.service.Find(ctx, callerOf(c), id)
	if err != nil {
		return err
	}

	return c.WritePrivateJSON(o)
}

func (h *handler) handleDecide(c *route.Call) error {
	var decision api.Decision
	id, err := trust.ParseDigest(c.R.PathValue("id"))
	if err != nil {
		return route.Malformed("id", err)
	}

	if err := c.ReadJSON(h.TokenBodyQuota, query.MaxBodyBytes, &decision); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	o, err := h.service.Decide(ctx, callerOf(c), id, decision)
	if err != nil {
		return err
	}

	c.Log.Info("stored a step of an objection", "objection", id, "state", decision.State, "officer", c.Principal.Name)
	return c.WritePrivateJSON(o)
}
