package federation

import (
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A cluster with new keys cannot verify its former heads, so the peer's summary must suffice.
func TestStandingNamesAPeerThatIsAhead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		w.at[sh].reg.signHead(leaf(0, 10))
		later(time.Second)

		report := func(lead uint64, want ...trust.Province) {
			claimed := *w.at[sh].reg.View().Provinces[sh].Head
			claimed.Sequence += lead
			w.at[zj].reg.mu.Lock()
			w.at[zj].reg.change(sh, func(p *registry.Province) { p.Head = &claimed })
			w.at[zj].reg.mu.Unlock()
			later(2 * time.Minute)

			if _, ahead := w.at[sh].node.DisagreeingProvinces(); !slices.Equal(ahead, want) {
				t.Errorf("DisagreeingProvinces() with a lead of %d = %v ahead, want %v", lead, ahead, want)
			}
		}

		report(5, zj)
		report(0)
	})
}
