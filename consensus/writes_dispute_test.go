package consensus

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Every node shows a dispute that its cluster wrote and one that it accepted, also after a restart.
func TestDisputes(t *testing.T) {
	const isDisputed = true
	synctest.Test(t, func(t *testing.T) {
		w := consensustest.NewWorld()
		c := startClusterIn(t, w, 3, defaultConfig)
		c.publishInitialLists()
		m := c.follower()
		p := c.world.Provinces[foreign]
		e := statuslog.DisputeEvent(trust.Subject{1}, isDisputed)
		e.Effective = now()
		b := statuslog.Batch{
			Province:  foreign,
			Authority: statuslog.DisputeAuthority,
			Number:    1,
			Time:      now(),
			Operator:  true,
			Events:    []statuslog.Event{e},
		}
		l := p.NextList(nil)
		p.Append(now(), consensustest.Must(b.Sign(p.OperatorKey())))
		p.NextHead(now(), nil)
		if _, err := m.AppendEventsOnce(t.Context(), b.Authority, "key", b.Events); err != nil {
			t.Fatal(err)
		}

		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		c.stop(m)
		c.start(m)
		c.waitForReplication()
		c.assertStatesEqual()
		tx := m.ReadTx()
		defer tx.Close()

		for _, code := range []trust.Province{local, foreign} {
			entries, err := tx.Events(code, statuslog.DisputeAuthority, statuslog.KindDispute, e.Subject)
			if got := statuslog.DisputedSince(entries, now()); got != e.Effective {
				t.Errorf("DisputedSince(%s) = %s, %v, want %s", code, got, err, e.Effective)
			}
		}
	})
}
