package consensus

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// appendRevocations appends n batches of one event to p's log.
func appendRevocations(p *consensustest.Province, n int) {
	for range n {
		number := uint64(len(p.Leaves) + 1)
		p.Append(now(), p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number))))
	}
}

// withLeafRange returns u with the leaves [from, to) of p.
func withLeafRange(u registry.Update, p *consensustest.Province, from, to int) registry.Update {
	u.FirstLeafIndex = uint64(from)
	u.Leaves = p.Leaves[from:to]
	return u
}

func stagedLog(m *node) registry.LogInfo { return m.View().Provinces[foreign].StagedLog }

// treeOfFirstLeaves returns the tree of a log's first n leaves.
func treeOfFirstLeaves(p *consensustest.Province, n int) *statuslog.Tree {
	t := statuslog.NewTree()
	for _, l := range p.Leaves[:n] {
		t.Append(l)
	}

	return t
}

// Staged leaves survive an election, a restart, a longer log, a new list and duplicate staging. The
// final head needs only the remaining leaves.
func TestStagedLeavesStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		first := p.NextList(nil)
		appendRevocations(p, 20)
		p.NextHead(now(), nil)
		m := c.leader()
		u := newFullUpdate(p, first)
		if err := m.StageLeaves(t.Context(), withLeafRange(u, p, 0, 9)); err != nil {
			t.Fatal(err)
		}

		// A second node of the cluster has fetched part of it, too.
		if err := c.follower().StageLeaves(t.Context(), withLeafRange(u, p, 5, 13)); err != nil {
			t.Fatal(err)
		}

		if err := c.follower().StageLeaves(t.Context(), withLeafRange(u, p, 2, 7)); err != nil {
			t.Fatal(err)
		}

		if got := refusalCode(m.StageLeaves(t.Context(), withLeafRange(u, p, 14, 16))); got != trust.Incomplete {
			t.Errorf("StageLeaves(beyond a gap) = %q, want %q", got, trust.Incomplete)
		}

		wrong := withLeafRange(u, p, 12, 14)
		wrong.Leaves = [][]byte{p.Leaves[13], p.Leaves[12]}
		if got := refusalCode(m.StageLeaves(t.Context(), wrong)); got != trust.RootMismatch {
			t.Errorf("StageLeaves(another leaf than the one staged) = %q, want %q", got, trust.RootMismatch)
		}

		c.waitForReplication()
		want := registry.LogInfo{Size: 13, Root: treeOfFirstLeaves(p, 13).Root()}
		if got := stagedLog(m); got != want {
			t.Fatalf("staged = %d leaves, root %s; want %d, %s", got.Size, got.Root, want.Size, want.Root)
		}

		c.stop(m) // the leader stops
		next := c.leader()
		c.start(m)
		c.waitForReplication()
		if got := stagedLog(m); got != want {
			t.Errorf("staged after a restart = %+v, want %+v", got, want)
		}

		time.Sleep(time.Minute)
		second := p.NextList(func(l *list.List) {
			a := &l.Anchors[policeAnchor]
			a.StatusKeys = append(append([]list.StatusKey{}, a.StatusKeys...), list.StatusKey{
				Key: consensustest.Key("late").Public(),
			})
		})

		late := statuslog.Batch{
			Province:  foreign,
			Authority: consensustest.Police,
			Number:    21,
			Time:      now(),
			Events:    []statuslog.Event{consensustest.Revocation("late")},
		}
		p.Append(now(), consensustest.Must(late.Sign(consensustest.Key("late"))))
		appendRevocations(p, 5)
		p.NextHead(now(), nil)
		u = newFullUpdate(p, second)
		if err := next.StageLeaves(t.Context(), withLeafRange(u, p, 13, 18)); err != nil {
			t.Fatal(err)
		}

		if err := next.AcceptUpdate(t.Context(), withLeafRange(u, p, 18, 26)); err != nil {
			t.Fatal(err)
		}

		for _, handle := range []string{"1", "10", "14", "20", "late", "26"} {
			assertEventCount(t, next, foreign, consensustest.Revocation(handle), 1)
		}

		v := next.View().Provinces[foreign]
		if v.Log.Size != 26 {
			t.Errorf("log size = %d, want 26", v.Log.Size)
		}

		if v.StagedLog.Size != 0 {
			t.Errorf("staged log size = %d, want 0", v.StagedLog.Size)
		}

		if len(v.IgnoredLeaves) != 0 {
			t.Errorf("number of ignored leaves = %d, want 0", len(v.IgnoredLeaves))
		}

		c.assertStatesEqual()
	})
}

