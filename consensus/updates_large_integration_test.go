//go:build integration

package consensus

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A foreign log has many leaves signed with an unlisted key. When a new trust list adds the key,
// their revocations take effect. The leaves are marked as verified in commands of bounded size, so
// that other writes are not delayed.
func TestLeavesAreMarkedInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const leaves = state.MaxVerifiedLeaves + 100
		var mu sync.Mutex
		var marked []int
		c := startCluster(t, 1, func(cfg *Config) {
			cfg.CommandFilter = func(command any) error {
				mu.Lock()
				defer mu.Unlock()

				switch x := command.(type) {
				case *state.MarkLeavesVerified:
					marked = append(marked, len(x.VerifiedIndexes))
				case *state.AcceptUpdate:
					marked = append(marked, len(x.VerifiedIndexes))
				}

				return nil
			}
		})

		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		lateKey := consensustest.Key("late")
		l := p.NextList(nil)
		for number := range uint64(leaves) {
			batch := statuslog.Batch{
				Province:  foreign,
				Authority: consensustest.Police,
				Number:    number + 1,
				Time:      now(),
				Events:    []statuslog.Event{consensustest.Revocation(fmt.Sprint(number))},
			}
			p.Append(now(), consensustest.Must(batch.Sign(lateKey)))
		}

		p.NextHead(now(), nil)
		m := c.leader()
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		l = p.NextList(func(l *list.List) {
			a := &l.Anchors[policeAnchor]
			a.StatusKeys = append(append([]list.StatusKey{}, a.StatusKeys...), list.StatusKey{Key: lateKey.Public()})
		})

		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, l, leaves)); err != nil {
			t.Fatal(err)
		}

		if want := []int{0, state.MaxVerifiedLeaves, 100}; !slices.Equal(marked, want) {
			t.Errorf("commands mark %d leaves, want %d", marked, want)
		}

		if n := len(m.View().Provinces[foreign].IgnoredLeaves); n != 0 {
			t.Errorf("%d leaves do not count, want none", n)
		}

		for _, number := range []int{0, state.MaxVerifiedLeaves - 1, state.MaxVerifiedLeaves, leaves - 1} {
			assertEventCount(t, m, foreign, consensustest.Revocation(fmt.Sprint(number)), 1)
		}
	})
}

// A log that is too large for one command is staged in pieces, which have no effect until the head
// is accepted.
func TestLargeLogIsStaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		for number := range uint64(20) {
			var events []statuslog.Event
			for i := range 2500 {
				e := consensustest.Revocation(fmt.Sprintf("%d %d", number, i))
				e.Reason = "a reason that is long enough to fill the batch with bytes, 中文 included, up to about two hundred bytes each"
				events = append(events, e)
			}

			p.Append(now(), p.SignBatch(number+1, events...))
		}

		p.NextHead(now(), nil)
		m := c.leader()
		u := newFullUpdate(p, l)

		// Stage the start of a log that is never completed.
		wrong := statuslog.Leaf{
			Position: 0,
			Recorded: now(),
			RawBatch: p.SignBatch(1, consensustest.Revocation("wrong")),
		}.Marshal()
		piece := u
		piece.Leaves = [][]byte{wrong}
		if err := m.StageLeaves(t.Context(), piece); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, consensustest.Revocation("wrong"), 0)
		if err := m.AcceptUpdate(t.Context(), u); err != nil {
			t.Fatal(err)
		}

		if got := m.View().Provinces[foreign].Log.Size; got != 20 {
			t.Errorf("log size = %d, want 20", got)
		}

		assertEventCount(t, m, foreign, consensustest.Revocation("19 2499"), 1)
		assertEventCount(t, m, foreign, consensustest.Revocation("wrong"), 0)
		c.assertStatesEqual()
	})
}
