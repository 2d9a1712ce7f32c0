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

// leaderWait is how long the leader waits for a confirmation before the caller checks again which
// node leads.
const leaderWait = 2 * time.Second

// A Federation receives the confirmations of other provinces, on the leader only.
type Federation interface {
	// AwaitPublished returns nil once another province has confirmed a head that pins size leaves.
	AwaitPublished(ctx context.Context, size uint64) error
	// Confirmations returns the provinces that have confirmed a prefix of the own log, each with a
	// time by which it had.
	Confirmations(epoch, size uint64) map[trust.Province]time.Time
}

// FeatureConfig names the other features that issuing uses. A mirror has none of them.
type FeatureConfig struct {
	Federation Federation
	Records    verify.Records // nil if records are off
	Verifier   *verify.Handler
}

// Feature serves the routes of issuing authorities. At a mirror only the lookups work.
func Feature(cfg FeatureConfig) feature.Feature {
	c := Config{Records: cfg.Records, Verifier: cfg.Verifier}
	p := &publication{federation: cfg.Federation}
	return feature.Feature{
		Open: func(h *feature.Host) error {
			p.host = h
			if h.Registry != nil {
				c.StatusLog = h.Registry
				c.Proposals = h.Registry
				c.Heartbeats = h.Registry
				c.Publication = p
				c.Confirmations = p
			}

			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return New(s, c).Routes() },
		Calls: []feature.Call{
			feature.Serve(callPublished, p.servePublished),
			feature.Serve(callConfirmations, p.serveConfirmations),
		},
	}
}

// publication tells every node what the federation of the leader knows.
type publication struct {
	host       *feature.Host
	federation Federation
}

// AwaitPublished implements Publication. Only the leader pushes heads and receives confirmations,
// so a follower asks it.
func (p *publication) AwaitPublished(ctx context.Context, receipt consensus.Receipt) error {
	var lastErr error
	for ctx.Err() == nil {
		published, err := p.askPublished(ctx, receipt)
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

func (p *publication) askPublished(ctx context.Context, receipt consensus.Receipt) (bool, error) {
	tx := p.host.Registry.ReadTx()
	held := tx.View.Provinces[tx.View.LocalProvince]
	tx.Close()
	if held == nil || held.Log.Size <= receipt.LeafIndex {
		return false, consensus.ErrBusy // this node has not applied the leaf yet
	}

	size := receipt.LeafIndex + 1
	leader, _, self := p.host.Registry.Leader()
	switch {
	case self:
		return p.servePublished(ctx, size)
	case leader == "":
		return false, consensus.ErrNoLeader
	}

	return feature.Ask[bool](ctx, p.host.Members, leader, callPublished, size)
}

// servePublished reports whether another province has confirmed a head that pins size leaves of the
// own log.
func (p *publication) servePublished(ctx context.Context, size uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return p.federation.AwaitPublished(ctx, size) == nil, nil
}

// Confirmed implements Confirmations. Only the leader receives confirmations, so a follower asks it.
func (p *publication) Confirmed(ctx context.Context, q LogPrefix) (map[trust.Province]int64, error) {
	leader, _, self := p.host.Registry.Leader()
	switch {
	case self:
		return p.serveConfirmations(ctx, q)
	case leader == "":
		return nil, consensus.ErrNoLeader
	}

	confirmed, err := feature.Ask[map[trust.Province]int64](ctx, p.host.Members, leader, callConfirmations, q)
	if err != nil {
		return nil, fmt.Errorf("%w: asking %s for confirmations: %v", consensus.ErrNoLeader, leader, err)
	}

	return confirmed, nil
}

func (p *publication) serveConfirmations(_ context.Context, q LogPrefix) (map[trust.Province]int64, error) {
	confirmed := map[trust.Province]int64{}
	for code, at := range p.federation.Confirmations(q.Epoch, q.Size) {
		confirmed[code] = at.UnixMilli()
	}

	return confirmed, nil
}
