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

// startFromBackup starts n nodes that are restored from a backup of c.
func (c *cluster) startFromBackup(
	n int,
	saved []byte,
	options repair.RestoreOptions,
	configure func(*Config),
) *cluster {
	c.t.Helper()
	restored := &cluster{t: c.t, world: c.world, configure: configure, heads: map[string]*head.Document{}}
	var members []Member
	for i := range n {
		id := fmt.Sprint("n", i+1)
		members = append(members, Member{ID: id, Address: id})
		restored.nodes = append(restored.nodes, &node{id: id, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()})
	}

	for _, m := range restored.nodes {
		m.members = members
		options.Members = restored.config(m).Members // a cluster of another size than the one that made the backup
		if _, err := repair.Restore(restored.config(m), bytes.NewReader(saved), options); err != nil {
			c.t.Fatal(err)
		}
	}

	for _, m := range restored.nodes {
		restored.start(m)
	}

	c.t.Cleanup(func() {
		for _, m := range restored.nodes {
			restored.stop(m)
		}

		time.Sleep(time.Minute)
	})

	return restored
}

// fakePeers simulates the other provinces. They have a cluster's publications up to some point and
// respond like federation peers.
type fakePeers struct {
	mu             sync.Mutex
	silent         bool
	withholdLeaves bool // of leaves
	heads          [][]byte
	published      *registry.Province // as published
	list           []byte
	leaves         [][]byte
	registries     []*Registry // their leader receives the missing data
}

// connectTo makes the peers serve the nodes of c.
func (o *fakePeers) connectTo(c *cluster) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range c.nodes {
		o.registries = append(o.registries, m.Registry)
	}
}

// copyPublishedData gives the peers the head, trust list and leaves that m has published.
func (o *fakePeers) copyPublishedData(t *testing.T, m *node) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()

	p := m.View().Provinces[local]
	o.published = p
	o.list = p.List.ReadRaw()
	var err error
	if o.leaves, err = m.Leaves(local, 0, p.Head.Log.Size, 1<<30); err != nil {
		t.Fatal(err)
	}

	o.heads = append(o.heads, p.Head.Raw)
}

// QueryHeads implements Federation.
func (o *fakePeers) QueryHeads(context.Context, bool) []HeadReport {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.silent {
		return nil
	}

	t := HeadReport{Province: consensustest.ForeignProvince}
	for _, r := range o.registries {
		if _, _, self := r.Leader(); !self {
			continue
		}

		tx := r.ReadTx()
		stored := tx.View.Provinces[local]
		tx.Close()
		for _, raw := range o.heads {
			h := consensustest.Must(head.Read(raw))
			if h.Province == local && stored != nil && stored.Head != nil && !isNewerOrConflicting(h, stored.Head) {
				continue
			}

			t.Heads = append(t.Heads, raw)
		}

		canDeliver := o.published != nil && !o.withholdLeaves && stored != nil
		if canDeliver && (stored.Head == nil || isNewerOrConflicting(o.published.Head, stored.Head)) {
			u := registry.Update{Province: local, Head: o.published.Head.Raw, List: o.list}
			go o.deliverMissingLeaves(r, u)
		}
	}

	return []HeadReport{t}
}

// isNewerOrConflicting reports whether a is newer than b, or a different head with the same number.
func isNewerOrConflicting(a, b *head.Document) bool {
	return a.Digest != b.Digest && (a.Epoch > b.Epoch || (a.Epoch == b.Epoch && a.Sequence >= b.Sequence))
}

// deliverMissingLeaves gives a leader the missing part of its log.
func (o *fakePeers) deliverMissingLeaves(r *Registry, u registry.Update) {
	tx := r.ReadTx()
	stored := tx.View.Provinces[local]
	tx.Close()
	if stored == nil {
		return
	}

	o.mu.Lock()
	u.FirstLeafIndex = min(stored.Log.Size, o.published.Head.Log.Size)
	u.Leaves = o.leaves[u.FirstLeafIndex:o.published.Head.Log.Size]
	o.mu.Unlock()
	_ = r.AcceptUpdate(context.Background(), u) // a rejected update is delivered again
}

// waitForRecovery waits until no node is recovering.
func (c *cluster) waitForRecovery() {
	c.t.Helper()
	c.waitFor("the recovery to finish", func() bool {
		for _, m := range c.nodes {
			if v := m.View(); v.Recovery != nil || v.AppliedIndex == 0 {
				return false
			}
		}

		return true
	})
}

