package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/client"
)

const (
	calmFor    = 5 * time.Second // without a change
	calmFrom   = 100_000         // events; fewer stay in memory
	calmWithin = 3 * time.Minute
)

// calm waits until the compactions of all nodes have come to rest after the bulk, as they are at a node that takes single
// events: what they still owe has not changed for a while. It returns how long that took.
func (m *registryRun) calm(ctx context.Context) (time.Duration, error) {
	if m.options.Events < calmFrom {
		return 0, nil
	}
	begun := time.Now()
	changed := begun
	last := make([][2]float64, len(m.province.Clients)) // nothing is below 0
	for i := range last {
		last[i] = [2]float64{-1, -1}
	}
	every := time.NewTicker(200 * time.Millisecond)
	defer every.Stop()
	for time.Since(changed) < calmFor {
		if time.Since(begun) > calmWithin {
			return 0, fmt.Errorf("waiting for the nodes' compactions to come to rest: they have not after %v", calmWithin)
		}
		select {
		case <-every.C:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		for i, c := range m.province.Clients {
			now, err := owed(ctx, c)
			if err != nil {
				return 0, err
			}
			if now != last[i] {
				last[i], changed = now, time.Now()
			}
		}
	}
	return changed.Sub(begun), nil
}

// owed returns the bytes that compactions of a node still have to rewrite, and the files that wait for the first.
func owed(ctx context.Context, c *client.Client) (both [2]float64, err error) {
	text, err := c.Raw(ctx, "/metrics")
	if err != nil {
		return both, err
	}
	for i, name := range []string{"hutong_state_compaction_debt_bytes", "hutong_state_l0_files"} {
		if both[i], err = metric(string(text), name); err != nil {
			return both, err
		}
	}
	return both, nil
}
