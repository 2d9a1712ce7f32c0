package issuing

import (
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// addOutlook adds to a profile what keeps the authority's licences from passing, now or soon.
func (h *Handler) addOutlook(tx *consensus.ReadTx, out *api.AuthorityProfile) {
	v := tx.View
	now := h.Now()
	if v.Standing(h.Province, now) != registry.StandingFresh {
		out.Obstacle = api.ObstacleProvince
		return
	}

	listed := v.Provinces[h.Province].List
	anchors := map[list.Status][]*list.AcceptedAnchor{}
	for a := range listed.Select(list.ByAuthority(out.Authority)).Anchors() {
		if a.Authority == out.Authority {
			anchors[a.Status] = append(anchors[a.Status], a)
		}
	}

	switch {
	case len(anchors) == 0:
		out.Obstacle = api.ObstacleNotListed
	case out.Overdue:
		out.Obstacle = api.ObstacleOverdue
	case len(anchors[list.Suspended]) > 0 || len(anchors[list.Granted]) == 0:
		out.Obstacle = api.ObstacleAnchor
	case !certificatesPass(tx, anchors[list.Granted], now):
		out.Obstacle = api.ObstacleCertificate
	}

	if deadline := expiry.AuthorityDeadline(listed, out.Authority); deadline != nil && deadline.IsDue(now) {
		out.CertificateEnds = deadline.ExpiresAt
	}
}

// certificatesPass reports whether the earliest licences under each anchor pass, and new ones under
// at least one. A certificate that its CA has superseded spares the earlier licences, so it is no
// obstacle once its successor is listed.
func certificatesPass(tx *consensus.ReadTx, granted []*list.AcceptedAnchor, now trust.Time) bool {
	in := verdict.Input{Now: now}
	canIssue := false
	for _, a := range granted {
		if !verdict.CouldIssue(tx.View, tx, a, a.Since, in) {
			return false
		}

		canIssue = canIssue || verdict.CouldIssue(tx.View, tx, a, max(now, a.Since), in)
	}

	return canIssue
}