// A revocation is staged, that is, stored ahead of its head, while its signing key is unlisted. It
// takes effect when a head is accepted whose trust list has the key.
func TestStagedLeafCountsUnderTheListInForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		first := p.NextList(nil)
		batch := statuslog.Batch{
			Province:  foreign,
			Authority: consensustest.Police,
			Number:    1,
			Time:      now(),
			Events:    []statuslog.Event{consensustest.Revocation("a")},
		}
		p.Append(now(), consensustest.Must(batch.Sign(consensustest.Key("late"))))
		p.NextHead(now(), nil)
		m := c.leader()
		if err := m.StageLeaves(t.Context(), newFullUpdate(p, first)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Minute)
		second := p.NextList(func(l *list.List) {
			a := &l.Anchors[policeAnchor]
			a.StatusKeys = append(append([]list.StatusKey{}, a.StatusKeys...), list.StatusKey{
				Key: consensustest.Key("late").Public(),
			})
		})

		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, second, 1)); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, consensustest.Revocation("a"), 1)
	})
}

// A head may pin a prefix of the staged leaves. The rest stays staged unless it is older than the
// head. The table gives the seconds between the head over 21 leaves and the recording of the other
// ten.
func TestHeadWithinWhatIsStaged(t *testing.T) {
	for name, secondsAfterHead := range map[string]trust.Time{"stays": 30, "goes": -5} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, defaultConfig)
				c.publishInitialLists()
				p := c.world.Provinces[foreign]
				l := p.NextList(nil)
				appendRevocations(p, 21)
				time.Sleep(time.Minute)
				lower := p.NextHead(now(), nil)
				issued := now()
				time.Sleep(time.Minute)
				for i := range 10 {
					batch := p.SignBatch(uint64(22+i), consensustest.Revocation(fmt.Sprint(22+i)))
					p.Append(issued+secondsAfterHead, batch)
				}

				p.NextHead(now(), nil)
				m := c.leader()
				u := newFullUpdate(p, l)
				if err := m.StageLeaves(t.Context(), withLeafRange(u, p, 0, 30)); err != nil {
					t.Fatal(err)
				}

				first := u
				first.Head = lower.Raw
				first.FirstLeafIndex = 21
				first.Leaves = nil
				if err := m.AcceptUpdate(t.Context(), first); err != nil {
					t.Fatal(err)
				}

				v := m.View().Provinces[foreign]
				if v.Log.Size != 21 {
					t.Errorf("log size = %d, want 21", v.Log.Size)
				}

				if v.Log.Root != treeOfFirstLeaves(p, 21).Root() {
					t.Errorf("log root = %v, want %v", v.Log.Root, treeOfFirstLeaves(p, 21).Root())
				}

				assertEventCount(t, m, foreign, consensustest.Revocation("21"), 1)
				assertEventCount(t, m, foreign, consensustest.Revocation("22"), 0)
				if secondsAfterHead < 0 {
					if v.StagedLog.Size != 0 {
						t.Errorf("staged = %d leaves, want none: they are older than the head that is missing them",
							v.StagedLog.Size)
					}

					got := refusalCode(m.AcceptUpdate(t.Context(), withLeafRange(u, p, 21, 31)))
					if got != trust.Rollback {
						t.Errorf("AcceptUpdate(leaves older than the head that was missing them) = %q, want %q",
							got, trust.Rollback)
					}

					return
				}

				if v.StagedLog.Size != 30 {
					t.Errorf("staged log size = %d, want 30", v.StagedLog.Size)
				}

				if v.StagedLog.Root != treeOfFirstLeaves(p, 30).Root() {
					t.Errorf("staged log root = %v, want %v", v.StagedLog.Root, treeOfFirstLeaves(p, 30).Root())
				}

				if err := m.AcceptUpdate(t.Context(), withLeafRange(u, p, 30, 31)); err != nil {
					t.Fatal(err)
				}

				assertEventCount(t, m, foreign, consensustest.Revocation("31"), 1)
				c.assertStatesEqual()
			})
		})
	}
}

