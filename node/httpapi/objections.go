package httpapi

import (
	"cmp"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/services/objections"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
)

var filersOnly = requireToken(func(p access.Principal) bool { return p.Asker() != "" || p.Holders() },
	forbidden("This requires the access token of an authority, an asker or the holder platform"))

// An objectionHandler serves the routes of objections.
type objectionHandler struct {
	service *objections.Service
	bodies  *bodyQuota
}

func objectionCaller(c *call) objections.Caller {
	return objections.Caller{Filer: cmp.Or(c.principal.Asker(), objections.Holders), Issuer: c.principal.Authority}
}

func (h *objectionHandler) file(c *call) error {
	var claim api.Complaint
	key, err := idempotencyKey(c.r)
	if err := cmp.Or(err, c.readJSON(h.bodies, ask.MaxBody, &claim)); err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	o, err := h.service.File(ctx, objectionCaller(c), key, claim)
	if err != nil {
		return err
	}
	return c.writePrivateJSON(o)
}

func (h *objectionHandler) list(c *call) (err error) {
	var before trust.Digest
	if text := c.r.URL.Query().Get("before"); text != "" {
		if before, err = trust.ParseDigest(text); err != nil {
			return malformed("before", err)
		}
	}
	ctx, cancel := c.proposing()
	defer cancel()
	page, err := h.service.List(ctx, objectionCaller(c), before)
	if err != nil {
		return err
	}
	return c.writePrivateJSON(page)
}

func (h *objectionHandler) show(c *call) error {
	id, err := trust.ParseDigest(c.r.PathValue("id"))
	if err != nil {
		return malformed("id", err)
	}
	ctx, cancel := c.proposing()
	defer cancel()
	o, err := h.service.Find(ctx, objectionCaller(c), id)
	if err != nil {
		return err
	}
	return c.writePrivateJSON(o)
}

func (h *objectionHandler) decide(c *call) error {
	var d api.Decision
	id, err := trust.ParseDigest(c.r.PathValue("id"))
	if err := cmp.Or(malformed("id", err), c.readJSON(h.bodies, ask.MaxBody, &d)); err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	o, err := h.service.Decide(ctx, objectionCaller(c), id, d)
	if err != nil {
		return err
	}
	c.log.Info("stored a step of an objection", "objection", id, "state", d.State, "officer", c.principal.Name)
	return c.writePrivateJSON(o)
}
