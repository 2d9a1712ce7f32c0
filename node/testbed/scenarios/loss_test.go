//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A province loses all three nodes under load and restores an old backup. Every published batch
// returns at its position, no two observed heads conflict, and the province accepts new batches.
func TestLosingACluster(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		watchCtx, stopWatching := context.WithCancel(ctx)
		defer stopWatching()

		l := startLossScenario(ctx, t, watchCtx)
		f := l.f

		l.publishBatch(ctx)
		saved := l.takeBackup(ctx)
		load, stopLoad := context.WithCancel(ctx)
		var group sync.WaitGroup
		group.Go(func() { l.pushContinuously(load) })
		l.publishBatch(ctx)
		l.waitFor(ctx, "load since the backup that others hold", func() bool { return l.logSizeElsewhere(ctx) >= 20 })
		l.destroyHomeCluster()
		stopLoad()
		group.Wait()
		_, old, err := backup.Inspect(bytes.NewReader(saved), store.DiskFS, t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}

		l.survivingLeafCount = l.logSizeElsewhere(ctx)
		if backupSize := old.Provinces[home].Log.Size; backupSize+10 > l.survivingLeafCount {
			t.Errorf("the backup has %d of %d leaves that others hold, want it to be missing some", backupSize, l.survivingLeafCount)
		}

		l.restoreHomeCluster(saved)

		for _, n := range f.Clusters[0].Nodes {
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}

		l.waitFor(ctx, "the cluster is settled", func() bool {
			state, err := f.Clusters[0].Nodes[0].Client.Node(ctx)
			return err == nil && state.Leader != "" && state.Recovering == ""
		})

		l.assertPublishedBatchesSurvive(ctx)
		l.publishBatch(ctx)
		if got := l.logSizeElsewhere(ctx); got <= l.survivingLeafCount {
			t.Errorf("leaves that another province holds after the next batch = %d, want more than %d", got, l.survivingLeafCount)
		}

		stopWatching()
		l.assertNoConflictingHeads()
	})
}

// startLossScenario starts three nodes of home with an authority, and two other provinces. It
// collects the heads that the nodes report until watchCtx is done.
func startLossScenario(ctx context.Context, t *testing.T, watchCtx context.Context) *lossScenario {
	t.Helper()
	f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{
			Province:    home,
			NodeCount:   3,
			Types:       []string{licence},
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{licence}}},
		},
		{Province: elsewhere}, {Province: "440000"},
	}})
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}

	l := &lossScenario{t: t, f: f, police: f.Provinces[home].Authorities[0], pushLock: make(chan struct{}, 1)}
	for _, n := range []*nodetest.Node{l.firstNodeOf(1), l.firstNodeOf(2)} {
		if err := f.WaitForLists(ctx, n); err != nil {
			t.Fatal(err)
		}
	}

	l.startCollectingHeads(watchCtx)
	return l
}

// A lossScenario records the batches and heads of a province that loses its nodes.
type lossScenario struct {
	t      *testing.T
	f      *nodetest.Federation
	police *trusttest.Authority

	survivingLeafCount uint64 // leaves that other provinces hold of the lost cluster

	pushLock chan struct{} // a lock, because batches have numbers; waiting for a sync.Mutex would stop the fake clock

	mu                  sync.Mutex
	acknowledged        []acknowledgedBatch
	unknownOutcomeCount uint64                          // batches that may have been taken while the nodes stopped
	heads               map[trust.Digest]*head.Document // every head of home that any node ever showed
}

// An acknowledgedBatch is a batch for which the cluster returned a receipt.
type acknowledgedBatch struct {
	position uint64
	signed   []byte
}

func (l *lossScenario) firstNodeOf(i int) *nodetest.Node { return l.f.Clusters[i].Nodes[0] }

// logSizeAt returns the size of the home province's log at n.
func (l *lossScenario) logSizeAt(ctx context.Context, n *nodetest.Node) uint64 {
	l.t.Helper()
	state, err := n.Client.Node(ctx)
	if err != nil {
		l.t.Fatal(err)
	}

	for _, p := range state.Provinces {
		if p.Province == home {
			return p.Log.Size
		}
	}

	return 0
}

// logSizeElsewhere returns the largest size of the home province's log in another province. One
// confirmation is enough to make a batch published.
func (l *lossScenario) logSizeElsewhere(ctx context.Context) uint64 {
	return max(l.logSizeAt(ctx, l.firstNodeOf(1)), l.logSizeAt(ctx, l.firstNodeOf(2)))
}

func (l *lossScenario) waitFor(ctx context.Context, what string, done func() bool) {
	l.t.Helper()
	if err := nodetest.WaitFor(ctx, what, func() (bool, error) { return done(), nil }); err != nil {
		_, text, _ := l.f.Clusters[0].Nodes[0].Client.Ready(context.WithoutCancel(ctx))
		l.t.Fatalf("%v: %s", err, text)
	}
}

func (l *lossScenario) nextBatch() []byte {
	l.t.Helper()
	return l.police.NextBatch(trusttest.Event(l.police.Claims().Handle, statuslog.StatusRevoked))
}

