package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A subject key that a trust list drops is reported as missing, so that the revocations under that
// key do not silently disappear.
func TestDroppedSubjectKeyIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		first := trust.Digest{1}
		second := trust.Digest{2}
		for _, step := range []struct {
			current trust.Digest
			earlier []trust.Digest
			dropped bool
		}{
			{current: first, dropped: false},
			{current: second, dropped: true},
			{current: second, earlier: []trust.Digest{first}, dropped: false},
		} {
			time.Sleep(time.Second)
			l := p.NextList(func(l *list.List) {
				l.SubjectKeyDigest = step.current
				l.EarlierSubjectKeys = step.earlier
			})

			p.NextHead(now(), nil)
			if err := c.leader().AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
				t.Fatal(err)
			}

			stored := c.leader().View().Provinces[foreign]

			// No keys are supplied, so all listed keys are missing, and a dropped key adds to them.
			if _, missing := stored.Subjects(nil, "x"); missing > len(stored.List.SubjectKeyDigests()) != step.dropped {
				t.Errorf("list %d: %d keys are missing, want the dropped one among them: %t",
					l.Number, missing, step.dropped)
			}
		}
	})
}
