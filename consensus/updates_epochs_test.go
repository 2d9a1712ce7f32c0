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
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// startEpoch accepts a national list that starts the next epoch of a province from the given log
// state.
func (c *cluster) startEpoch(code trust.Province, state national.LogState) {
	c.t.Helper()
	c.world.NextNational(func(l *national.List) {
		for i := range l.Provinces {
			if l.Provinces[i].Code == code {
				l.Provinces[i].Epoch++
				l.Provinces[i].LogState = &state
			}
		}
	})

	if err := c.leader().AcceptNationalLists(c.t.Context(), c.world.RawNationalLists()); err != nil {
		c.t.Fatal(err)
	}
}

// A new epoch truncates the local log to the state that the coordinator names. Later batches are
// appended again at their positions, which corrections name, and head numbers restart.
func TestNewEpochTruncatesTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[local]
		m := c.leader()
		var logStates [4]national.LogState
		var signed [4][]byte
		for number := range uint64(4) {
			logStates[number] = logState(m, local)
			signed[number] = p.SignBatch(number+1, consensustest.Revocation(fmt.Sprint(number)))
			if _, err := m.AppendBatch(t.Context(), signed[number]); err != nil {
				t.Fatal(err)
			}

			time.Sleep(2 * time.Second)
		}

		c.startEpoch(local, logStates[2])
		leaves, err := m.Leaves(local, 0, 10, ampleBytes)
		if err != nil || len(leaves) != 4 {
			t.Fatalf("log after a new epoch = %d leaves, %v, want 4", len(leaves), err)
		}

		for i, want := range []uint64{0, 1, 2, 3} {
			if leaf := consensustest.Must(statuslog.ReadLeaf(leaves[i])); leaf.Position != want {
				t.Errorf("leaf %d after a new epoch stands at position %d, want %d", i, leaf.Position, want)
			}
		}

		assertEventCount(t, m, local, consensustest.Revocation("1"), 1)
		assertEventCount(t, m, local, consensustest.Revocation("2"), 1)
		old := m.View().Provinces[local].Head
		err = m.PublishTrustList(t.Context(), p.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		}).Raw)
		if err != nil {
			t.Fatal(err)
		}

		receipt, err := m.AppendBatch(t.Context(), signed[2])
		if err != nil {
			t.Fatalf("repeated batch: AppendBatch() = %v, want nil", err)
		}

		if receipt.Position != 2 {
			t.Errorf("repeated batch: Position = %d, want 2", receipt.Position)
		}

		if receipt.LeafIndex != 2 {
			t.Errorf("repeated batch: LeafIndex = %d, want 2", receipt.LeafIndex)
		}

		receipt, err = m.AppendBatch(t.Context(), p.SignBatch(5, consensustest.Revocation("4")))
		if err != nil {
			t.Fatalf("next batch: AppendBatch() = %v, want nil", err)
		}

		if receipt.Position != 4 {
			t.Errorf("next batch: Position = %d, want 4", receipt.Position)
		}

		if receipt.LeafIndex != 4 {
			t.Errorf("next batch: LeafIndex = %d, want 4", receipt.LeafIndex)
		}

		c.waitFor("a head of epoch 2", func() bool {
			h := m.View().Provinces[local].Head
			return h.Epoch == 2 && h.Log.Size == 5
		})

		h := m.View().Provinces[local].Head
		if h.Sequence > 3 {
			t.Errorf("head of epoch 2: Sequence = %d, want at most 3", h.Sequence)
		}

		if h.Issued < old.Issued {
			t.Errorf("head of epoch 2: Issued = %v, want at least %v", h.Issued, old.Issued)
		}

		c.startEpoch(local, logStates[0])
		c.waitForReplication()
		for _, member := range c.nodes {
			log := member.View().Provinces[local].Log
			if log.Size != 5 {
				t.Errorf("%s in epoch 3: log size = %d, want 5", member.id, log.Size)
			}

			if log.NextPosition != 5 {
				t.Errorf("%s in epoch 3: NextPosition = %d, want 5", member.id, log.NextPosition)
			}
		}

		assertEventCount(t, m, local, consensustest.Revocation("4"), 1)

		// A restarted node reads the same.
		c.stop(c.nodes[2])
		c.start(c.nodes[2])
		c.waitForReplication()
		c.assertStatesEqual()
	})
}

