package consensus

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A signed foreign trust list that drops its entries is accepted, and flagged on every node until a
// list restores them. The local cluster would not publish such a list.
func TestListThatEmptiesItselfIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		acceptListAndReadDropped := func(change func(*list.List)) string {
			t.Helper()
			time.Sleep(time.Second)
			l := p.NextList(change)
			p.NextHead(now(), nil)
			if err := c.follower().AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
				t.Fatal(err)
			}

			c.assertStatesEqual()
			return c.leader().View().Provinces[foreign].DroppedEntries
		}

		if got := acceptListAndReadDropped(nil); got != "" {
			t.Errorf("DroppedEntries after the first list = %q, want nothing", got)
		}

		allAnchors := p.Lists[0].Anchors
		dropped := acceptListAndReadDropped(func(l *list.List) { l.Anchors = nil })
		if !strings.Contains(dropped, "anchor labour was removed") {
			t.Errorf("DroppedEntries after an empty list = %q, want the first anchor that vanished", dropped)
		}

		got := acceptListAndReadDropped(func(l *list.List) { l.Anchors = allAnchors[1:] })
		if !strings.Contains(got, "trust list 3 against 1") {
			t.Errorf("DroppedEntries after half of it is back = %q, want list 3 compared with list 1", got)
		}

		c.stop(c.nodes[0])
		c.start(c.nodes[0])
		if got := acceptListAndReadDropped(func(l *list.List) { l.Anchors = allAnchors }); got != "" {
			t.Errorf("DroppedEntries after all is back = %q, want nothing", got)
		}

		localProvince := c.world.Provinces[local]
		empty := localProvince.NextList(func(l *list.List) { l.Anchors = nil })
		if got := refusalCode(c.leader().PublishTrustList(t.Context(), empty.Raw)); got != trust.WrongSuccession {
			t.Errorf("PublishTrustList(own list without anchors) = %q, want %q", got, trust.WrongSuccession)
		}
	})
}
