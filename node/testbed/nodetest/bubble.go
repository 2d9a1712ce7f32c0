package nodetest

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/metrics"

	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// BubbleStart is the time at which every bubble starts: 16:00 on a Monday in Beijing.
var BubbleStart = time.Date(2026, 11, 2, 8, 0, 0, 0, time.UTC)

// startMeter starts a goroutine that libp2p never stops, so it must be called outside any bubble.
var startMeter = sync.OnceFunc(func() { metrics.NewBandwidthCounter().LogSentMessage(1) })

// Run runs a test of complete nodes: it calls StartReady in a bubble; see RunInBubble.
func Run(t *testing.T, plan Plan, test func(t *testing.T, ctx context.Context, f *Federation)) {
	t.Helper()
	RunInBubble(t, func(t *testing.T, ctx context.Context) { test(t, ctx, StartReady(t, ctx, plan)) })
}

// RunInBubble runs test in fake time, with testing/synctest. Time passes only while all goroutines
// wait, and each second of it costs the work of the nodes' Raft heartbeats. ctx is done after ten
// minutes, so that a wait for a condition fails instead of hanging. The test also fails if a
// goroutine outlives it. Call t.Parallel and t.Run outside the bubble. A goroutine that waits for a
// sync.Mutex or a real socket stops the clock.
func RunInBubble(t *testing.T, test func(t *testing.T, ctx context.Context)) {
	t.Helper()
	startMeter()
	startSignalHandling()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(BubbleStart))
		t.Cleanup(func() { time.Sleep(time.Hour) }) // for the last timeouts, after all other cleanups
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()

		test(t, ctx)
	})
}

// startSignalHandling makes the runtime create its goroutine and channels for signals outside any bubble.
// The process would crash if a command in a bubble were the first to call signal.Notify.
var startSignalHandling = sync.OnceFunc(func() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	signal.Stop(signals)
})

// StartForTest is Start for a test. It sets plan.Dir if that is empty, and stops the nodes when the
// test ends.
func StartForTest(t testing.TB, ctx context.Context, plan Plan) *Federation {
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

// StartReady calls StartForTest, publishes the trust lists, and waits until every node has them
// all.
func StartReady(t testing.TB, ctx context.Context, plan Plan) *Federation {
	t.Helper()
	f := StartForTest(t, ctx, plan)
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}

	if err := localnet.Parallel(f.Nodes(), func(n *Node) error { return f.WaitForLists(ctx, n) }); err != nil {
		t.Fatal(err)
	}

	return f
}
