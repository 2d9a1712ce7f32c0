package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/coordinator/overview"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A federationAdapter gives the features access to the federation, which opens after several of
// them. It implements the interfaces that the features declare.
type federationAdapter struct {
	*federation.Node // nil until the federation has opened
	nodeRef          federationRef
}

// federationFeature returns the feature that starts and runs the federation. It has no Close,
// because Node.Close closes the federation before the features that the federation calls. records
// may be nil.
func (n *Node) federationFeature(
	subjectKeys registry.SubjectKeys,
	records federation.UsageRecordStore,
	provinceFormatVersion func() uint64,
) feature.Feature {
	return feature.Feature{
		Step: "starting the federation",
		Open: func(host *feature.Host) (err error) {
			settings := host.Config.Federation
			federationCfg := federation.Config{
				Listen:                settings.Listen,
				LocalProvince:         host.Config.ProvinceCode(),
				PinnedNationalDigest:  host.Config.NationalPinDigest(),
				Registry:              host.PublishedRegistry,
				SubjectKeys:           subjectKeys,
				UsageRecords:          records,
				Identity:              n.peerKey,
				Network:               host.Network,
				AllowedRanges:         settings.AllowedRanges(),
				GatewayMap:            settings.Gateways(),
				ProvinceFormatVersion: provinceFormatVersion,
				ExchangeInterval:      time.Duration(settings.ExchangeInterval),
				Clock:                 host.Clock,
				Logger:                host.Log.With("part", "federation"),
				Registerer:            host.Metrics,
			}
			if n.federationTLCP != nil {
				federationCfg.TLCP = n.federationTLCP
			}

			if n.federation.Node, err = federation.New(federationCfg); err != nil {
				return err
			}

			n.federation.nodeRef.Store(n.federation.Node)
			return nil
		},
		Run: func(ctx context.Context) error { return n.federation.Run(ctx) },
	}
}

// unlistedNodeWarning returns a warning if no other province will talk to this recovering node, for
// example after a restore onto new node IDs. Otherwise it returns "".
func (a *federationAdapter) unlistedNodeWarning(view *registry.View) string {
	if view.Recovery.NoOtherProvince || view.National == nil ||
		admission.DerivePeerSet(view, view.LocalProvince, a.ID()).IsLocalNodeListed {
		return ""
	}

	return "this node is not in any restored list, so other provinces may refuse it and the recovery cannot proceed; " +
		"send request.json to the coordinator, who must publish the new national list in another province"
}

// Provinces returns the state of the exchange with each province.
func (a *federationAdapter) Provinces() []operate.ProvinceSyncState {
	var provinces []operate.ProvinceSyncState
	for _, status := range a.Status() {
		syncState := operate.ProvinceSyncState{
			Province:      status.Province,
			LastError:     status.LastError,
			LastErrorAt:   status.LastErrorAt,
			HeadLag:       status.HeadLag,
			LogLag:        status.LogLag,
			Refusals:      map[string]uint64{},
			LastPush:      status.LastPushOutcome,
			LastPushError: status.LastPushError,
			FormatVersion: status.FormatVersion,
		}
		for reason, count := range status.RefusalCounts {
			syncState.Refusals[string(reason)] = count
		}

		for _, peerStatus := range status.Peers {
			peerState := api.PeerState{
				ID:            peerStatus.ID.String(),
				Connected:     peerStatus.Connected,
				LastError:     peerStatus.LastError,
				Undialable:    peerStatus.Undialable,
				FormatVersion: peerStatus.MaxFormatVersion,
			}
			if !peerStatus.LastSuccessAt.IsZero() {
				peerState.LastOK = trust.TimeOf(peerStatus.LastSuccessAt)
			}

			syncState.Peers = append(syncState.Peers, peerState)
		}

		if status.LastHeadSender != "" {
			syncState.Source = status.LastHeadSender.String()
		}

		if catchUp := status.CatchUp; catchUp != nil {
			syncState.CatchUp = &api.CatchUp{
				Have:            catchUp.StoredLeaves,
				Of:              catchUp.TotalLeaves,
				LeavesPerSecond: uint64(catchUp.LeavesPerSecond),
				Sources:         []string{},
			}
			for _, id := range catchUp.Sources {
				syncState.CatchUp.Sources = append(syncState.CatchUp.Sources, id.String())
			}
		}

		provinces = append(provinces, syncState)
	}

	return provinces
}

// memberReceptions implements overview.Config.Receptions.
func (a *federationAdapter) memberReceptions(view *registry.View) map[trust.Province]overview.Reception {
	receptions := map[trust.Province]overview.Reception{}
	for province, reception := range a.Receptions(view) {
		receptions[province] = overview.Reception(reception)
	}

	return receptions
}

// federationRef gives the registry access to the federation. The registry opens before the
// federation and uses this reference immediately, so the pointer is nil at first.
type federationRef struct {
	atomic.Pointer[federation.Node]
}

// peerClockOffset implements consensus.Config.PeerClockOffset.
func (r *federationRef) peerClockOffset() (offset time.Duration, ok bool) {
	if f := r.Load(); f != nil {
		return f.MedianClockOffset()
	}

	return 0, false
}

// peerProgress implements consensus.Config.PeerProgress.
func (r *federationRef) peerProgress(epoch uint64) (confirmedLeaves uint64, provinceCount int) {
	if f := r.Load(); f != nil {
		return f.ConfirmedLogSize(epoch)
	}

	return 0, 0
}

// QueryHeads implements consensus.Federation.
func (r *federationRef) QueryHeads(ctx context.Context, connectedOnly bool) (reports []consensus.HeadReport) {
	if f := r.Load(); f != nil {
		for _, report := range f.QueryHeads(ctx, connectedOnly) {
			reports = append(reports, consensus.HeadReport(report))
		}
	}

	return reports
}
