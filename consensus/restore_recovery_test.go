package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// restored starts n nodes that are restored from a backup of c.
func (c *cluster) restored(n int, saved []byte, how repair.RestoreOptions, edit func(*Config)) *cluster {
	c.t.Helper()
	d := &cluster{t: c.t, world: c.world, edit: edit, heads: map[string]*head.Document{}}
	var members []Member
	for i := range n {
		id := fmt.Sprint("n", i+1)
		members = append(members, Member{ID: id, Address: id})
		d.nodes = append(d.nodes, &node{id: id, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()})
	}

	for _, m := range d.nodes {
		m.members = members
		how.Members = d.config(m).Members // a cluster of another size than the one that made the backup
		if _, err := repair.Restore(d.config(m), bytes.NewReader(saved), how); err != nil {
			c.t.Fatal(err)
		}
	}

	for _, m := range d.nodes {
		d.start(m)
	}

	c.t.Cleanup(func() {
		for _, m := range d.nodes {
			d.stop(m)
		}

		time.Sleep(time.Minute)
	})

	return d
}

// others fakes the other provinces. They have a cluster's publications up to some point and respond
// like federation peers.
type others struct {
	mu      sync.Mutex
	silent  bool
	without bool // of leaves
	heads   [][]byte
	own     *registry.Province // as published
	list    []byte
	leaves  [][]byte
	to      []*Registry // their leader receives the missing data
}

// serve connects the others to a cluster.
func (o *others) serve(c *cluster) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range c.nodes {
		o.to = append(o.to, m.Registry)
	}
}

// hold copies a node's publications to the others.
func (o *others) hold(t *testing.T, m *node) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()

	p := m.View().Provinces[consensustest.LocalProvince]
	o.own = p
	o.list = p.List.ReadRaw()
	var err error
	if o.leaves, err = m.Leaves(consensustest.LocalProvince, 0, p.Head.Log.Size, 1<<30); err != nil {
		t.Fatal(err)
	}

	o.heads = append(o.heads, p.Head.Raw)
}

// QueryHeads implements Federation.
func (o *others) QueryHeads(context.Context, bool) []HeadReport {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.silent {
		return nil
	}

	t := HeadReport{Province: consensustest.ForeignProvince}
	for _, r := range o.to {
		if _, _, self := r.Leader(); !self {
			continue
		}

		d := r.ReadTx()
		held := d.View.Provinces[consensustest.LocalProvince]
		d.Close()
		for _, raw := range o.heads {
			h := consensustest.Must(head.Read(raw))
			if h.Province == consensustest.LocalProvince && held != nil && held.Head != nil && !later(h, held.Head) {
				continue
			}

			t.Heads = append(t.Heads, raw)
		}

		if o.own != nil && !o.without && held != nil && (held.Head == nil || later(o.own.Head, held.Head)) {
			u := registry.Update{Province: consensustest.LocalProvince, Head: o.own.Head.Raw, List: o.list}
			go o.bring(r, u)
		}
	}

	return []HeadReport{t}
}

// later reports whether a is newer than b, or a different head with the same number.
func later(a, b *head.Document) bool {
	return a.Digest != b.Digest && (a.Epoch > b.Epoch || (a.Epoch == b.Epoch && a.Sequence >= b.Sequence))
}

// bring gives a leader the missing part of its log.
func (o *others) bring(r *Registry, u registry.Update) {
	d := r.ReadTx()
	held := d.View.Provinces[consensustest.LocalProvince]
	d.Close()
	if held == nil {
		return
	}

	o.mu.Lock()
	u.FirstLeafIndex = min(held.Log.Size, o.own.Head.Log.Size)
	u.Leaves = o.leaves[u.FirstLeafIndex:o.own.Head.Log.Size]
	o.mu.Unlock()
	_ = r.AcceptUpdate(context.Background(), u) // a rejected update is delivered again
}

// awaitRecovery waits until no node is recovering.
func (c *cluster) awaitRecovery() {
	c.t.Helper()
	c.eventually("a settled cluster", func() bool {
		for _, m := range c.nodes {
			if v := m.View(); v.Recovery != nil || v.AppliedIndex == 0 {
				return false
			}
		}

		return true
	})
}

// published waits until the last head pins the whole log.
func (c *cluster) published() *node {
	c.t.Helper()
	m := c.leader()
	c.eventually("a head over the whole log", func() bool {
		p := m.View().Provinces[consensustest.LocalProvince]
		return p.Head != nil && p.Head.Epoch == p.Entry.Epoch && p.Head.Log == logOf(m, consensustest.LocalProvince)
	})

	return m
}

