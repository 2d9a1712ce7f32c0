package node

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
)

// Confirmed implements issuing.Confirmations. Only the leader receives confirmations, so a follower asks it.
func (c *cluster) Confirmed(ctx context.Context, q issuing.LogPrefix) (map[trust.Province]int64, error) {
	leader, _, self := c.Registry.Leader()
	switch {
	case self:
		return c.serveConfirmations(ctx, q)
	case leader == "":
		return nil, consensus.ErrNoLeader
	}
	confirmed, err := feature.Ask[map[trust.Province]int64](ctx, c.Members, leader, callConfirmations, q)
	if err != nil {
		return nil, fmt.Errorf("%w: asking %s for confirmations: %v", consensus.ErrNoLeader, leader, err)
	}
	return confirmed, nil
}

func (c *cluster) serveConfirmations(_ context.Context, q issuing.LogPrefix) (map[trust.Province]int64, error) {
	confirmed := map[trust.Province]int64{}
	for code, at := range c.federation.Confirmations(q.Session, q.Size) {
		confirmed[code] = at.UnixMilli()
	}
	return confirmed, nil
}
