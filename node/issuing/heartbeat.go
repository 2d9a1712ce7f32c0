package issuing

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Heartbeats records issuer heartbeats. Success means that the heartbeat is durable in the cluster.
type Heartbeats interface {
	RecordHeartbeat(ctx context.Context, s statuslog.Heartbeat) error
	RecordSignedHeartbeat(ctx context.Context, envelope []byte) error
}

func (h *Handler) heartbeat(c *route.Call) error {
	before := h.profileOf(h.Source.View(), c.Principal.Authority)
	if err := h.recordHeartbeat(c); err != nil {
		return err
	}

	after := h.profileOf(h.Source.View(), c.Principal.Authority)
	if before.Overdue == after.Overdue && len(before.Sources) == len(after.Sources) {
		c.Audit.Routine()
	}

	return c.WritePrivateJSON(after)
}

func (h *Handler) recordHeartbeat(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodies, statuslog.MaxHeartbeatBytes)
	if err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	switch c.MediaType() {
	case api.EnvelopeMediaType:
		s, err := statuslog.ReadHeartbeat(body)
		if err != nil {
			return err
		}

		if s.Authority != c.Principal.Authority {
			return route.ErrOtherAuthority
		}

		noteSource(c, &s.Heartbeat)
		return h.cfg.Heartbeats.RecordSignedHeartbeat(ctx, body)
	case route.JSONType:
		var s api.IssuerHeartbeat
		if err := strictjson.UnmarshalRequest(body, &s); err != nil {
			return route.Malformed("", err)
		}

		if s.Authority != c.Principal.Authority {
			return route.ErrOtherAuthority
		}

		if err := s.Check(); err != nil {
			return err
		}

		noteSource(c, &s)
		return h.cfg.Heartbeats.RecordHeartbeat(ctx, s)
	}

	return errMediaType
}

// noteSource lets the audit log show who has announced or retired which source.
func noteSource(c *route.Call, s *statuslog.Heartbeat) {
	if s.Action != "" {
		c.Audit.Note(string(s.Action), s.Source)
	}
}