func (c *cluster) push(number uint64, handle string) Receipt {
	c.t.Helper()
	receipt, err := c.leader().AppendBatch(
		c.t.Context(),
		c.world.Provinces[consensustest.LocalProvince].SignBatch(number, consensustest.Revocation(handle)),
	)
	if err != nil {
		c.t.Fatal(err)
	}

	return receipt
}

// All nodes fetch the leaves that were published after the backup, and append the backup's
// unpublished leaves after them.
func TestRestoredClusterFetchesPublishedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "first")
		c.watch(c.published())
		saved := backupOf(t, c.nodes[0])

		// One copy continues and publishes. The other has no keys and accepts events that are never
		// published.
		for n := range uint64(5) {
			c.push(n+2, fmt.Sprint("published ", n))
		}

		world := &others{}
		world.hold(t, c.published())
		c.stop(c.nodes[0])
		mute := c.restored(1, saved, repair.RestoreOptions{NoOtherProvince: true}, func(cfg *Config) {
			cfg.HeadKeys = nil
		})

		mute.awaitRecovery()
		events := []statuslog.Event{consensustest.Revocation("never published")}
		before, err := mute.leader().AppendEventsOnce(t.Context(), consensustest.Labour, "key", events)
		if err != nil {
			t.Fatal(err)
		}

		later := backupOf(t, mute.nodes[0])
		mute.stop(mute.nodes[0])

		d := c.restored(3, later, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Federation = world })
		world.serve(d)
		d.watch(d.nodes[0])
		d.awaitRecovery()
		d.checkEqual()
		m := d.published()
		p := m.View().Provinces[consensustest.LocalProvince]
		if p.Log.Size != 7 {
			t.Errorf("after the recovery: log size = %d, want 7", p.Log.Size)
		}

		if len(p.IgnoredLeaves) > 0 {
			t.Errorf("after the recovery: IgnoredLeaves = %v, want none", p.IgnoredLeaves)
		}

		leaves, err := m.Leaves(consensustest.LocalProvince, 0, 6, 1<<30)
		if err != nil {
			t.Fatal(err)
		}

		for i, leaf := range leaves {
			if !bytes.Equal(leaf, world.leaves[i]) {
				t.Errorf("leaf %d after settling is another one than was published", i)
			}
		}

		s := consensustest.Revocation("never published").Subject
		tx := m.ReadTx()
		entries, err := tx.Events(consensustest.LocalProvince, "", statuslog.KindCredential, s)
		tx.Close()
		if err != nil {
			t.Fatalf("unpublished event: Events() = %v, want nil", err)
		}

		if len(entries) != 1 {
			t.Fatalf("unpublished event: number of entries = %d, want 1", len(entries))
		}

		if entries[0].Ref.Position != 6 {
			t.Errorf("unpublished event: position after the recovery = %d, want 6", entries[0].Ref.Position)
		}

		if before.Position != 1 {
			t.Errorf("unpublished event: position before the recovery = %d, want 1", before.Position)
		}

		again, err := m.AppendEventsOnce(t.Context(), consensustest.Labour, "key", events)
		if err != nil {
			t.Fatalf("repeated request: AppendEventsOnce() = %v, want nil", err)
		}

		if again.Position != 6 {
			t.Errorf("repeated request: Position = %d, want 6", again.Position)
		}

		if again.Digest != before.Digest {
			t.Errorf("repeated request: Digest = %v, want %v", again.Digest, before.Digest)
		}

		d.push(7, "and on")
		d.published()
		lost := world.own.Head
		d.mu.Lock()
		d.heads[lost.Digest.String()] = lost
		maps.Copy(d.heads, c.heads)
		d.mu.Unlock()
		d.checkHeads()
		d.settle()
		if got := d.nodes[0].View().Provinces[consensustest.LocalProvince].Head.Sequence; got <= lost.Sequence {
			t.Errorf("the head goes on at %d, want above %d", got, lost.Sequence)
		}
	})
}

