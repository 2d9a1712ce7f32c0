//go:build integration

package scenarios_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A province permanently loses two of three nodes under load, and the third continues alone. All
// acknowledged batches survive, published ones at their positions. No two observed heads conflict,
// and the lost nodes cannot rejoin.
func TestRecoveringACluster(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		watching, stop := context.WithCancel(ctx)
		defer stop()

		l := startLoss(ctx, t, watching)
		f := l.f
		l.push(ctx)
		load, stopLoad := context.WithCancel(ctx)
		var group sync.WaitGroup
		group.Go(func() { l.load(load) })
		l.until(ctx, "load that others hold", func() bool { return l.heldByOthers(ctx) >= 20 })

		last := f.Clusters[0].Nodes[0]
		lost := f.Clusters[0].Nodes[1:]
		var stopping sync.WaitGroup
		for _, n := range lost {
			stopping.Go(func() { _ = n.Stop() })
		}

		stopping.Wait()
		stopLoad()
		group.Wait()
		if err := last.Stop(); err != nil {
			t.Fatal(err)
		}

		l.survived = l.heldByOthers(ctx)
		cfg, err := config.Load(last.ConfigFile)
		if err != nil {
			t.Fatal(err)
		}

		log := slog.New(slog.DiscardHandler)
		found, err := node.Inspect(cfg, log)
		if err != nil {
			t.Fatal(err)
		}

		_, err = node.Recover(ctx, cfg, repair.RecoverOptions{LostIDs: []string{"node-2", "node-3"}}, log)
		if err != nil {
			t.Fatalf("Recover(a log of %d entries) = %v", found.LastIndex, err)
		}

		if err := last.Start(); err != nil {
			t.Fatal(err)
		}

		state, err := last.Client.Node(ctx)
		if err != nil || !strings.Contains(state.Recovering, "node-2") {
			t.Errorf("after the recovery unsettled = %q, %v, want the lost nodes named", state.Recovering, err)
		}

		l.until(ctx, "the cluster is settled", func() bool {
			state, err := last.Client.Node(ctx)
			return err == nil && state.Leader != "" && state.Recovering == ""
		})

		l.checkPublished(ctx)
		for _, b := range l.taken {
			if _, err := l.insist(ctx, b.signed); err != nil {
				t.Errorf("the batch that was acknowledged at position %d is gone: %v", b.position, err)
			}
		}

		l.push(ctx)
		if got := l.heldByOthers(ctx); got <= l.survived {
			t.Errorf("leaves that another province holds after the next batch = %d, want more than %d", got, l.survived)
		}

		if err := lost[0].Start(); err != nil {
			t.Fatal(err)
		}

		// The remaining node is not a majority of the old members, so the lost node stays isolated
		// and reports why.
		l.until(ctx, "the lost node knows that it was removed", func() bool {
			state, err := lost[0].Client.Node(ctx)
			return err == nil && strings.Contains(state.Excluded, "was removed")
		})

		if ready, why, err := lost[0].Client.Ready(ctx); ready || err != nil {
			t.Errorf("Ready() of the lost node = %v, %q, %v, want not ready", ready, why, err)
		}

		if err := lost[0].Stop(); err != nil {
			t.Errorf("the lost node ended with %v, want no error", err)
		}

		stop()
		l.checkHeads()
	})
}