// publishBatch publishes a batch. It accepts the number that the cluster expects, because unpublished
// batches are lost.
func (l *lossScenario) publishBatch(ctx context.Context) {
	l.t.Helper()
	l.pushLock <- struct{}{}
	defer func() { <-l.pushLock }()

	signed := l.nextBatch()
	l.waitFor(ctx, "a batch is published", func() bool {
		receipt, err := l.f.Clusters[0].Nodes[0].Client.PushBatchAndWait(ctx, l.police.Token, signed)
		l.recordReceipt(receipt, signed, err)
		var problem *client.ProblemError
		if errors.As(err, &problem) && problem.Expected > 0 {
			b := l.police.DraftBatch(
				l.police.Number+1,
				trusttest.Event(l.police.Claims().Handle, statuslog.StatusRevoked),
			)
			b.Number = problem.Expected
			if signed, err = b.Sign(l.police.StatusKey); err != nil {
				l.t.Fatal(err)
			}

			return false
		}

		return err == nil
	})
}

func (l *lossScenario) recordReceipt(receipt api.Receipt, signed []byte, err error) {
	if err != nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.acknowledged = append(l.acknowledged, acknowledgedBatch{receipt.Position, signed})
}

// pushContinuously pushes batches until ctx is done. A batch that was not taken is sent again before the next one.
func (l *lossScenario) pushContinuously(ctx context.Context) {
	for ctx.Err() == nil {
		l.pushLock <- struct{}{}
		signed := l.nextBatch()
		receipt, err := l.pushWithRetry(ctx, signed)
		<-l.pushLock
		l.recordReceipt(receipt, signed, err)
		if err != nil {
			l.unknownOutcomeCount++
			return
		}

		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// pushWithRetry pushes a batch until it is answered, by a receipt or a refusal, or ctx is done.
func (l *lossScenario) pushWithRetry(ctx context.Context, signed []byte) (receipt api.Receipt, err error) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		receipt, err = l.f.Clusters[0].Nodes[0].Client.PushBatch(ctx, l.police.Token, signed)
		var problem *client.ProblemError
		if err == nil || (errors.As(err, &problem) && problem.Status < 500) {
			return receipt, err
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return receipt, err
		}
	}
}

// takeBackup returns a backup of the current state.
func (l *lossScenario) takeBackup(ctx context.Context) []byte {
	l.t.Helper()
	c := l.f.Clusters[0]
	token, err := c.Nodes[0].AddOperator("operator")
	if err != nil {
		l.t.Fatal(err)
	}

	var file bytes.Buffer
	l.waitFor(ctx, "a backup", func() bool {
		file.Reset()
		_, err := c.Nodes[1].Client.Snapshot(ctx, token, &file)
		return err == nil
	})

	return file.Bytes()
}

// destroyHomeCluster stops every node of the province at once and deletes what they held.
func (l *lossScenario) destroyHomeCluster() {
	l.t.Helper()
	var group sync.WaitGroup
	for _, n := range l.f.Clusters[0].Nodes {
		group.Go(func() { _ = n.Stop() })
	}

	group.Wait()
	for _, n := range l.f.Clusters[0].Nodes {
		if err := os.RemoveAll(filepath.Join(filepath.Dir(n.ConfigFile), "data")); err != nil {
			l.t.Fatal(err)
		}
	}
}

func (l *lossScenario) restoreHomeCluster(backup []byte) {
	l.t.Helper()
	for _, n := range l.f.Clusters[0].Nodes {
		cfg, err := config.Load(n.ConfigFile)
		if err != nil {
			l.t.Fatal(err)
		}

		_, err = node.Restore(cfg, bytes.NewReader(backup), repair.RestoreOptions{}, slog.New(slog.DiscardHandler))
		if err != nil {
			l.t.Fatal(err)
		}
	}
}

// startCollectingHeads collects every head of the province that any running node shows, until ctx is done.
func (l *lossScenario) startCollectingHeads(ctx context.Context) {
	l.heads = map[trust.Digest]*head.Document{}
	for _, c := range l.f.Clusters {
		for _, n := range c.Nodes {
			go func() {
				for ctx.Err() == nil {
					l.collectHead(ctx, n)
					select {
					case <-ctx.Done():
					case <-time.After(20 * time.Millisecond):
					}
				}
			}()
		}
	}
}

// collectHead records the home province's head at n, unless n is stopped.
func (l *lossScenario) collectHead(ctx context.Context, n *nodetest.Node) {
	answer, err := n.Client.FetchRaw(ctx, "/v1/heads")
	if err != nil {
		return
	}

	var heads []api.HeadState
	if err := strictjson.Unmarshal(answer, &heads); err != nil {
		return
	}

	for _, h := range heads {
		if d, err := head.Read(h.Envelope); err == nil && d.Province == home {
			l.mu.Lock()
			l.heads[d.Digest] = d
			l.mu.Unlock()
		}
	}
}

// assertPublishedBatchesSurvive sends every published batch again, and checks that its position is
// unchanged.
func (l *lossScenario) assertPublishedBatchesSurvive(ctx context.Context) {
	l.t.Helper()
	found := uint64(0)
	for _, b := range l.acknowledged {
		if b.position >= l.survivingLeafCount {
			continue
		}

		receipt, err := l.pushWithRetry(ctx, b.signed)
		if err != nil || receipt.Position != b.position {
			l.t.Errorf("after the restore the batch at position %d stands at %d, %v", b.position, receipt.Position, err)
		}

		found++
	}

	if found+l.unknownOutcomeCount < l.survivingLeafCount {
		l.t.Errorf("published batches that were looked for = %d, want all %d", found, l.survivingLeafCount)
	}
}

func (l *lossScenario) assertNoConflictingHeads() {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.heads) < 3 {
		l.t.Errorf("heads that were seen = %d, want enough to contradict each other", len(l.heads))
	}

	for _, a := range l.heads {
		for _, b := range l.heads {
			if why, yes := head.Contradicts(a, b); yes {
				l.t.Fatalf("two heads contradict each other: %s", why)
			}
		}
	}
}
