package issuing

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// resultOf returns the state of the licence or file of e, which the cluster has appended at a Raft
// index. named is e as a request named it, or zero. It returns nil for any other kind of event.
//
// A failure is only logged: the event is durable, and the client must learn that.
func (h *Handler) resultOf(c *route.Call, index uint64, e statuslog.Event, named api.Event) *api.AuthorityStatus {
	if e.Kind != statuslog.KindCredential && !e.Kind.HasFileSubject() {
		return nil
	}

	found, err := h.statusAfter(c.R.Context(), index, c.Principal.Authority, e, named)
	if err != nil {
		c.Log.Warn("the response to a change lacks the resulting state", "error", err)
		return nil
	}

	return found.DecidingStatus(c.Principal.Authority)
}

func (h *Handler) statusAfter(
	ctx context.Context,
	index uint64,
	authority string,
	e statuslog.Event,
	named api.Event,
) (out api.CredentialStatus, _ error) {
	// The writer's clock may be slightly ahead.
	log, err := h.Source.OwnLogAt(ctx, "", index, max(h.Now(), e.Effective))
	if err != nil {
		return out, err
	}
	defer log.Close()

	subjects := []trust.Subject{e.Subject}
	switch {
	case named.File != trust.Digest{}:
		subjects, err = h.Keys.FileSubjects(log.View, h.Province, named.File)
	case named.Identifier != "" && e.Kind == statuslog.KindCredential:
		subjects, err = h.Keys.Subjects(log.View, h.Province, named.Identifier)
	}

	if err != nil {
		return out, err
	}

	out.Statuses, out.Affirmations, err = statusesAndAffirmations(&log.Log, authority, e.Kind, subjects)
	return out, err
}
