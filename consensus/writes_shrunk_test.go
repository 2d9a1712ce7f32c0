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
		c := startCluster(t, 3, nil)
		c.begin()
		p := c.world.Provinces[foreign]
		accept := func(change func(*list.List)) string {
			t.Helper()
			time.Sleep(time.Second)
			l := p.NextList(change)
			p.NextHead(now(), nil)
			if err := c.follower().AcceptUpdate(t.Context(), update(p, l, 0)); err != nil {
				t.Fatal(err)
			}

			c.checkEqual()
			return c.leader().View().Provinces[foreign].DroppedEntries
		}

		if got := accept(nil); got != "" {
			t.Errorf("Shrunk after the first list = %q, want nothing", got)
		}

		whole := p.Lists[0].Anchors
		if got := accept(func(l *list.List) { l.Anchors = nil }); !strings.Contains(got, "anchor labour was removed") {
			t.Errorf("Shrunk after an empty list = %q, want the first anchor that vanished", got)
		}

		got := accept(func(l *list.List) { l.Anchors = whole[1:] })
		if !strings.Contains(got, "trust list 3 against 1") {
			t.Errorf("Shrunk after half of it is back = %q, want list 3 compared with list 1", got)
		}

		c.stop(c.nodes[0])
		c.start(c.nodes[0])
		if got := accept(func(l *list.List) { l.Anchors = whole }); got != "" {
			t.Errorf("Shrunk after all is back = %q, want nothing", got)
		}

		own := c.world.Provinces[own]
		empty := own.NextList(func(l *list.List) { l.Anchors = nil })
		if got := codeOf(c.leader().PublishTrustList(t.Context(), empty.Raw)); got != trust.WrongSuccession {
			t.Errorf("PublishTrustList(own list without anchors) = %q, want %q", got, trust.WrongSuccession)
		}
	})
}
