package consensus

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/trust/registry/national"
)

// An older reader refuses a whole command or response if it cannot read one of its lists, so the list
// that raises the format version must be the last of both.
func TestListThatRaisesTheFormatEndsItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const next = national.NewestFormatVersion + 1
		maxFormatVersions := map[string]int{"n1": next, "n2": next, "n3": next}
		c := startCluster(t, 3, func(cfg *Config) { cfg.MaxFormatVersion = maxFormatVersions[cfg.NodeID] })
		c.publishInitialLists()
		old := c.nodes[2]
		c.stop(old)
		maxFormatVersions["n3"] = next - 1

		before := c.world.NextNational(nil)
		raising := c.world.NextNational(func(l *national.List) { l.Policy.FormatVersion = next })
		raise := func(l *national.List) { l.Policy.FormatVersion = next }
		chain := [][]byte{before.Raw, raising.Raw, c.world.NextNational(raise).Raw, c.world.NextNational(raise).Raw}
		c.waitFor("the lists", func() bool { return c.leader().AcceptNationalLists(t.Context(), chain) == nil })

		for from, wantCount := range map[uint64]int{before.Sequence: 2, raising.Sequence: 1, raising.Sequence + 1: 2} {
			lists, err := c.leader().NationalChain(from, national.MaxBytes)
			if err != nil || len(lists) != wantCount {
				t.Errorf("NationalChain(%d) = %d lists, %v; want %d", from, len(lists), err, wantCount)
			}
		}

		c.start(old)
		c.waitFor("the outdated node", func() bool { return old.View().UnsupportedFormatVersion() == next })
		if got := old.View().National.Sequence; got != raising.Sequence {
			t.Errorf("the outdated node has applied national list %d, want %d", got, raising.Sequence)
		}
	})
}

func TestFormatVersionsOfTheOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const next = national.NewestFormatVersion + 1
		maxFormatVersions := map[string]int{"n1": next, "n2": next, "n3": next - 1}
		c := startCluster(t, 3, func(cfg *Config) { cfg.MaxFormatVersion = maxFormatVersions[cfg.NodeID] })
		waitForVersions := func(what string, want ...uint64) {
			c.waitFor(what, func() bool {
				return slices.Equal(slices.Sorted(slices.Values(c.nodes[0].Cluster().FormatVersions())), want)
			})
		}

		waitForVersions("the version of the outdated member", next-1, next)
		c.stop(c.nodes[2])
		waitForVersions("no version for a member that is down", 0, next)
		maxFormatVersions["n3"] = next
		c.start(c.nodes[2])
		waitForVersions("the version after the upgrade", next, next)
	})
}