// A new epoch names a log root that the cluster does not have. The cluster reports that it has
// diverged, refuses batches and signs no head, but keeps its log.
func TestNewEpochWithADifferentLogStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[local]
		m := c.leader()
		if _, err := m.AppendBatch(t.Context(), p.SignBatch(1, consensustest.Revocation("a"))); err != nil {
			t.Fatal(err)
		}

		before := logState(c.waitForPublication(), local)
		c.startEpoch(local, national.LogState{Size: 1, Root: trust.Digest{9}})
		err := m.PublishTrustList(t.Context(), p.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		}).Raw)
		if err != nil {
			t.Fatal(err)
		}

		secondBatch := p.SignBatch(2, consensustest.Revocation("b"))
		if _, err := m.AppendBatch(t.Context(), secondBatch); refusalCode(err) != trust.NotReady {
			t.Errorf("AppendBatch() = %v, want %s", err, trust.NotReady)
		}

		time.Sleep(time.Minute)
		if h := m.View().Provinces[local].Head; h.Epoch != 1 {
			t.Errorf("a head of epoch %d was signed, want none", h.Epoch)
		}

		if got := logState(m, local); got != before {
			t.Errorf("log = %+v, want it kept as %+v", got, before)
		}

		if !m.View().Provinces[local].HasDiverged {
			t.Error("HasDiverged of the local province = false, want true: operators have to see it")
		}

		// Another epoch that names the actual log resolves it.
		c.startEpoch(local, before)
		if m.View().Provinces[local].HasDiverged {
			t.Error("HasDiverged after an epoch that names the local log = true, want false")
		}

		err = m.PublishTrustList(t.Context(), p.NextList(func(l *list.List) {
			l.Epoch = 3
			l.Number = 1
			l.Previous = trust.Digest{}
		}).Raw)
		if err != nil {
			t.Fatal(err)
		}

		r, err := m.AppendBatch(t.Context(), p.SignBatch(2, consensustest.Revocation("b")))
		if err != nil {
			t.Fatalf("AppendBatch() = %v, want nil", err)
		}

		if r.Position != 1 {
			t.Errorf("AppendBatch().Position = %d, want 1", r.Position)
		}

		c.assertStatesEqual()
	})
}

// A foreign log that differs from the named state is fetched again.
func TestNewEpochDropsAForeignLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		m := c.follower()
		l := p.NextList(nil)
		p.Append(now(), p.SignBatch(1, consensustest.Revocation("a")))
		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		other := p.ResetLog()
		other.Append(now(), other.SignBatch(1, consensustest.Revocation("b")))
		c.startEpoch(foreign, national.LogState{Size: 1, Root: other.Tree.Root()})
		c.waitForReplication()
		if got := logState(m, foreign); got.Size != 0 {
			t.Errorf("log of a province whose log is another one = %d leaves, want 0", got.Size)
		}

		if got := m.View().Age(foreign, now()); got.Freshness != registry.Unavailable {
			t.Errorf("a province without its log is %s, want unavailable: its revocations are not here", got.Freshness)
		}

		l = other.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		other.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(other, l)); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, consensustest.Revocation("a"), 0)
		assertEventCount(t, m, foreign, consensustest.Revocation("b"), 1)
		c.assertStatesEqual()
	})
}

func logState(m *node, p trust.Province) national.LogState {
	l := m.View().Provinces[p].Log
	return national.LogState{Size: l.Size, Root: l.Root}
}
