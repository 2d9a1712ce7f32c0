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
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		p.NextList(nil)
		h := p.NextHead(now(), func(h *head.Head) { h.NationalList.Sequence = 99 })
		reports := []HeadReport{{Province: foreign, Heads: [][]byte{h.Raw}}}
		v := c.leader().View()
		if got := leader.NewerNationalSequence(v, reports); got != 0 {
			t.Errorf("NewerNationalSequence() = %d on the word of one province, want 0", got)
		}

		recovering := *v
		recovering.Recovery = new(registry.Recovery)
		result := c.leader().leader.Recoverer.Evaluate(&recovering, reports)
		if !strings.HasPrefix(result.Problem, "waiting for 330000") {
			t.Errorf("Evaluate() = %+v, want to wait until the list arrives or an operator gives the province up",
				result)
		}

		signed := consensustest.Must(localHeadNamingNationalList(c, 98).Sign(c.world.Provinces[local].HeadKey()))
		ours := consensustest.Must(head.Read(signed))
		localHeadReport := HeadReport{Province: foreign, Heads: [][]byte{ours.Raw}}
		got := leader.NewerNationalSequence(v, append(reports, localHeadReport))
		if got != 98 {
			t.Errorf("NewerNationalSequence() = %d where a head of this cluster names 98, want that", got)
		}
	})
}

// A recovery that ignored the heads of a replaced key would lose their leaves and contradict them.
// It therefore waits, unless the province that reported such a head is skipped.
func TestRecoveryWaitsForHeadsOfAReplacedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		lost := localHeadNamingNationalList(c, 1)
		lost.Sequence = 9
		reports := []HeadReport{{Province: foreign, Heads: [][]byte{consensustest.Must(lost.Sign(trusttest.NewKey()))}}}
		recovering := *c.leader().View()
		for _, skipped := range [][]trust.Province{nil, {foreign}} {
			recovering.Recovery = &registry.Recovery{SkippedProvinces: skipped}
			result := c.leader().leader.Recoverer.Evaluate(&recovering, reports)
			if got, want := strings.Contains(result.Problem, "no longer listed"), skipped == nil; got != want {
				t.Errorf("Evaluate() without %v = %+v, want to wait for the key: %v", skipped, result, want)
			}
		}
	})
}

// Peers delete the leaves that a new epoch truncates, so a restored cluster would silently treat
// their credentials as valid. The recovery reports the loss and waits until an operator accepts it.
// The new epoch keeps one leaf, and the operator accepts the loss by skipping the local province.
func TestRecoveryNamesLeavesThatAnEpochTruncated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		v := *c.leader().View()
		p := *v.Provinces[local]
		entry := *p.Entry
		entry.Epoch++
		entry.LogState = &national.LogState{Size: 1}
		p.Entry = &entry
		v.Provinces = maps.Clone(v.Provinces)
		v.Provinces[local] = &p
		for _, row := range []struct {
			publishedLeaves uint64
			skipped         []trust.Province
			wantWait        bool
		}{
			{publishedLeaves: 2, skipped: []trust.Province{foreign}, wantWait: true},
			{publishedLeaves: 1, skipped: []trust.Province{foreign}, wantWait: false},
			{publishedLeaves: 2, skipped: []trust.Province{foreign, local}, wantWait: false},
		} {
			old := localHeadNamingNationalList(c, 1)
			old.Log.Size = row.publishedLeaves
			old.Log.Root = trust.Digest{1}
			reports := []HeadReport{{
				Province: foreign,
				Heads:    [][]byte{consensustest.Must(old.Sign(trusttest.NewKey()))},
			}}
			v.Recovery = &registry.Recovery{SkippedProvinces: row.skipped}
			result := c.leader().leader.Recoverer.Evaluate(&v, reports)
			if strings.Contains(result.Problem, "has truncated published leaves") != row.wantWait {
				t.Errorf("Evaluate() of a head with %d leaves, without %v = %+v, want to wait: %v",
					row.publishedLeaves, row.skipped, result, row.wantWait)
			}
		}

		assertRefused(t, "GiveUp(own) outside a recovery",
			c.leader().Cluster().GiveUpOnProvince(t.Context(), local), state.Conflict)
	})
}

// One confirmation publishes a batch, so a recovery waits for every province that may have given
// one. That includes a province that is down and one that was suspended after the backup, but not
// one that was suspended before it.
func TestRecoveryAwaitsEveryPossibleConfirmer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		publishNationalList := func(change func(*national.List)) {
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
			responding      = "340000"
			down            = "350000"
			suspendedBefore = "360000"
			suspendedAfter  = "370000"
		)
		for _, code := range []trust.Province{responding, down, suspendedBefore, suspendedAfter} {
			c.world.Admit(code)
		}

		publishNationalList(nil)
		publishNationalList(suspend(suspendedBefore))
		c.revokeHandleInBatch("first", 1)
		saved := takeBackup(t, c.waitForPublication())
		c.stop(c.nodes[0])

		c = c.startFromBackup(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.Federation = respondingProvinces{foreign, responding}
		})

		publishNationalList(suspend(suspendedAfter))
		for _, step := range []struct {
			wantProblem string
			giveUp      trust.Province
		}{
			{wantProblem: "waiting for 350000, 370000:", giveUp: down},
			{wantProblem: "waiting for 370000:", giveUp: suspendedAfter},
		} {
			c.waitFor(step.wantProblem, func() bool {
				u := c.leader().View().Recovery
				return u != nil && strings.HasPrefix(u.Problem, step.wantProblem)
			})

			if err := c.follower().Cluster().GiveUpOnProvince(t.Context(), step.giveUp); err != nil {
				t.Fatal(err)
			}
		}

		c.waitForRecovery()
		assertRefused(t, "GiveUp() after the recovery",
			c.leader().Cluster().GiveUpOnProvince(t.Context(), responding), state.Conflict)
		c.assertStatesEqual()
	})
}

// A follower that is cut off from its cluster may be missing the head that its province confirmed,
// so its answer does not end a recovery.
func TestRecoveryDoesNotCountALaggingPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		v := *c.waitForPublication().View()
		v.Recovery = &registry.Recovery{}
		s := leader.NewRecoverer(Config{Clock: time.Now}, nil, nil)
		reports := []HeadReport{{Province: foreign, IsLagging: true}}
		if got := s.Evaluate(&v, reports).Problem; !strings.HasPrefix(got, "waiting for "+string(foreign)) {
			t.Errorf("Evaluate(a lagging peer) = %q, want a wait for its province", got)
		}

		if got := s.Evaluate(&v, append([]HeadReport{{Province: foreign}}, reports...)).Problem; got != "" {
			t.Errorf("Evaluate(a current and a lagging peer) = %q, want no obstacle", got)
		}
	})
}

// respondingProvinces is a Federation whose provinces respond, but report no heads.
type respondingProvinces []trust.Province

func (a respondingProvinces) QueryHeads(context.Context, bool) (all []HeadReport) {
	for _, code := range a {
		all = append(all, HeadReport{Province: code})
	}

	return all
}

// localHeadNamingNationalList is the cluster's last head as if it had named another national list.
func localHeadNamingNationalList(c *cluster, national uint64) *head.Head {
	h := c.waitForPublication().View().Provinces[local].Head.Head
	h.NationalList.Sequence = national
	return &h
}