// If no peer has more, every batch keeps its position and time.
func TestNothingLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "first")
		world := &others{}
		world.hold(t, c.published())
		c.push(2, "second")
		signed := c.world.Provinces[consensustest.LocalProvince].SignBatch(
			3,
			consensustest.Revocation("in no head yet"),
		)
		receipt := consensustest.Must(c.leader().AppendBatch(t.Context(), signed))
		saved := backupOf(t, c.nodes[0])
		_, view, err := backup.Inspect(bytes.NewReader(saved), vfs.NewMem(), "inspected", nil)
		if err != nil {
			t.Fatal(err)
		}

		if p := view.Provinces[consensustest.LocalProvince]; p.Head.Log.Size >= p.Log.Size {
			t.Fatalf("the backup's head pins %d of %d leaves, want leaves beyond it", p.Head.Log.Size, p.Log.Size)
		}

		c.stop(c.nodes[0])

		d := c.restored(1, saved, repair.RestoreOptions{}, func(cfg *Config) { cfg.Federation = world })
		world.serve(d)
		d.awaitRecovery()
		again, err := d.leader().AppendBatch(t.Context(), signed)
		if err != nil {
			t.Fatalf("after the recovery: AppendBatch() = %v, want nil", err)
		}

		if again.Position != receipt.Position {
			t.Errorf("after the recovery: Position = %v, want %v", again.Position, receipt.Position)
		}

		if again.RecordedAt != receipt.RecordedAt {
			t.Errorf("after the recovery: RecordedAt = %v, want %v", again.RecordedAt, receipt.RecordedAt)
		}

		d.published()
	})
}

// A recovering cluster accepts and signs nothing until enough provinces respond, and reports what
// it waits for.
func TestRecoveringClusterRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "first")
		m := c.published()
		saved := backupOf(t, m)
		was := m.View().Provinces[consensustest.LocalProvince].Head.Sequence
		c.stop(c.nodes[0])
		world := &others{silent: true}
		d := c.restored(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Federation = world })
		world.serve(d)
		d.leader()
		time.Sleep(2 * time.Minute)
		own := c.world.Provinces[consensustest.LocalProvince]
		_, batch := d.follower().AppendBatch(t.Context(), own.SignBatch(2, consensustest.Revocation("refused")))
		_, events := d.leader().AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{
			consensustest.Revocation("refused"),
		})
		list := d.leader().PublishTrustList(t.Context(), own.NextList(nil).Raw)
		for what, err := range map[string]error{"AppendBatch": batch, "AppendEvents": events, "PublishList": list} {
			r, ok := trust.AsRefusal(err)
			if !ok {
				t.Fatalf("%s during the recovery: error = %v, want a refusal", what, err)
			}

			if r.Code != trust.NotReady {
				t.Errorf("%s during the recovery: Code = %v, want %v", what, r.Code, trust.NotReady)
			}

			if want := "recovering"; !strings.Contains(r.Detail, want) {
				t.Errorf("%s during the recovery: Detail = %q, want it to contain %q", what, r.Detail, want)
			}
		}

		v := d.follower().View()
		got := v.Provinces[consensustest.LocalProvince]
		if got.Head.Sequence != was {
			t.Errorf("during the recovery: head sequence = %v, want %v", got.Head.Sequence, was)
		}

		if got.Log.Size != 1 {
			t.Errorf("during the recovery: log size = %d, want 1", got.Log.Size)
		}

		if v.Recovery == nil {
			t.Fatal("during the recovery: Recovery is nil")
		}

		if want := "waiting for " + string(foreign); !strings.Contains(v.Recovery.Problem, want) {
			t.Errorf("during the recovery: Problem = %q, want it to contain %q", v.Recovery.Problem, want)
		}

		world.mu.Lock()
		world.silent = false
		world.mu.Unlock()
		d.awaitRecovery()
		d.push(2, "taken")
		d.published()
		d.checkEqual()
	})
}

// A running cluster learns from a peer that it lost published data, and fetches it. If it has
// signed conflicting heads meanwhile, it asks for a new epoch.
func TestPeerShowsALostHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "first")
		saved := backupOf(t, c.published())
		c.push(2, "second")
		world := &others{}
		world.hold(t, c.published())
		lost := world.own.Head
		c.stop(c.nodes[0])

		d := c.restored(3, saved, repair.RestoreOptions{Force: true, NoOtherProvince: true}, func(cfg *Config) {
			cfg.HeadKeys = nil
			cfg.Federation = nil
		})

		d.awaitRecovery()
		m := d.leader()
		err := m.AcceptUpdate(
			t.Context(),
			registry.Update{Province: consensustest.LocalProvince, Head: flipped(lost.Raw)},
		)
		if err == nil {
			t.Error("AcceptUpdate(a forged local head) = nil, want a refusal")
		}

		if got := m.View().Recovery; got != nil {
			t.Errorf("Recovery after a forged head = %+v, want nil", got)
		}

		err = m.AcceptUpdate(t.Context(), registry.Update{Province: consensustest.LocalProvince, Head: lost.Raw})
		if err == nil {
			t.Error("AcceptUpdate(a bare own head) = nil, want a refusal")
		}

		d.settle()
		for _, n := range d.nodes {
			if u := n.View().Recovery; u == nil || !strings.Contains(u.Reason, fmt.Sprint("head ", lost.Sequence)) {
				t.Errorf("unsettled on %s = %+v, want because of head %d", n.id, u, lost.Sequence)
			}
		}

		// Another copy signed other heads under the same numbers.
		e := c.restored(1, saved, repair.RestoreOptions{NoOtherProvince: true}, nil)
		e.awaitRecovery()
		e.push(2, "something else")
		e.eventually("as many heads", func() bool {
			return e.leader().View().Provinces[consensustest.LocalProvince].Head.Sequence >= lost.Sequence
		})

		e.nodes[0].cfg.Federation = nil
		_ = e.leader().AcceptUpdate(t.Context(), registry.Update{Province: consensustest.LocalProvince, Head: lost.Raw})
		if e.leader().View().Recovery == nil {
			t.Fatal("a head that contradicts the local one leaves the cluster settled, want it unsettled")
		}
	})
}

