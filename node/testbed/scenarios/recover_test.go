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
		watchCtx, stopWatching := context.WithCancel(ctx)
		defer stopWatching()

		l := startLossScenario(ctx, t, watchCtx)
		f := l.f
		l.publishBatch(ctx)
		loadCtx, stopLoad := context.WithCancel(ctx)
		var group sync.WaitGroup
		group.Go(func() { l.pushContinuously(loadCtx) })
		l.waitFor(ctx, "load that others hold", func() bool { return l.logSizeElsewhere(ctx) >= 20 })

		survivor := f.Clusters[0].Nodes[0]
		lost := f.Clusters[0].Nodes[1:]
		var stopping sync.WaitGroup
		for _, n := range lost {
			stopping.Go(func() { _ = n.Stop() })
		}

		stopping.Wait()
		stopLoad()
		group.Wait()
		if err := survivor.Stop(); err != nil {
			t.Fatal(err)
		}

		l.survivingLeafCount = l.logSizeElsewhere(ctx)
		cfg, err := config.Load(survivor.ConfigFile)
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

		if err := survivor.Start(); err != nil {
			t.Fatal(err)
		}

		state, err := survivor.Client.Node(ctx)
		if err != nil || !strings.Contains(state.Recovering, "node-2") {
			t.Errorf("after the recovery unsettled = %q, %v, want the lost nodes named", state.Recovering, err)
		}

		l.waitFor(ctx, "the cluster is settled", func() bool {
			state, err := survivor.Client.Node(ctx)
			return err == nil && state.Leader != "" && state.Recovering == ""
		})

		l.assertPublishedBatchesSurvive(ctx)
		for _, b := range l.acknowledged {
			if _, err := l.pushWithRetry(ctx, b.signed); err != nil {
				t.Errorf("the batch that was acknowledged at position %d is gone: %v", b.position, err)
			}
		}

		l.publishBatch(ctx)
		if got := l.logSizeElsewhere(ctx); got <= l.survivingLeafCount {
			t.Errorf("leaves that another province holds after the next batch = %d, want more than %d", got, l.survivingLeafCount)
		}

		if err := lost[0].Start(); err != nil {
			t.Fatal(err)
		}

		// The remaining node is not a majority of the old members, so the lost node stays isolated
		// and reports why.
		l.waitFor(ctx, "the lost node knows that it was removed", func() bool {
			state, err := lost[0].Client.Node(ctx)
			return err == nil && strings.Contains(state.Excluded, "was removed")
		})

		if ready, why, err := lost[0].Client.Ready(ctx); ready || err != nil {
			t.Errorf("Ready() of the lost node = %v, %q, %v, want not ready", ready, why, err)
		}

		if err := lost[0].Stop(); err != nil {
			t.Errorf("the lost node ended with %v, want no error", err)
		}

		stopWatching()
		l.assertNoConflictingHeads()
	})
}
