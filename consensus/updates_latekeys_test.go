package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A foreign revocation signed with an unlisted key is stored but has no effect. It takes effect
// when a trust list adds the key, and loses it when the key is restricted to later positions.
func TestLeafCountsOnceItsKeyIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		lateKey := consensustest.Key("late")
		l := p.NextList(nil)
		event := consensustest.Revocation("a")
		batch := statuslog.Batch{
			Province:  foreign,
			Authority: consensustest.Police,
			Number:    1,
			Time:      now(),
			Events:    []statuslog.Event{event},
		}
		p.Append(now(), consensustest.Must(batch.Sign(lateKey)))
		p.NextHead(now(), nil)
		m := c.follower()
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, event, 0)
		got := m.View().Provinces[foreign].IgnoredLeaves
		want := (registry.IgnoredLeaves{{Reason: string(statuslog.NoKey)}})
		if !slices.Equal(got, want) {
			t.Errorf("IgnoredLeaves = %v, want %v", got, want)
		}

		time.Sleep(time.Second)
		l = p.NextList(func(l *list.List) {
			a := &l.Anchors[policeAnchor]
			a.StatusKeys = append(append([]list.StatusKey{}, a.StatusKeys...), list.StatusKey{Key: lateKey.Public()})
		})

		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, l, 1)); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, event, 1)
		time.Sleep(time.Second)
		l = p.NextList(func(l *list.List) {
			keys := append([]list.StatusKey{}, l.Anchors[policeAnchor].StatusKeys...)
			keys[1] = list.StatusKey{Key: lateKey.Public(), From: 5} // its span no longer holds position 0
			l.Anchors[policeAnchor].StatusKeys = keys
		})

		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, l, 1)); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, m, foreign, event, 0)
		c.assertStatesEqual()
		for _, m := range c.nodes { // memory follows from the database alone
			c.stop(m)
			c.start(m)
		}

		assertEventCount(t, c.nodes[0], foreign, event, 0)
	})
}
