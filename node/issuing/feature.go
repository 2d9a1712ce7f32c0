package issuing

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust"
)

// The calls between the nodes.
const (
	callConfirmations = "confirmations"
	callPublished     = "published"
)

// leaderWaitTimeout is how long the leader waits for a confirmation before the caller checks again
// which node leads.
const leaderWaitTimeout = 2 * time.Second

// A Federation receives the confirmations of other provinces, on the leader only.
type Federation interface {
	// AwaitPublished returns nil once another province has confirmed a head that pins size leaves.
	AwaitPublished(ctx context.Context, size uint64) error
	// Confirmations returns the provinces that have confirmed a prefix of the local log, each with
	// a time by which it had done so.
	Confirmations(epoch, size uint64) map[trust.Province]time.Time
}

// FeatureConfig names the other features that issuing uses. A mirror has none of them.
type FeatureConfig struct {
	Federation    Federation
	UsageRecorder verify.UsageRecorder // nil if records are off
	Verifier      *verify.Handler
}

// Feature serves the routes of issuing authorities. At a mirror only the lookups work.
func Feature(cfg FeatureConfig) feature.Feature {
	handlerCfg := Config{UsageRecorder: cfg.UsageRecorder, Verifier: cfg.Verifier}
	relay := &confirmationRelay{federation: cfg.Federation}
	return feature.Feature{
		Open: func(h *feature.Host) error {
			relay.host = h
			if h.Registry != nil {
				handlerCfg.StatusLog = h.Registry
				handlerCfg.Proposals = h.Registry
				handlerCfg.Heartbeats = h.Registry
				handlerCfg.PublicationWaiter = relay
				handlerCfg.Confirmations = relay
			}

			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return New(s, handlerCfg).Routes() },
		Calls: []feature.CallHandler{
			feature.NewCallHandler(callPublished, relay.handlePublishedCall),
			feature.NewCallHandler(callConfirmations, relay.handleConfirmationsCall),
		},
	}
}

// A confirmationRelay gives every node access to the confirmations that the leader's federation has
// received.
type confirmationRelay struct {
	host       *feature.Host
	federation Federation
}

// AwaitPublished implements PublicationWaiter. Only the leader pushes heads and receives
// confirmations, so a follower asks it.
func (r *confirmationRelay) AwaitPublished(ctx context.Context, receipt consensus.Receipt) error {
	var lastErr error
	for ctx.Err() == nil {
		published, err := r.isPublished(ctx, receipt)
		if published {
			return nil
		}

		if err != nil {
			lastErr = err
		}

		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond): // an election may be in progress
		}
	}

	if lastErr == nil {
		lastErr = ctx.Err()
	}

	return fmt.Errorf("waiting until another province holds leaf %d: %w", receipt.Position, lastErr)
}

func (r *confirmationRelay) isPublished(ctx context.Context, receipt consensus.Receipt) (bool, error) {
	tx := r.host.Registry.ReadTx()
	localProvince := tx.View.Provinces[tx.View.LocalProvince]
	_ = tx.Close()
	if localProvince == nil || localProvince.Log.Size <= receipt.LeafIndex {
		return false, consensus.ErrBusy // this node has not applied the leaf yet
	}

	logSize := receipt.LeafIndex + 1
	leader, _, isLeader := r.host.Registry.Leader()
	switch {
	case isLeader:
		return r.handlePublishedCall(ctx, logSize)
	case leader == "":
		return false, consensus.ErrNoLeader
	}

	return feature.CallMember[bool](ctx, r.host.Members, leader, callPublished, logSize)
}

// handlePublishedCall reports whether another province has confirmed a head that pins size leaves
// of the local log.
func (r *confirmationRelay) handlePublishedCall(ctx context.Context, size uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
	defer cancel()
	return r.federation.AwaitPublished(ctx, size) == nil, nil
}

// ConfirmationTimes implements ConfirmationSource. Only the leader receives confirmations, so a
// follower asks it.
func (r *confirmationRelay) ConfirmationTimes(ctx context.Context, prefix LogPrefix) (map[trust.Province]int64, error) {
	leader, _, isLeader := r.host.Registry.Leader()
	switch {
	case isLeader:
		return r.handleConfirmationsCall(ctx, prefix)
	case leader == "":
		return nil, consensus.ErrNoLeader
	}

	confirmationTimes, err := feature.CallMember[map[trust.Province]int64](
		ctx,
		r.host.Members,
		leader,
		callConfirmations,
		prefix,
	)
	if err != nil {
		return nil, fmt.Errorf("%w: asking %s for confirmations: %v", consensus.ErrNoLeader, leader, err)
	}

	return confirmationTimes, nil
}

func (r *confirmationRelay) handleConfirmationsCall(
	_ context.Context,
	prefix LogPrefix,
) (map[trust.Province]int64, error) {
	confirmationTimes := map[trust.Province]int64{}
	for province, confirmedAt := range r.federation.Confirmations(prefix.Epoch, prefix.Size) {
		confirmationTimes[province] = confirmedAt.UnixMilli()
	}

	return confirmationTimes, nil
}