// waitForPublication waits until the last head pins the whole local log, and returns the leader.
func (c *cluster) waitForPublication() *node {
	c.t.Helper()
	m := c.leader()
	c.waitFor("a head over the whole log", func() bool {
		p := m.View().Provinces[local]
		return p.Head != nil && p.Head.Epoch == p.Entry.Epoch && p.Head.Log == logState(m, local)
	})

	return m
}

// revokeHandleInBatch revokes the credential with the given handle, which may be any text. It sends
// the leader a batch with the given number.
func (c *cluster) revokeHandleInBatch(handle string, number uint64) Receipt {
	c.t.Helper()
	batch := c.world.Provinces[local].SignBatch(number, consensustest.Revocation(handle))
	receipt, err := c.leader().AppendBatch(c.t.Context(), batch)
	if err != nil {
		c.t.Fatal(err)
	}

	return receipt
}

// All nodes fetch the leaves that were published after the backup, and append the backup's
// unpublished leaves after them.
func TestRestoredClusterFetchesPublishedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		c.recordHeads(c.waitForPublication())
		saved := takeBackup(t, c.nodes[0])

		// One copy continues and publishes. The other has no keys and accepts events that are never
		// published.
		for n := range uint64(5) {
			c.revokeHandleInBatch(fmt.Sprint("published ", n), n+2)
		}

		peers := &fakePeers{}
		peers.copyPublishedData(t, c.waitForPublication())
		c.stop(c.nodes[0])
		keyless := c.startFromBackup(1, saved, repair.RestoreOptions{NoOtherProvince: true}, func(cfg *Config) {
			cfg.HeadKeys = nil
		})

		keyless.waitForRecovery()
		events := []statuslog.Event{consensustest.Revocation("never published")}
		before, err := keyless.leader().AppendEventsOnce(t.Context(), consensustest.Labour, "key", events)
		if err != nil {
			t.Fatal(err)
		}

		laterBackup := takeBackup(t, keyless.nodes[0])
		keyless.stop(keyless.nodes[0])

		restored := c.startFromBackup(3, laterBackup, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.Federation = peers
		})

		peers.connectTo(restored)
		restored.recordHeads(restored.nodes[0])
		restored.waitForRecovery()
		restored.assertStatesEqual()
		m := restored.waitForPublication()
		p := m.View().Provinces[local]
		if p.Log.Size != 7 {
			t.Errorf("after the recovery: log size = %d, want 7", p.Log.Size)
		}

		if len(p.IgnoredLeaves) > 0 {
			t.Errorf("after the recovery: IgnoredLeaves = %v, want none", p.IgnoredLeaves)
		}

		leaves, err := m.Leaves(local, 0, 6, 1<<30)
		if err != nil {
			t.Fatal(err)
		}

		for i, leaf := range leaves {
			if !bytes.Equal(leaf, peers.leaves[i]) {
				t.Errorf("leaf %d differs from the published one after the recovery", i)
			}
		}

		s := consensustest.Revocation("never published").Subject
		tx := m.ReadTx()
		entries, err := tx.Events(local, anyAuthority, statuslog.KindCredential, s)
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

		restored.revokeHandleInBatch("and on", 7)
		restored.waitForPublication()
		lost := peers.published.Head
		restored.mu.Lock()
		restored.heads[lost.Digest.String()] = lost
		maps.Copy(restored.heads, c.heads)
		restored.mu.Unlock()
		restored.assertHeadsConsistent()
		restored.waitForReplication()
		if got := restored.nodes[0].View().Provinces[local].Head.Sequence; got <= lost.Sequence {
			t.Errorf("the head goes on at %d, want above %d", got, lost.Sequence)
		}
	})
}