// Staged leaves of a false log are deleted completely when the true one arrives.
func TestStagedLeavesOfADifferentLogAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		appendRevocations(p, 20)
		p.NextHead(now(), nil)
		m := c.leader()
		u := newFullUpdate(p, l)
		other := u
		other.Leaves = nil
		for i := range 12 {
			other.Leaves = append(
				other.Leaves,
				statuslog.Leaf{
					Position: uint64(i),
					Recorded: now(),
					RawBatch: p.SignBatch(uint64(i+1), consensustest.Revocation(fmt.Sprint("other ", i))),
				}.Marshal(),
			)
		}

		if err := m.StageLeaves(t.Context(), other); err != nil {
			t.Fatal(err)
		}

		if err := m.AcceptUpdate(t.Context(), u); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, consensustest.Revocation("20"), 1)
		assertEventCount(t, m, foreign, consensustest.Revocation("other 3"), 0)

		// Without leaves, all is dropped.
		time.Sleep(time.Minute)
		appendRevocations(p, 3)
		p.NextHead(now(), nil)
		u = newUpdateFromLeaf(p, noList, 20)
		if err := m.StageLeaves(t.Context(), withLeafRange(u, p, 20, 22)); err != nil {
			t.Fatal(err)
		}

		before := m.stateDigest(t)
		if err := m.StageLeaves(t.Context(), withLeafRange(u, p, 20, 20)); err != nil {
			t.Fatal(err)
		}

		if got := stagedLog(m).Size; got != 0 {
			t.Errorf("after a call without leaves: staged log size = %d, want 0", got)
		}

		if m.stateDigest(t) == before {
			t.Error("after a call without leaves: the database is unchanged")
		}

		if err := m.AcceptUpdate(t.Context(), u); err != nil {
			t.Fatal(err)
		}
	})
}

// Every served subtree of a local or foreign log verifies against the root of every size that a
// head could pin.
func TestSubtreesServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		appendRevocations(p, 45)
		p.NextHead(now(), nil)
		u := newFullUpdate(p, l)
		if err := m.StageLeaves(t.Context(), withLeafRange(u, p, 0, 19)); err != nil {
			t.Fatal(err)
		}

		if s, err := m.Subtree(foreign, 16, 2, 0, ampleBytes); s != nil || err != nil {
			t.Errorf("Subtree of staged leaves = %v, %v; want none", s, err)
		}

		if err := m.AcceptUpdate(t.Context(), withLeafRange(u, p, 19, 45)); err != nil {
			t.Fatal(err)
		}

		for i := range 21 {
			batch := c.world.Provinces[local].SignBatch(uint64(i+1), consensustest.Revocation(fmt.Sprint(i)))
			_, err := m.AppendBatch(t.Context(), batch)
			if err != nil {
				t.Fatal(err)
			}
		}

		for code, size := range map[trust.Province]uint64{foreign: 45, local: 21} {
			leaves, err := m.Leaves(code, 0, size, ampleBytes)
			if err != nil || uint64(len(leaves)) != size {
				t.Fatalf("Leaves(%s) = %d, %v; want %d", code, len(leaves), err, size)
			}

			tree := statuslog.NewTree()
			for at := uint64(1); at <= size; at++ {
				tree.Append(leaves[at-1])
				assertSubtreesVerify(t, m, code, at, tree.Root())
			}

			if s, err := m.Subtree(code, size+1, 0, 0, ampleBytes); s != nil || err != nil {
				t.Errorf("Subtree(%s, a longer log) = %v, %v; want none", code, s, err)
			}
		}

		// As much as fits, and a leaf always.
		for _, tt := range []struct{ maxBytes, wantLeaves int }{
			{maxBytes: 1 << 20, wantLeaves: 32},
			{maxBytes: len(p.Leaves[0]) * 20, wantLeaves: 16},
			{maxBytes: len(p.Leaves[0]) * 2, wantLeaves: 2},
			{maxBytes: 1, wantLeaves: 1},
		} {
			s, err := m.Subtree(foreign, 45, 5, 0, tt.maxBytes)
			if err != nil {
				t.Fatalf("Subtree(at most %d bytes) = %v, want nil", tt.maxBytes, err)
			}

			if len(s.Leaves) < tt.wantLeaves/2 || len(s.Leaves) > tt.wantLeaves {
				t.Errorf("Subtree(at most %d bytes) = %d leaves, want about %d",
					tt.maxBytes, len(s.Leaves), tt.wantLeaves)
			}
		}
	})
}

func assertSubtreesVerify(t *testing.T, m *node, code trust.Province, size uint64, root trust.Digest) {
	t.Helper()
	for level := uint(0); 1<<level <= size; level++ {
		for index := range size >> level {
			s, err := m.Subtree(code, size, level, index, ampleBytes)
			if err != nil {
				t.Fatalf("Subtree(%s, %d, level %d, %d): error = %v, want nil", code, size, level, index, err)
			}

			if s == nil {
				t.Fatalf("Subtree(%s, %d, level %d, %d): the subtree is nil", code, size, level, index)
			}

			if s.Level != level {
				t.Fatalf("Subtree(%s, %d, level %d, %d): Level = %v, want %v",
					code, size, level, index, s.Level, level)
			}

			if _, err := s.Verify(size, root); err != nil {
				t.Fatalf("Verify(subtree %d of level %d of %d leaves of %s) = %v", index, level, size, code, err)
			}
		}
	}
}
