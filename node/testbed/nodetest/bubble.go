package nodetest

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/metrics"

	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// BubbleStart is the time at which every Bubble starts: 16:00 on a Monday in Beijing.
var BubbleStart = time.Date(2026, 11, 2, 8, 0, 0, 0, time.UTC)

// startMeter starts a goroutine that libp2p never ends, so it must be outside of any bubble.
var startMeter = sync.OnceFunc(func() { metrics.NewBandwidthCounter().LogSentMessage(1) })

// Run runs a test of whole nodes: it calls Ready in a Bubble.
func Run(t *testing.T, plan Plan, test func(t *testing.T, ctx context.Context, f *Federation)) {
	t.Helper()
	Bubble(t, func(t *testing.T, ctx context.Context) { test(t, ctx, Ready(t, ctx, plan)) })
}

// Bubble runs test in fake time, with testing/synctest. Time passes only while all goroutines wait, and
// each second of it costs the nodes' Raft heartbeats. ctx ends after ten minutes, so that a wait for a
// condition fails instead of hanging. The test also fails if a goroutine outlives it. Call t.Parallel
// and t.Run outside. A goroutine that waits for a sync.Mutex or a real socket stops the clock.
func Bubble(t *testing.T, test func(t *testing.T, ctx context.Context)) {
	t.Helper()
	startMeter()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(BubbleStart))
		t.Cleanup(func() { time.Sleep(time.Hour) }) // for the last timeouts, after all other cleanups
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()

		test(t, ctx)
	})
}

// Started is Start for a test. It sets plan.Dir if that is empty, and stops the nodes when the test
// ends.
func Started(t testing.TB, ctx context.Context, plan Plan) *Federation {
	t.Helper()
	if plan.Dir == "" {
		plan.Dir = t.TempDir()
	}

	f, err := Start(ctx, plan)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Errorf("stopping the nodes: %v", err)
		}
	})

	return f
}

// Ready calls Started, publishes the trust lists, and waits until every node has them all.
func Ready(t testing.TB, ctx context.Context, plan Plan) *Federation {
	t.Helper()
	f := Started(t, ctx, plan)
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}

	if err := localnet.Parallel(f.Nodes(), func(n *Node) error { return f.WaitLists(ctx, n) }); err != nil {
		t.Fatal(err)
	}

	return f
}
