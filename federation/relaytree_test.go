package federation

import (
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
)

func TestParentOf(t *testing.T) {
	var members []trust.Province
	for i := range 34 {
		members = append(members, trust.Province(fmt.Sprintf("%d0000", 11+i)))
	}

	for _, origin := range members {
		childCounts := map[trust.Province]int{}
		for _, target := range members {
			if target != origin {
				childCounts[parentOf(members, origin, target)]++
			}

			ancestor := target
			for range 3 {
				ancestor = parentOf(members, origin, ancestor)
			}

			if ancestor != origin {
				t.Errorf("%s is more than three hops from %s", target, origin)
			}
		}

		for parent, count := range childCounts {
			if count != relayFanOut {
				t.Errorf("in the tree of %s, %s has %d children, want %d", origin, parent, count, relayFanOut)
			}
		}
	}
}

func TestRelayBudgetLastsOneLoad(t *testing.T) {
	cases := map[string]struct {
		pause      time.Duration
		batchCount int
		want       time.Duration
	}{
		"the load continues":          {10 * time.Second, 300, 0},
		"a new load after a pause":    {61 * time.Second, 1, maxRelayDelay},
		"the load lasts over an hour": {10 * time.Second, 361, maxRelayDelay},
	}
	for name, c := range cases {
		now := time.Now()
		var budget relayBudget
		budget.renew(now)
		budget.exhaust()

		for range c.batchCount {
			now = now.Add(c.pause)
			budget.renew(now)
		}

		if got := budget.remaining(); got != c.want {
			t.Errorf("%s: remaining() = %v, want %v", name, got, c.want)
		}
	}
}