// If no peer has more than the backup, every batch keeps its position and time after a restore.
func TestRestoreKeepsPositionsAndTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		peers := &fakePeers{}
		peers.copyPublishedData(t, c.waitForPublication())
		c.revokeHandleInBatch("second", 2)
		signed := c.world.Provinces[local].SignBatch(3, consensustest.Revocation("in no head yet"))
		receipt := consensustest.Must(c.leader().AppendBatch(t.Context(), signed))
		saved := takeBackup(t, c.nodes[0])
		_, view, err := backup.Inspect(bytes.NewReader(saved), vfs.NewMem(), "inspected", nil)
		if err != nil {
			t.Fatal(err)
		}

		if p := view.Provinces[local]; p.Head.Log.Size >= p.Log.Size {
			t.Fatalf("the backup's head pins %d of %d leaves, want leaves beyond it", p.Head.Log.Size, p.Log.Size)
		}

		c.stop(c.nodes[0])

		restored := c.startFromBackup(1, saved, repair.RestoreOptions{}, func(cfg *Config) { cfg.Federation = peers })
		peers.connectTo(restored)
		restored.waitForRecovery()
		again, err := restored.leader().AppendBatch(t.Context(), signed)
		if err != nil {
			t.Fatalf("after the recovery: AppendBatch() = %v, want nil", err)
		}

		if again.Position != receipt.Position {
			t.Errorf("after the recovery: Position = %v, want %v", again.Position, receipt.Position)
		}

		if again.RecordedAt != receipt.RecordedAt {
			t.Errorf("after the recovery: RecordedAt = %v, want %v", again.RecordedAt, receipt.RecordedAt)
		}

		restored.waitForPublication()
	})
}

// A recovering cluster accepts and signs nothing until enough provinces respond, and reports what
// it waits for.
func TestRecoveringClusterRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		m := c.waitForPublication()
		saved := takeBackup(t, m)
		sequenceBefore := m.View().Provinces[local].Head.Sequence
		c.stop(c.nodes[0])
		peers := &fakePeers{silent: true}
		restored := c.startFromBackup(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.Federation = peers
		})

		peers.connectTo(restored)
		restored.leader() // waits for the election
		time.Sleep(2 * time.Minute)
		province := c.world.Provinces[local]
		batch := province.SignBatch(2, consensustest.Revocation("refused"))
		_, batchErr := restored.follower().AppendBatch(t.Context(), batch)
		_, eventsErr := restored.leader().AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{
			consensustest.Revocation("refused"),
		})
		listErr := restored.leader().PublishTrustList(t.Context(), province.NextList(nil).Raw)
		for what, err := range map[string]error{
			"AppendBatch":      batchErr,
			"AppendEvents":     eventsErr,
			"PublishTrustList": listErr,
		} {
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

		v := restored.follower().View()
		got := v.Provinces[local]
		if got.Head.Sequence != sequenceBefore {
			t.Errorf("during the recovery: head sequence = %v, want %v", got.Head.Sequence, sequenceBefore)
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

		peers.mu.Lock()
		peers.silent = false
		peers.mu.Unlock()
		restored.waitForRecovery()
		restored.revokeHandleInBatch("taken", 2)
		restored.waitForPublication()
		restored.assertStatesEqual()
	})
}

// A running cluster starts a recovery when a peer shows it a local head that it has lost, or one
// that conflicts with its own. A forged head starts none.
func TestPeerShowsALostHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		saved := takeBackup(t, c.waitForPublication())
		c.revokeHandleInBatch("second", 2)
		peers := &fakePeers{}
		peers.copyPublishedData(t, c.waitForPublication())
		lost := peers.published.Head
		c.stop(c.nodes[0])

		options := repair.RestoreOptions{Force: true, NoOtherProvince: true}
		restored := c.startFromBackup(3, saved, options, func(cfg *Config) {
			cfg.HeadKeys = nil
			cfg.Federation = nil
		})

		restored.waitForRecovery()
		m := restored.leader()
		err := m.AcceptUpdate(t.Context(), registry.Update{Province: local, Head: withCorruptSignature(lost.Raw)})
		if err == nil {
			t.Error("AcceptUpdate(a forged local head) = nil, want a refusal")
		}

		if got := m.View().Recovery; got != nil {
			t.Errorf("Recovery after a forged head = %+v, want nil", got)
		}

		err = m.AcceptUpdate(t.Context(), registry.Update{Province: local, Head: lost.Raw})
		if err == nil {
			t.Error("AcceptUpdate(a bare own head) = nil, want a refusal")
		}

		restored.waitForReplication()
		for _, n := range restored.nodes {
			if u := n.View().Recovery; u == nil || !strings.Contains(u.Reason, fmt.Sprint("head ", lost.Sequence)) {
				t.Errorf("Recovery on %s = %+v, want because of head %d", n.id, u, lost.Sequence)
			}
		}

		// Another copy signed other heads under the same numbers.
		forked := c.startFromBackup(1, saved, repair.RestoreOptions{NoOtherProvince: true}, defaultConfig)
		forked.waitForRecovery()
		forked.revokeHandleInBatch("something else", 2)
		forked.waitFor("as many heads", func() bool {
			return forked.leader().View().Provinces[local].Head.Sequence >= lost.Sequence
		})

		forked.nodes[0].cfg.Federation = nil
		_ = forked.leader().AcceptUpdate(t.Context(), registry.Update{Province: local, Head: lost.Raw})
		if forked.leader().View().Recovery == nil {
			t.Fatal("a head that contradicts the local one did not start a recovery")
		}
	})
}

