package consensus

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A forwarded list is in force on every node, without the anchors that claim too much. The national
// list grants the province only the credential types "11*".
func TestLeaderEvaluatesLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		f := c.follower()
		c.waitFor("the first list", func() bool { return hasTrustList(f) })
		next := c.world.Provinces[local].NextList(func(l *list.List) {
			l.Anchors[policeAnchor].CredentialTypes = []string{"another"}
		})

		if err := f.PublishTrustList(t.Context(), next.Raw); err != nil {
			t.Fatal(err)
		}

		for _, m := range c.nodes {
			c.waitFor("the list", func() bool { return m.View().Provinces[local].List.Digest == next.Digest })
			stored := m.View().Provinces[local].List
			refused := stored.LoadAll().RefusedAnchors
			if stored.RefusedCount != 1 {
				t.Errorf("%s: RefusedCount = %d, want 1", m.id, stored.RefusedCount)
			}

			if len(refused) != 1 {
				t.Fatalf("%s: number of refused anchors = %d, want 1", m.id, len(refused))
			}

			if refused[0].Code != trust.OverClaim {
				t.Errorf("%s: refusal code = %v, want %v", m.id, refused[0].Code, trust.OverClaim)
			}
		}

		stranger := next.List
		stranger.Number++
		stranger.Previous = next.Digest
		err := f.PublishTrustList(t.Context(), consensustest.Must(stranger.Sign(consensustest.Key("a stranger"))))
		if refusalCode(err) != trust.ThresholdMissed {
			t.Errorf("PublishTrustList(a list that nobody listed signed) = %v, want %s", err, trust.ThresholdMissed)
		}
	})
}

// A national list that changes a province's permissions changes its accepted anchors in the same
// command on every node. Other national lists leave them alone.
func TestNationalListBringsFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		m := c.follower()
		c.waitFor("the first list", func() bool { return hasTrustList(m) })
		before := m.View().Provinces[local].List
		acceptNationalList := func(change func(*national.List)) {
			t.Helper()
			next := c.world.NextNational(change)
			if err := m.AcceptNationalLists(t.Context(), [][]byte{next.Raw}); err != nil {
				t.Fatal(err)
			}

			for _, m := range c.nodes {
				c.waitFor("the national list", func() bool { return m.View().National.Digest == next.Digest })
			}
		}

		acceptNationalList(func(l *national.List) { l.Operator = "another name" })
		if m.View().Provinces[local].List != before {
			t.Error("the trust list was evaluated again, though nothing changed that it rests on")
		}

		acceptNationalList(func(l *national.List) {
			for i := range l.Provinces {
				if l.Provinces[i].Code == local {
					l.Provinces[i].Types = []string{"other"}
				}
			}
		})

		for _, m := range c.nodes {
			stored := m.View().Provinces[local].List
			if stored.AcceptedCount != 0 {
				t.Errorf("%s: AcceptedCount = %d, want 0", m.id, stored.AcceptedCount)
			}

			if stored.RefusedCount != before.AcceptedCount {
				t.Errorf("%s: RefusedCount = %v, want %v", m.id, stored.RefusedCount, before.AcceptedCount)
			}

			if got := len(stored.LoadAll().Anchors); got != 0 {
				t.Errorf("%s: number of loaded anchors = %d, want 0", m.id, got)
			}

			if got := stored.CorruptionErr(); got != nil {
				t.Errorf("%s: CorruptionErr() = %v, want nil", m.id, got)
			}
		}
	})
}

func hasTrustList(m *node) bool {
	p := m.View().Provinces[local]
	return p != nil && p.List != nil
}
