package operate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The warnings of a cluster whose history differs from what the other provinces hold. Each contains
// its remedy, so that the doctor and the operator's page give the same advice. %s stands for a list
// of provinces.
//
// A peer may lie, so a warning that is based on a peer's claim quotes none of the peer's text and
// only refers the operator to the coordinator. The advice to replace data is based on the signed
// national list alone.
const (
	HeadsRefusedWarning  = "this province's heads are refused by %s, so its revocations do not arrive there. The leader's log shows the claimed reason. Do not delete or restore anything yet. Ask the coordinator to check the claim, and to start a new epoch if this province has contradicted itself (docs/reference/backup.md)"
	PeersAheadWarning    = "this cluster is missing some of its province's heads, according to %s, so revoked credentials may be valid here. Do not publish, delete or restore anything yet. Ask the coordinator to check the claim, and to start a new epoch if it is true (docs/reference/backup.md)"
	ContradictionWarning = "this province has signed heads that contradict each other. Ask the coordinator to start a new epoch, then run `hutong doctor` again (docs/reference/backup.md)"
	DivergedWarning      = "this cluster's status log has forked from the one that the national list names, and a new epoch will not help. Stop all nodes and run `hutong backup restore --force FILE` on each, with a backup from before the fork. Without one, move their data directories aside. Start them and run `hutong doctor` again (docs/reference/backup.md)"
	NoListInEpochWarning = "this province has no trust list in its new epoch, so it cannot sign heads. Run `hutong province join` and `hutong province publish`"
)

const (
	// callPeerClaims asks the leader for its peerClaims. A follower does so every
	// peerClaimsPollInterval.
	callPeerClaims         = "peer-claims"
	peerClaimsPollInterval = 5 * time.Second
)

// peerClaims is the result of PeerReporter.DisagreeingProvinces.
type peerClaims struct {
	Refusing []trust.Province
	Ahead    []trust.Province
}

// divergenceWarnings returns those of the warnings above that apply now.
func (h *Handler) divergenceWarnings(view *registry.View) (warnings []string) {
	localProvince := view.Provinces[view.LocalProvince]
	if h.cfg.Mirror != nil || localProvince == nil || localProvince.Entry == nil ||
		localProvince.Entry.Status != national.Admitted {
		return nil
	}

	switch {
	case localProvince.HasDiverged:
		return []string{DivergedWarning}
	case view.Recovery != nil && view.Recovery.NeedsNewEpoch:
		return []string{ContradictionWarning}
	case view.Recovery != nil:
		return nil // peers are expected to be ahead, and the node is not ready
	}

	claims := h.currentPeerClaims()
	if len(claims.Refusing) > 0 {
		warnings = append(warnings, fmt.Sprintf(HeadsRefusedWarning, joinProvinces(claims.Refusing)))
	}

	isListMissing := localProvince.List == nil || localProvince.List.Epoch != localProvince.Entry.Epoch
	if len(claims.Ahead) > 0 {
		warnings = append(warnings, fmt.Sprintf(PeersAheadWarning, joinProvinces(claims.Ahead)))
	} else if isListMissing && localProvince.Entry.Epoch > 1 {
		warnings = append(warnings, NoListInEpochWarning)
	}

	return warnings
}

func joinProvinces(provinces []trust.Province) string {
	texts := make([]string, len(provinces))
	for i, province := range provinces {
		texts[i] = string(province)
	}

	return strings.Join(texts, ", ")
}

// currentPeerClaims returns the claims that the leader has heard from peers. On a follower, it
// returns the leader's last response.
func (h *Handler) currentPeerClaims() (claims peerClaims) {
	if _, _, isLeader := h.Registry.Leader(); isLeader && h.cfg.Peers != nil {
		claims.Refusing, claims.Ahead = h.cfg.Peers.DisagreeingProvinces()
	} else if cached := h.cachedPeerClaims.Load(); cached != nil {
		claims = *cached
	}

	return claims
}

func (h *Handler) handlePeerClaims(context.Context, bool) (peerClaims, error) {
	if !h.isRunning.Load() {
		return peerClaims{}, nil // this node has not contacted any peer yet
	}

	return h.currentPeerClaims(), nil
}

// pollPeerClaims keeps cachedPeerClaims current until ctx is done.
func (h *Handler) pollPeerClaims(ctx context.Context, members feature.Members) error {
	return feature.Poll(ctx, peerClaimsPollInterval, func(ctx context.Context) bool {
		leaderID, _, isLeader := h.Registry.Leader()
		if isLeader {
			h.cachedPeerClaims.Store(new(h.currentPeerClaims())) // for use after this node steps down
		} else if leaderID != "" {
			claims, err := feature.CallMember[peerClaims](ctx, members, leaderID, callPeerClaims, true)
			if err == nil { // otherwise the next round tries again
				h.cachedPeerClaims.Store(&claims)
			}
		}

		return true
	})
}

func (h *Handler) newStandingGauge() prometheus.Collector {
	opts := prometheus.GaugeOpts{
		Name: "hutong_standing_problems",
		Help: "Reasons why other provinces do not accept this province's data.",
	}

	return prometheus.NewGaugeFunc(opts, func() float64 { return float64(len(h.standingWarnings(h.Registry.View()))) })
}
