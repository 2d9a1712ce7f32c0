package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The heartbeat interval is shorter than the head interval. Only the first heartbeat, one that
// becomes overdue and the one after it cause a head.
func TestHeadsFollowOverdueHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 5
		c := startCluster(t, 3, nil)
		c.begin()
		o := office{t, c.follower().Registry}
		province := c.world.Provinces[own]
		o.want("publishing the interval", o.PublishTrustList(t.Context(), province.NextList(func(l *list.List) {
			for i := range l.Anchors {
				if l.Anchors[i].Authority == consensustest.Police {
					l.Anchors[i].StatusCoverage.Interval = interval
				}
			}
		}).Raw), "")

		c.settle()
		sign := func() {
			s := statuslog.Heartbeat{
				Version:    1,
				Province:   own,
				Authority:  consensustest.Police,
				Source:     "main",
				Generation: o.View().Provinces[own].LocalHeartbeats[0].Generation,
				Time:       trust.TimeOf(time.Now()),
			}
			o.want("an issuer heartbeat",
				o.RecordSignedHeartbeat(t.Context(), consensustest.Must(s.Sign(province.Authorities[0].StatusKey))), "")
		}

		start := o.View().Provinces[own].Head.Sequence
		wantAfter := func(wait time.Duration, heads uint64, overdue bool) {
			t.Helper()
			time.Sleep(wait)
			h := o.View().Provinces[own].Head
			if got := !h.HeartbeatRuns[0].IsOnTime; got != overdue || h.Sequence != start+heads {
				t.Fatalf("%d heads, overdue %t; want %d, overdue %t", h.Sequence-start, got, heads, overdue)
			}
		}

		for range 6 {
			sign()
			wantAfter(2*time.Second, 1, false)
		}

		wantAfter(interval*time.Second, 2, true)
		wantAfter(10*time.Second, 2, true)
		sign()
		wantAfter(time.Second, 3, false)
		c.settle()
		c.checkEqual()
	})
}
