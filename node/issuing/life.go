package issuing

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Lives records signs of life. Success means that the sign is durable in the cluster.
type Lives interface {
	RecordLife(ctx context.Context, s statuslog.SignOfLife) error
	RecordSignedLife(ctx context.Context, envelope []byte) error
}

func (h *Handler) signOfLife(c *route.Call) error {
	before := h.profileOf(h.Source.View(), c.Principal.Authority)
	if err := h.recordLife(c); err != nil {
		return err
	}
	after := h.profileOf(h.Source.View(), c.Principal.Authority)
	if before.Silent == after.Silent {
		c.Trail.Routine()
	}
	return c.WritePrivateJSON(after)
}

func (h *Handler) recordLife(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodies, statuslog.MaxLifeBytes)
	if err != nil {
		return err
	}
	ctx, cancel := c.Proposing()
	defer cancel()
	switch c.MediaType() {
	case api.EnvelopeType:
		s, err := statuslog.ReadLife(body)
		if err != nil {
			return err
		}
		if s.Authority != c.Principal.Authority {
			return route.ErrOtherAuthority
		}
		return h.cfg.Lives.RecordSignedLife(ctx, body)
	case route.JSONType:
		var s api.SignOfLife
		if err := strictjson.Unmarshal(body, &s); err != nil {
			return route.Malformed("", err)
		}
		if s.Authority != c.Principal.Authority {
			return route.ErrOtherAuthority
		}
		return h.cfg.Lives.RecordLife(ctx, s)
	}
	return errMediaType
}
