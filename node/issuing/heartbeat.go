package issuing

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// HeartbeatRecorder records issuer heartbeats. Success means that the heartbeat is durable in the
// cluster.
type HeartbeatRecorder interface {
	RecordHeartbeat(ctx context.Context, heartbeat statuslog.Heartbeat) error
	RecordSignedHeartbeat(ctx context.Context, envelope []byte) error
}

func (h *Handler) handleHeartbeat(c *route.Call) error {
	stateBefore := h.describeAuthority(h.Registry.View(), c.Principal.Authority)
	if err := h.recordHeartbeat(c); err != nil {
		return err
	}

	stateAfter := h.describeAuthority(h.Registry.View(), c.Principal.Authority)
	if stateBefore.Overdue == stateAfter.Overdue && len(stateBefore.Sources) == len(stateAfter.Sources) {
		c.Audit.SkipOnSuccess()
	}

	return c.WritePrivateJSON(stateAfter)
}

func (h *Handler) recordHeartbeat(c *route.Call) error {
	body, err := c.ReadBody(h.TokenBodyQuota, statuslog.MaxHeartbeatBytes)
	if err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	switch c.MediaType() {
	case api.EnvelopeMediaType:
		signedHeartbeat, err := statuslog.ReadHeartbeat(body)
		if err != nil {
			return err
		}

		if signedHeartbeat.Authority != c.Principal.Authority {
			return route.ErrWrongAuthority
		}

		auditHeartbeatAction(c, &signedHeartbeat.Heartbeat)
		return h.cfg.Heartbeats.RecordSignedHeartbeat(ctx, body)
	case route.JSONMediaType:
		var heartbeat api.IssuerHeartbeat
		if err := strictjson.UnmarshalRequest(body, &heartbeat); err != nil {
			return route.Malformed("", err)
		}

		if heartbeat.Authority != c.Principal.Authority {
			return route.ErrWrongAuthority
		}

		if err := heartbeat.Check(); err != nil {
			return err
		}

		auditHeartbeatAction(c, &heartbeat)
		return h.cfg.Heartbeats.RecordHeartbeat(ctx, heartbeat)
	}

	return errUnsupportedMediaType
}

// auditHeartbeatAction lets the audit log show who has announced or retired which source.
func auditHeartbeatAction(c *route.Call, heartbeat *statuslog.Heartbeat) {
	if heartbeat.Action != "" {
		c.Audit.Note(string(heartbeat.Action), heartbeat.Source)
	}
}
