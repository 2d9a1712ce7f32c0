package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The revocations under a subject key must not vanish with it.
func TestDroppedSubjectKeyIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		p := c.world.Provinces[foreign]
		first := trust.Digest{1}
		second := trust.Digest{2}
		for _, step := range []struct {
			current trust.Digest
			earlier []trust.Digest
			dropped bool
		}{{first, nil, false}, {second, nil, true}, {second, []trust.Digest{first}, false}} {
			time.Sleep(time.Second)
			l := p.NextList(func(l *list.List) {
				l.SubjectKeyDigest = step.current
				l.EarlierSubjectKeys = step.earlier
			})

			p.NextHead(now(), nil)
			if err := c.leader().AcceptUpdate(t.Context(), update(p, l, 0)); err != nil {
				t.Fatal(err)
			}

			held := c.leader().View().Provinces[foreign]
			if _, missing := held.Subjects(nil, "x"); missing > len(held.List.SubjectKeyDigests()) != step.dropped {
				t.Errorf("list %d: %d keys are missing, want the dropped one among them: %t",
					l.Number, missing, step.dropped)
			}
		}
	})
}
