package consensus

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A province that names a nonexistent national list delays a recovery only as a silent one does.
func TestRecoveryPastAnInventedNationalList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		p := c.world.Provinces[foreign]
		p.NextList(nil)
		h := p.NextHead(now(), func(h *head.Head) { h.NationalList.Sequence = 99 })
		heard := []HeadReport{{Province: foreign, Heads: [][]byte{h.Raw}}}
		v := c.leader().View()
		if got := leader.NewerNationalSequence(v, heard); got != 0 {
			t.Errorf("laterNational = %d on the word of one province, want 0", got)
		}

		recovering := *v
		recovering.Recovery = new(registry.Recovery)
		found := c.leader().leader.Recoverer.Evaluate(&recovering, heard)
		if !strings.HasPrefix(found.Problem, "waiting for 330000") {
			t.Errorf("Evaluate() = %+v, want to wait until the list arrives or an operator gives the province up",
				found)
		}

		ours := consensustest.Must(head.Read(consensustest.Must(ownHead(c, 98).Sign(c.world.Provinces[own].HeadKey()))))
		got := leader.NewerNationalSequence(v, append(heard, HeadReport{Province: foreign, Heads: [][]byte{ours.Raw}}))
		if got != 98 {
			t.Errorf("laterNational = %d where a head of this cluster names 98, want that", got)
		}
	})
}

// A recovery that ignored the heads of a replaced key would lose their leaves and contradict them.
func TestRecoveryWaitsForHeadsOfAReplacedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		lost := ownHead(c, 1)
		lost.Sequence = 9
		heard := []HeadReport{{Province: foreign, Heads: [][]byte{consensustest.Must(lost.Sign(trusttest.NewKey()))}}}
		recovering := *c.leader().View()
		for _, without := range [][]trust.Province{nil, {foreign}} {
			recovering.Recovery = &registry.Recovery{SkippedProvinces: without}
			found := c.leader().leader.Recoverer.Evaluate(&recovering, heard)
			if got, want := strings.Contains(found.Problem, "no longer listed"), without == nil; got != want {
				t.Errorf("Evaluate() without %v = %+v, want to wait for the key: %v", without, found, want)
			}
		}
	})
}

// The peers remove the leaves that a new epoch truncates. A restored cluster would call their
// credentials valid without a word.
func TestRecoveryNamesLeavesThatAnEpochTruncated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		v := *c.leader().View()
		p := *v.Provinces[own]
		entry := *p.Entry
		entry.Epoch++
		entry.LogState = &national.LogState{Size: 1}
		p.Entry = &entry
		v.Provinces = maps.Clone(v.Provinces)
		v.Provinces[own] = &p
		for _, row := range []struct {
			leaves  uint64
			without []trust.Province
			want    bool
		}{
			{2, []trust.Province{foreign}, true},
			{1, []trust.Province{foreign}, false},
			{2, []trust.Province{foreign, own}, false},
		} {
			old := ownHead(c, 1)
			old.Log.Size = row.leaves
			old.Log.Root = trust.Digest{1}
			heard := []HeadReport{{
				Province: foreign,
				Heads:    [][]byte{consensustest.Must(old.Sign(trusttest.NewKey()))},
			}}
			v.Recovery = &registry.Recovery{SkippedProvinces: row.without}
			found := c.leader().leader.Recoverer.Evaluate(&v, heard)
			if strings.Contains(found.Problem, "has truncated published leaves") != row.want {
				t.Errorf("Evaluate() of a head with %d leaves, without %v = %+v, want to wait: %v",
					row.leaves, row.without, found, row.want)
			}
		}

		wantCode(t, "GiveUp(own) outside a recovery",
			c.leader().Cluster().GiveUpOnProvince(t.Context(), own), state.Conflict)
	})
}

// One confirmation publishes a batch, so a recovery waits for every province that may have given one.
func TestRecoveryAwaitsEveryPossibleConfirmer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		publish := func(change func(*national.List)) {
			time.Sleep(time.Second)
			c.world.NextNational(change)
			if err := c.leader().AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
				t.Fatal(err)
			}
		}

		suspend := func(code trust.Province) func(*national.List) {
			return func(l *national.List) {
				p := &l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool {
					return p.Code == code
				})]

				p.History = []national.Period{{Status: p.Status, Since: p.Since}}
				p.Status = national.Suspended
				p.Since = now()
				p.Reason = "test"
			}
		}

		const (
			second = "340000"
			down   = "350000"
			gone   = "360000"
			late   = "370000"
		)
		for _, code := range []trust.Province{second, down, gone, late} {
			c.world.Admit(code)
		}

		publish(nil)
		publish(suspend(gone))
		c.push(1, "first")
		saved := backupOf(t, c.published())
		c.stop(c.nodes[0])

		c = c.restored(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.Federation = answering{foreign, second}
		})

		publish(suspend(late))
		for _, step := range []struct {
			awaited string
			giveUp  trust.Province
		}{{"waiting for 350000, 370000:", down}, {"waiting for 370000:", late}} {
			c.eventually(step.awaited, func() bool {
				u := c.leader().View().Recovery
				return u != nil && strings.HasPrefix(u.Problem, step.awaited)
			})

			if err := c.follower().Cluster().GiveUpOnProvince(t.Context(), step.giveUp); err != nil {
				t.Fatal(err)
			}
		}

		c.awaitRecovery()
		wantCode(t, "GiveUp() after the recovery",
			c.leader().Cluster().GiveUpOnProvince(t.Context(), second), state.Conflict)
		c.checkEqual()
	})
}

// A follower that is cut off from its cluster may be missing the head that its province confirmed, so its
// answer does not end a recovery.
func TestRecoveryDoesNotCountALaggingPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		v := *c.published().View()
		v.Recovery = &registry.Recovery{}
		s := leader.NewRecoverer(Config{Clock: time.Now}, nil, nil)
		heard := []HeadReport{{Province: foreign, IsLagging: true}}
		if got := s.Evaluate(&v, heard).Problem; !strings.HasPrefix(got, "waiting for "+string(foreign)) {
			t.Errorf("Evaluate(a lagging peer) = %q, want a wait for its province", got)
		}

		if got := s.Evaluate(&v, append([]HeadReport{{Province: foreign}}, heard...)).Problem; got != "" {
			t.Errorf("Evaluate(a current and a lagging peer) = %q, want no obstacle", got)
		}
	})
}

// answering is the provinces that respond, without any head that the cluster is missing.
type answering []trust.Province

func (a answering) QueryHeads(context.Context, bool) (all []HeadReport) {
	for _, code := range a {
		all = append(all, HeadReport{Province: code})
	}

	return all
}

// ownHead is the cluster's last head as if it had named another national list.
func ownHead(c *cluster, national uint64) *head.Head {
	h := c.published().View().Provinces[own].Head.Head
	h.NationalList.Sequence = national
	return &h
}
