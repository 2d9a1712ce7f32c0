package issuing

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// resultingStatus returns the state of the licence or file that event is about, after the cluster
// has appended the event at raftIndex. requestEvent is the event as the request gave it, or zero.
// It returns nil for any other kind of event.
//
// A failure is only logged: the event is durable, and the client must be told so.
func (h *Handler) resultingStatus(
	c *route.Call,
	raftIndex uint64,
	event statuslog.Event,
	requestEvent api.Event,
) *api.AuthorityStatus {
	if event.Kind != statuslog.KindCredential && !event.Kind.HasFileSubject() {
		return nil
	}

	status, err := h.readStatusAtIndex(c.R.Context(), raftIndex, c.Principal.Authority, event, requestEvent)
	if err != nil {
		c.Log.Warn("cannot include the resulting state in the response to a change", "error", err)
		return nil
	}

	return status.DecidingStatus(c.Principal.Authority)
}

func (h *Handler) readStatusAtIndex(
	ctx context.Context,
	raftIndex uint64,
	authority string,
	event statuslog.Event,
	requestEvent api.Event,
) (out api.CredentialStatus, _ error) {
	// The writer's clock may be slightly ahead.
	localLog, err := h.Registry.OpenLocalLog(ctx, "", raftIndex, max(h.Now(), event.Effective))
	if err != nil {
		return out, err
	}
	defer localLog.Close()

	subjects := []trust.Subject{event.Subject}
	switch {
	case requestEvent.File != trust.Digest{}:
		subjects, err = h.SubjectKeys.FileSubjects(localLog.View, h.Province, requestEvent.File)
	case requestEvent.Identifier != "" && event.Kind == statuslog.KindCredential:
		subjects, err = h.SubjectKeys.IdentifierSubjects(localLog.View, h.Province, requestEvent.Identifier)
	}

	if err != nil {
		return out, err
	}

	out.Statuses, out.Affirmations, err = statusesAndAffirmations(&localLog.Log, authority, event.Kind, subjects)
	return out, err
}