func withCorruptSignature(raw []byte) []byte {
	bad := bytes.Clone(raw)
	bad[bytes.Index(bad, []byte(`"sig":"`))+20] ^= 1
	return bad
}

// Only a new epoch resolves two contradictory own heads.
func TestConflictNeedsAnEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		firstLog := logState(c.waitForPublication(), local)
		saved := takeBackup(t, c.nodes[0])
		c.revokeHandleInBatch("second", 2)
		peers := &fakePeers{}
		peers.copyPublishedData(t, c.waitForPublication())
		c.stop(c.nodes[0])
		forked := c.startFromBackup(1, saved, repair.RestoreOptions{NoOtherProvince: true}, defaultConfig)
		forked.waitForRecovery()
		forked.revokeHandleInBatch("something else", 2)
		forked.waitFor("a contradiction", func() bool {
			_, contradicts := head.Contradicts(forked.leader().View().Provinces[local].Head, peers.published.Head)
			return contradicts
		})

		forkedBackup := takeBackup(t, forked.waitForPublication())
		forked.stop(forked.nodes[0])

		restored := c.startFromBackup(1, forkedBackup, repair.RestoreOptions{}, func(cfg *Config) {
			cfg.Federation = peers
		})

		peers.connectTo(restored)
		m := restored.leader()
		restored.waitFor("a request for a new epoch", func() bool {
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

		restored.startEpoch(local, firstLog)
		restored.waitForRecovery()
		province := c.world.Provinces[local]
		err := m.PublishTrustList(t.Context(), province.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		}).Raw)
		if err != nil {
			t.Fatal(err)
		}

		// Batch 2 had position 1 in both branches. It is appended again at a position that neither
		// can have used.
		got := restored.revokeHandleInBatch("third", 3)
		if got.Position < uint64(now()) {
			t.Errorf("batch 3 in the new epoch: Position = %v, want at least %v", got.Position, uint64(now()))
		}

		if got.LeafIndex != 2 {
			t.Errorf("batch 3 in the new epoch: LeafIndex = %d, want 2", got.LeafIndex)
		}

		restored.waitFor("a head of epoch 2", func() bool {
			h := m.View().Provinces[local].Head
			return h.Epoch == 2 && h.Log.Size == 3
		})
	})
}

// If a peer reports a foreign head during a recovery, the cluster rejects lower heads from then on,
// even if it could not fetch the reported one.
func TestRecoverySetsMinimumHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		saved := takeBackup(t, c.waitForPublication())
		c.stop(c.nodes[0])
		foreign := c.world.Provinces[consensustest.ForeignProvince]
		l := foreign.NextList(nil)
		foreign.NextHead(now(), nil)
		low := newFullUpdate(foreign, l)
		time.Sleep(time.Minute)
		foreign.NextHead(now(), nil)
		high := newFullUpdate(foreign, l)
		peers := &fakePeers{heads: [][]byte{high.Head}}
		restored := c.startFromBackup(1, saved, repair.RestoreOptions{}, func(cfg *Config) { cfg.Federation = peers })
		peers.connectTo(restored)
		restored.waitForRecovery()
		m := restored.leader()
		var refusal *trust.Refusal
		if err := m.AcceptUpdate(t.Context(), low); !errors.As(err, &refusal) || refusal.Code != trust.Rollback {
			t.Errorf("AcceptUpdate(below the minimum head) = %v, want rollback", err)
		}

		if err := m.AcceptUpdate(t.Context(), high); err != nil {
			t.Errorf("AcceptUpdate(the minimum head itself) = %v, want no error", err)
		}
	})
}
