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
		watching, stop := context.WithCancel(ctx)
		defer stop()

		l := startLoss(ctx, t, watching)
		f := l.f

		l.push(ctx)
		saved := l.backup(ctx)
		load, stopLoad := context.WithCancel(ctx)
		var group sync.WaitGroup
		group.Go(func() { l.load(load) })
		l.push(ctx)
		l.until(ctx, "load since the backup that others hold", func() bool { return l.heldByOthers(ctx) >= 20 })
		l.loseAll()
		stopLoad()
		group.Wait()
		_, old, err := backup.Inspect(bytes.NewReader(saved), store.DiskFS, t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}

		l.survived = l.heldByOthers(ctx)
		if had := old.Provinces[home].Log.Size; had+10 > l.survived {
			t.Errorf("the backup has %d of %d leaves that others hold, want it to be missing some", had, l.survived)
		}

		l.restore(saved)

		for _, n := range f.Clusters[0].Nodes {
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}

		l.until(ctx, "the cluster is settled", func() bool {
			state, err := f.Clusters[0].Nodes[0].Client.Node(ctx)
			return err == nil && state.Leader != "" && state.Recovering == ""
		})

		l.checkPublished(ctx)
		l.push(ctx)
		if got := l.heldByOthers(ctx); got <= l.survived {
			t.Errorf("leaves that another province holds after the next batch = %d, want more than %d", got, l.survived)
		}

		stop()
		l.checkHeads()
	})
}

// startLoss starts three nodes of home with an authority, and two other provinces, and watches the
// heads that these see until watching ends.
func startLoss(ctx context.Context, t *testing.T, watching context.Context) *loss {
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

	l := &loss{t: t, f: f, police: f.Provinces[home].Authorities[0], pushing: make(chan struct{}, 1)}
	for _, n := range []*nodetest.Node{l.witness(1), l.witness(2)} {
		if err := f.WaitForLists(ctx, n); err != nil {
			t.Fatal(err)
		}
	}

	l.watch(watching)
	return l
}

// loss is what the test knows of the province that is lost.
type loss struct {
	t      *testing.T
	f      *nodetest.Federation
	police *trusttest.Authority

	survived uint64 // leaves that other provinces hold of the lost cluster

	pushing chan struct{} // a lock, because batches have numbers; waiting for a sync.Mutex would stop the fake clock

	mu      sync.Mutex
	taken   []taken
	unknown uint64                          // batches that may have been taken while the nodes stopped
	heads   map[trust.Digest]*head.Document // every head of home that any node ever showed
}

// taken is a batch that the cluster gave a receipt for.
type taken struct {
	position uint64
	signed   []byte
}

func (l *loss) witness(i int) *nodetest.Node { return l.f.Clusters[i].Nodes[0] }

// heldBy returns how much of the province's log a node of another one holds.
func (l *loss) heldBy(ctx context.Context, n *nodetest.Node) uint64 {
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

// heldByOthers is heldBy of the other province that holds more: one confirmation makes a batch
// published.
func (l *loss) heldByOthers(ctx context.Context) uint64 {
	return max(l.heldBy(ctx, l.witness(1)), l.heldBy(ctx, l.witness(2)))
}

func (l *loss) until(ctx context.Context, what string, done func() bool) {
	l.t.Helper()
	if err := nodetest.WaitUntil(ctx, what, func() (bool, error) { return done(), nil }); err != nil {
		_, text, _ := l.f.Clusters[0].Nodes[0].Client.Ready(context.WithoutCancel(ctx))
		l.t.Fatalf("%v: %s", err, text)
	}
}

func (l *loss) batch() []byte {
	l.t.Helper()
	signed := l.police.NextBatch(trusttest.Event(l.police.Claims().Handle, statuslog.StatusRevoked))
	return signed
}

// push publishes a batch. It accepts the number that the cluster expects, because unpublished
// batches are lost.
func (l *loss) push(ctx context.Context) {
	l.t.Helper()
	l.pushing <- struct{}{}
	defer func() { <-l.pushing }()

	signed := l.batch()
	l.until(ctx, "a batch is published", func() bool {
		receipt, err := l.f.Clusters[0].Nodes[0].Client.PushBatchAndWait(ctx, l.police.Token, signed)
		l.keep(receipt, signed, err)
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

func (l *loss) keep(receipt api.Receipt, signed []byte, err error) {
	if err != nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.taken = append(l.taken, taken{receipt.Position, signed})
}

// load pushes batches until ctx is done. A batch that was not taken is sent again before the next one.
func (l *loss) load(ctx context.Context) {
	for ctx.Err() == nil {
		l.pushing <- struct{}{}
		signed := l.batch()
		receipt, err := l.insist(ctx, signed)
		<-l.pushing
		l.keep(receipt, signed, err)
		if err != nil {
			l.unknown++
			return
		}

		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// insist pushes a batch until it is answered, by a receipt or a refusal, or ctx is done.
func (l *loss) insist(ctx context.Context, signed []byte) (receipt api.Receipt, err error) {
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

// backup returns a backup of the current state.
func (l *loss) backup(ctx context.Context) []byte {
	l.t.Helper()
	c := l.f.Clusters[0]
	token, err := c.Nodes[0].AddOperator("operator")
	if err != nil {
		l.t.Fatal(err)
	}

	var file bytes.Buffer
	l.until(ctx, "a backup", func() bool {
		file.Reset()
		_, err := c.Nodes[1].Client.Snapshot(ctx, token, &file)
		return err == nil
	})

	return file.Bytes()
}

// loseAll stops every node of the province at once and deletes what they held.
func (l *loss) loseAll() {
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

func (l *loss) restore(backup []byte) {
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

// watch collects every head of the province that any running node shows, until ctx is done.
func (l *loss) watch(ctx context.Context) {
	l.heads = map[trust.Digest]*head.Document{}
	for _, c := range l.f.Clusters {
		for _, n := range c.Nodes {
			go func() {
				for ctx.Err() == nil {
					l.look(ctx, n)
					select {
					case <-ctx.Done():
					case <-time.After(20 * time.Millisecond):
					}
				}
			}()
		}
	}
}

// look keeps the head of the province that a node shows. A node that does not run shows none.
func (l *loss) look(ctx context.Context, n *nodetest.Node) {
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

// checkPublished sends every batch again that others hold: the cluster answers with the receipt
// that it gave before.
func (l *loss) checkPublished(ctx context.Context) {
	l.t.Helper()
	found := uint64(0)
	for _, b := range l.taken {
		if b.position >= l.survived {
			continue
		}

		receipt, err := l.insist(ctx, b.signed)
		if err != nil || receipt.Position != b.position {
			l.t.Errorf("after the restore the batch at position %d stands at %d, %v", b.position, receipt.Position, err)
		}

		found++
	}

	if found+l.unknown < l.survived {
		l.t.Errorf("published batches that were looked for = %d, want all %d", found, l.survived)
	}
}

func (l *loss) checkHeads() {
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
