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
// its remedy, so that the doctor and the operator's page give the same one. %s stands for provinces.
//
// A peer may lie. So a warning that rests on its claim quotes none of its text, and leads only to
// the coordinator. The advice to replace data rests on the signed national list alone.
const (
	RefusedWarning       = "this province's heads are refused by %s, so its revocations do not arrive there. The leader's log has the reason that is claimed. Do not delete or restore anything yet. Ask the coordinator to check the claim, and to start a new epoch if this province has contradicted itself (docs/operate/backup.md)"
	AheadWarning         = "heads of this province that this cluster lacks are reported by %s, so revoked credentials may be valid here. Do not publish, delete or restore anything yet. Ask the coordinator to check the claim, and to start a new epoch if it is true (docs/operate/backup.md)"
	ContradictionWarning = "this province has signed heads that contradict each other. Ask the coordinator to start a new epoch, then run `hutong doctor` again (docs/operate/backup.md)"
	DivergedWarning      = "this cluster's status log has forked from the one that the national list names, and another epoch does not help. Stop all nodes and run `hutong backup restore --force FILE` on each, with a backup from before the fork. Without one, move their data directories aside. Start them and run `hutong doctor` again (docs/operate/backup.md)"
	EpochWarning         = "this province has no trust list in its new epoch, so it signs no heads. Run `hutong province join` and `hutong province publish`"
)

const (
	// callClaims asks the leader for its peerClaims. A follower does so every claimsInterval.
	callClaims     = "peer-claims"
	claimsInterval = 5 * time.Second
)

// peerClaims is the result of Peers.Standing.
type peerClaims struct {
	Refusing []trust.Province
	Ahead    []trust.Province
}

// historyWarnings returns those of the warnings above that apply now.
func (h *Handler) historyWarnings(v *registry.View) (all []string) {
	own := v.Provinces[v.LocalProvince]
	if h.cfg.Mirror != nil || own == nil || own.Entry == nil || own.Entry.Status != national.Admitted {
		return nil
	}

	switch {
	case own.HasDiverged:
		return []string{DivergedWarning}
	case v.Recovery != nil && v.Recovery.NeedsNewEpoch:
		return []string{ContradictionWarning}
	case v.Recovery != nil:
		return nil // peers are expected to be ahead, and the node is not ready
	}

	claims := h.claims()
	if len(claims.Refusing) > 0 {
		all = append(all, fmt.Sprintf(RefusedWarning, joinCodes(claims.Refusing)))
	}

	lacksList := own.List == nil || own.List.Epoch != own.Entry.Epoch
	if len(claims.Ahead) > 0 {
		all = append(all, fmt.Sprintf(AheadWarning, joinCodes(claims.Ahead)))
	} else if lacksList && own.Entry.Epoch > 1 {
		all = append(all, EpochWarning)
	}

	return all
}

func joinCodes(codes []trust.Province) string {
	texts := make([]string, len(codes))
	for i, code := range codes {
		texts[i] = string(code)
	}

	return strings.Join(texts, ", ")
}

// claims returns what the leader has heard. At a follower that is the leader's last response.
func (h *Handler) claims() (c peerClaims) {
	if _, _, leading := h.Source.Leader(); leading && h.cfg.Peers != nil {
		c.Refusing, c.Ahead = h.cfg.Peers.DisagreeingProvinces()
	} else if last := h.leaderClaims.Load(); last != nil {
		c = *last
	}

	return c
}

func (h *Handler) serveClaims(context.Context, bool) (peerClaims, error) {
	if !h.running.Load() {
		return peerClaims{}, nil // it has met no peer yet
	}

	return h.claims(), nil
}

// followClaims keeps leaderClaims current until ctx ends.
func (h *Handler) followClaims(ctx context.Context, members feature.Members) error {
	return feature.Poll(ctx, claimsInterval, func(ctx context.Context) bool {
		leader, _, leading := h.Source.Leader()
		if leading {
			h.leaderClaims.Store(new(h.claims())) // for the time after it has stepped down
		} else if leader != "" {
			claims, err := feature.Ask[peerClaims](ctx, members, leader, callClaims, true)
			if err == nil { // otherwise the next round tries again
				h.leaderClaims.Store(&claims)
			}
		}

		return true
	})
}

func (h *Handler) standingGauge() prometheus.Collector {
	opts := prometheus.GaugeOpts{
		Name: "hutong_standing_problems",
		Help: "Reasons why other provinces do not accept this province's data.",
	}

	return prometheus.NewGaugeFunc(opts, func() float64 { return float64(len(h.standingWarnings(h.Source.View()))) })
}
