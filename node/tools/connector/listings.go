package connector

import (
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// sendListings gives turns to the authorities that have a backlog, until about the turn's deadline. Those that have
// waited longest go first. It returns early if they have no more to send.
func (c *Connector) sendListings(ctx context.Context, turn *authority.Turn, wait waitFunc) {
	duration := time.Until(turn.Deadline)
	startCtx, cancel := context.WithDeadline(ctx, turn.Deadline)
	defer cancel()

	jobs := c.pools.NewGroup()
	for _, a := range c.authoritiesWithListings() {
		hasStarted := jobs.StartBefore(startCtx, workers.Listings, func(*workers.Job) { a.TakeTurn(ctx, turn) })
		if !hasStarted {
			break
		}
	}

	// The last batch usually ends a little late. If it hangs, the other authorities' polls go ahead.
	gracePeriod := duration / 2
	wait(c.whenDone(jobs), time.Until(turn.Deadline)+gracePeriod)
}

func (c *Connector) hasListingsToSend() bool {
	return c.table.members().any(func(s *authority.Status) bool { return s.HasListingsToSend })
}

// authoritiesWithListings returns the authorities that want a turn, in the order of their last turns.
func (c *Connector) authoritiesWithListings() []*authority.Authority {
	lastTurns := map[*authority.Authority]time.Time{}
	var authorities []*authority.Authority
	for _, a := range c.table.members().authorities {
		if status := a.Status(); status.HasListingsToSend {
			lastTurns[a] = status.LastListingTurn
			authorities = append(authorities, a)
		}
	}

	slices.SortStableFunc(authorities, func(a, b *authority.Authority) int {
		return lastTurns[a].Compare(lastTurns[b])
	})

	return authorities
}
