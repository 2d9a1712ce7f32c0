package issuing

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// addOutlook adds to a profile what keeps the authority's licences from passing, now or soon.
func (h *Handler) addOutlook(v *registry.View, out *api.AuthorityProfile) {
	now := h.Now()
	if v.Standing(h.Province, now) != registry.StandingFresh {
		out.Obstacle = api.ObstacleProvince
		return
	}

	listed := v.Provinces[h.Province].List
	anchors := map[list.Status]int{}
	for a := range listed.Select(list.ByAuthority(out.Authority)).Anchors() {
		if a.Authority == out.Authority {
			anchors[a.Status]++
		}
	}

	switch {
	case len(anchors) == 0:
		out.Obstacle = api.ObstacleNotListed
	case out.Overdue:
		out.Obstacle = api.ObstacleOverdue
	case anchors[list.Suspended] > 0 || anchors[list.Granted] == 0:
		out.Obstacle = api.ObstacleAnchor
	}

	if deadline := expiry.OfAuthority(listed, out.Authority); deadline != nil && deadline.Due(now) {
		out.CertificateEnds = deadline.Until
	}
}
