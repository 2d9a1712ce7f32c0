package home

import (
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// Routes returns the API routes for the holder platform.
func Routes(s *route.Shared, home *Home) []route.Route {
	h := &handler{s, home}
	return route.WithAuditBody(auditBody, []route.Route{
		{
			Pattern:       "POST /v1/holder-codes",
			Policy:        route.HolderPlatformOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleIssueHolderCode,
			SummaryZH:     "签发持证人授权码",
			SummaryEN:     "Issue a holder's code",
			RequiredToken: "holder platform",
			Request:       api.HolderCodeRequest{},
			Response:      api.HolderCode{},
		},
		{
			Pattern:            "GET /v1/consents",
			Policy:             route.HolderPlatformOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleListConsents,
			SummaryZH:          "待持证人确认的请求",
			SummaryEN:          "List the consent requests that await a holder's decision",
			RequiredToken:      "holder platform",
			AllowedQueryParams: "after",
			Response:           api.Consents{},
		},
		{
			Pattern:       "POST /v1/consents/{id}",
			Policy:        route.HolderPlatformOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleDecideConsent,
			SummaryZH:     "提交持证人的决定",
			SummaryEN:     "Store a holder's decision",
			RequiredToken: "holder platform",
			Request:       api.ConsentDecision{},
			Response:      api.ConsentDecision{},
		},
	})
}

// auditBody implements route.Route.AuditBody.
func auditBody(c *route.Call, body any) {
	switch b := body.(type) {
	case api.Consents:
		for _, consent := range b.Consents {
			c.Audit.Note("identifier", consent.Identifier)
		}
	case *api.HolderCodeRequest:
		c.Audit.Note("identifier", b.Identifier)
		c.Audit.Note("requester", b.Authority)
		c.Audit.Note("purpose", b.Purpose)
		noteOriginal(c, b.Original)
	case *api.ConsentDecision:
		c.Audit.Note("granted", strconv.FormatBool(b.Granted))
		noteOriginal(c, b.Original)
	}
}

func noteOriginal(c *route.Call, isAllowed bool) {
	if isAllowed {
		c.Audit.Note("original", "true")
	}
}

type handler struct {
	*route.Shared
	home *Home
}

func (h *handler) handleIssueHolderCode(c *route.Call) error {
	var req api.HolderCodeRequest
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &req); err != nil {
		return err
	}

	code, expiresAt, err := h.home.IssueHolderCode(HolderPermission{
		Identifier: req.Identifier,
		Province:   req.Province,
		Authority:  identifier.USCC(req.Authority),
		Purpose:    req.Purpose,
		Operation:  req.Operation,
		CopyDays:   req.CopyDays,
		Original:   req.Original,
	})
	if err != nil {
		return err
	}

	c.Log.Info("issued a holder's code", "token", c.Principal.Name)
	return c.WritePrivateJSON(api.HolderCode{HolderCode: code, Expires: expiresAt})
}

func (h *handler) handleListConsents(c *route.Call) (err error) {
	ctx, cancel := c.ProposalContext()
	defer cancel()

	var page api.Consents
	if page.Consents, err = h.home.PendingConsents(ctx, c.R.URL.Query().Get("after")); err != nil {
		return err
	}

	if n := len(page.Consents); n == ConsentPageSize {
		page.Next = page.Consents[n-1].ID
	}

	return c.WritePrivateJSON(page)
}

func (h *handler) handleDecideConsent(c *route.Call) error {
	var decision api.ConsentDecision
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &decision); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.home.DecideConsent(ctx, c.R.PathValue("id"), decision); err != nil {
		return err
	}

	c.Log.Info("stored a holder's decision", "token", c.Principal.Name)
	return c.WritePrivateJSON(decision)
}
