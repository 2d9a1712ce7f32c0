package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// An outdated node applies the national list that raises the format version and nothing after it,
// whichever node leads. It catches up after an upgrade.
func TestOutdatedNodeWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const next = national.NewestFormatVersion + 1
		maxFormatVersions := map[string]int{"n1": next, "n2": next, "n3": next - 1}
		c := startCluster(t, 3, func(cfg *Config) { cfg.MaxFormatVersion = maxFormatVersions[cfg.NodeID] })
		c.publishInitialLists()
		old := c.nodes[2]
		raise := c.world.NextNational(func(l *national.List) { l.Policy.FormatVersion = next })
		if err := c.leader().AcceptNationalLists(t.Context(), [][]byte{raise.Raw}); err != nil && c.leader() != old {
			t.Fatal(err)
		}

		c.waitFor("the list on the old node", func() bool { return old.View().UnsupportedFormatVersion() == next })
		stalledIndex := old.View().AppliedIndex
		err := old.PublishTrustList(t.Context(), c.world.Provinces[local].NextList(nil).Raw)
		if refusalCode(err) != trust.NotReady {
			t.Errorf("PublishTrustList() on an outdated node = %v, want %s", err, trust.NotReady)
		}

		c.waitFor("a leader that takes writes", func() bool { return c.leader() != old })
		newer := c.leader()
		if err := newer.PublishTrustList(t.Context(), c.world.Provinces[local].NextList(nil).Raw); err != nil {
			t.Fatalf("PublishTrustList() beside an outdated node = %v", err)
		}

		time.Sleep(time.Minute)
		if got := old.View().AppliedIndex; got != stalledIndex {
			t.Errorf("the outdated node stands at entry %d, want %d: it does not know the rules for later entries",
				got, stalledIndex)
		}

		age := old.View().NationalAge(consensustest.StartTime)
		if got := newer.View().UnsupportedFormatVersion(); got != 0 {
			t.Errorf("UnsupportedFormatVersion() on an upgraded node = %d, want 0", got)
		}

		if old.replica.Supervisor().Failure() != nil {
			t.Errorf("the outdated node stopped: %v (NationalAge() = %v)", old.replica.Supervisor().Failure(), age)
		}

		c.stop(old)
		maxFormatVersions["n3"] = next
		c.start(old)
		c.waitForReplication()
		c.assertStatesEqual()
	})
}
