package consensus

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A cluster neither writes nor accepts a dispute under format version 1. Under version 2 every node shows both, also after a restart.
func TestDisputesNeedFormat2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := consensustest.New()
		w.Chain[0] = w.Successor(nil, func(l *national.List) { l.Provinces, l.Policy.FormatVersion = w.National().Provinces, 1 })
		c := startClusterIn(t, w, 3, nil)
		c.begin()
		m, p := c.follower(), c.world.Provinces[foreign]
		e := statuslog.DisputeEvent(trust.Subject{1}, true)
		e.Effective = now()
		b := statuslog.Batch{Province: foreign, Authority: statuslog.DisputeAuthority, Number: 1, Time: now(), Operator: true, Events: []statuslog.Event{e}}
		l := p.NextList(nil)
		p.Append(now(), consensustest.Must(b.Sign(p.OperatorKey())))
		p.NextHead(now(), nil)
		try := func() (written, accepted error) {
			_, written = m.AppendOnce(t.Context(), b.Authority, "key", b.Events)
			return written, m.AcceptUpdate(t.Context(), update(p, l, 0))
		}
		if written, accepted := try(); codeOf(written) != trust.NotReady || codeOf(accepted) != trust.NotReady {
			t.Fatalf("version 1: writing = %v, accepting = %v, want %s", written, accepted, trust.NotReady)
		}
		raise := c.world.NextNational(func(l *national.List) { l.Policy.FormatVersion = statuslog.DisputeFormat })
		if err := m.AcceptNational(t.Context(), [][]byte{raise.Raw}); err != nil {
			t.Fatal(err)
		}
		if written, accepted := try(); written != nil || accepted != nil {
			t.Fatalf("version 2: writing = %v, accepting = %v", written, accepted)
		}
		c.stop(m)
		c.start(m)
		c.settle()
		c.checkEqual()
		d := m.ReadTx()
		defer d.Close()
		for _, code := range []trust.Province{own, foreign} {
			entries, err := d.Events(code, statuslog.DisputeAuthority, statuslog.KindDispute, e.Subject)
			if got := statuslog.DisputedSince(entries, now()); got != e.Effective {
				t.Errorf("DisputedSince(%s) = %s, %v, want %s", code, got, err, e.Effective)
			}
		}
	})
}
