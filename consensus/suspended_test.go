package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust/registry/national"
)

// A suspended hosted jurisdiction gets no new heads, so that its last one can be named at its withdrawal. The host's heads continue.
func TestSuspendedJurisdictionGetsNoHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		m := c.leader()
		stand := func(status national.Status) {
			t.Helper()
			c.world.NextNational(func(n *national.List) {
				i := slices.IndexFunc(n.Provinces, func(p national.Province) bool { return p.Code == hosted })
				p := &n.Provinces[i]
				p.History = append(slices.Clone(p.History), national.Period{Status: p.Status, Since: p.Since})
				p.Status, p.Since = status, now()
			})
			if err := m.AdoptNational(t.Context(), c.world.Raws()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		sequence := func() [2]uint64 {
			v := m.View()
			return [2]uint64{v.Provinces[hosted].Head.Sequence, v.Provinces[own].Head.Sequence}
		}
		time.Sleep(time.Second)
		stand(national.Suspended)
		before := sequence()
		time.Sleep(5 * time.Minute)
		if after := sequence(); after[0] != before[0] || after[1] <= before[1] {
			t.Errorf("heads of the suspended jurisdiction and of its host after 5 minutes = %d, were %d, want only the host's to rise", after, before)
		}
		stand(national.Admitted)
		if after := sequence(); after[0] <= before[0] {
			t.Errorf("head of the jurisdiction after it was admitted again = %d, want above %d", after[0], before[0])
		}
	})
}
