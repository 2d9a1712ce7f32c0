package issuing

import (
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// addObstacles adds to a profile whatever prevents the authority's licences from passing
// verification.
func (h *Handler) addObstacles(tx *consensus.ReadTx, profile *api.AuthorityProfile) {
	view := tx.View
	now := h.Now()
	if view.Standing(h.Province, now) != registry.StandingFresh {
		profile.Obstacle = api.ObstacleProvince
		return
	}

	trustList := view.Provinces[h.Province].List
	anchorsByStatus := map[list.Status][]*list.AcceptedAnchor{}
	for a := range trustList.Select(list.ByAuthority(profile.Authority)).Anchors() {
		if a.Authority == profile.Authority {
			anchorsByStatus[a.Status] = append(anchorsByStatus[a.Status], a)
		}
	}

	switch {
	case len(anchorsByStatus) == 0:
		profile.Obstacle = api.ObstacleNotListed
	case profile.Overdue:
		profile.Obstacle = api.ObstacleOverdue
	case len(anchorsByStatus[list.Suspended]) > 0 || len(anchorsByStatus[list.Granted]) == 0:
		profile.Obstacle = api.ObstacleAnchor
	case !hasUsableCertificates(tx, anchorsByStatus[list.Granted], now):
		profile.Obstacle = api.ObstacleCertificate
	}
}

// hasUsableCertificates reports whether the earliest licences under each anchor pass, and new ones
// under at least one. A certificate that its CA has superseded does not invalidate the earlier
// licences, so it is not an obstacle once its successor is listed.
func hasUsableCertificates(tx *consensus.ReadTx, grantedAnchors []*list.AcceptedAnchor, now trust.Time) bool {
	input := verdict.Input{Now: now}
	canIssue := false
	for _, a := range grantedAnchors {
		if !verdict.CouldIssue(tx.View, tx, a, a.Since, input) {
			return false
		}

		canIssue = canIssue || verdict.CouldIssue(tx.View, tx, a, max(now, a.Since), input)
	}

	return canIssue
}