func flipped(raw []byte) []byte {
	bad := bytes.Clone(raw)
	bad[bytes.Index(bad, []byte(`"sig":"`))+20] ^= 1
	return bad
}

// Only a new epoch resolves two contradictory own heads.
func TestConflictNeedsAnEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "first")
		firstLog := logOf(c.published(), consensustest.LocalProvince)
		saved := backupOf(t, c.nodes[0])
		c.push(2, "second")
		world := &others{}
		world.hold(t, c.published())
		c.stop(c.nodes[0])
		e := c.restored(1, saved, repair.RestoreOptions{NoOtherProvince: true}, nil)
		e.awaitRecovery()
		e.push(2, "something else")
		e.eventually("a contradiction", func() bool {
			_, yes := head.Contradicts(e.leader().View().Provinces[consensustest.LocalProvince].Head, world.own.Head)
			return yes
		})

		later := backupOf(t, e.published())
		e.stop(e.nodes[0])

		d := c.restored(1, later, repair.RestoreOptions{}, func(cfg *Config) { cfg.Federation = world })
		world.serve(d)
		m := d.leader()
		d.eventually("that it is stuck", func() bool {
			u := m.View().Recovery
			return u != nil && u.NeedsNewEpoch
		})

		if u := m.View().Recovery; !strings.Contains(u.Problem, "new epoch") {
			t.Errorf("problem = %q, want it to say that a new epoch helps", u.Problem)
		}

		time.Sleep(time.Minute)
		if m.View().Recovery == nil {
			t.Fatal("after a minute the conflict is settled, want it to stay")
		}

		d.newEpoch(consensustest.LocalProvince, firstLog)
		d.awaitRecovery()
		own := c.world.Provinces[consensustest.LocalProvince]
		err := m.PublishTrustList(t.Context(), own.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		}).Raw)
		if err != nil {
			t.Fatal(err)
		}

		// Batch 2 had position 1 in both branches. It is appended again at a position that neither
		// can have used.
		got := d.push(3, "third")
		if got.Position < uint64(now()) {
			t.Errorf("batch 3 in the new epoch: Position = %v, want at least %v", got.Position, uint64(now()))
		}

		if got.LeafIndex != 2 {
			t.Errorf("batch 3 in the new epoch: LeafIndex = %d, want 2", got.LeafIndex)
		}

		d.eventually("a head of epoch 2", func() bool {
			h := m.View().Provinces[consensustest.LocalProvince].Head
			return h.Epoch == 2 && h.Log.Size == 3
		})
	})
}

// TestRecoverySetsMinimumHeads: a foreign head that a witness shows, and that could not be fetched,
// is a minimum head from then on.
func TestRecoverySetsMinimumHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "first")
		saved := backupOf(t, c.published())
		c.stop(c.nodes[0])
		foreign := c.world.Provinces[consensustest.ForeignProvince]
		l := foreign.NextList(nil)
		foreign.NextHead(now(), nil)
		low := update(foreign, l, 0)
		time.Sleep(time.Minute)
		foreign.NextHead(now(), nil)
		high := update(foreign, l, 0)
		world := &others{heads: [][]byte{high.Head}}
		d := c.restored(1, saved, repair.RestoreOptions{}, func(cfg *Config) { cfg.Federation = world })
		world.serve(d)
		d.awaitRecovery()
		m := d.leader()
		var refusal *trust.Refusal
		if err := m.AcceptUpdate(t.Context(), low); !errors.As(err, &refusal) || refusal.Code != trust.Rollback {
			t.Errorf("AcceptUpdate(below the minimum head) = %v, want rollback", err)
		}

		if err := m.AcceptUpdate(t.Context(), high); err != nil {
			t.Errorf("AcceptUpdate(the minimum head itself) = %v, want no error", err)
		}
	})
}
