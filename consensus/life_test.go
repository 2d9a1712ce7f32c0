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

// The promise is shorter than the head interval. Only the first sign, the silence and its end cause a head.
func TestHeadsFollowSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 5
		c := startCluster(t, 3, nil)
		c.begin()
		o, province := office{t, c.follower().Registry}, c.world.Provinces[own]
		o.want("publishing the promise", o.PublishList(t.Context(), province.NextList(func(l *list.List) {
			for i := range l.Anchors {
				if l.Anchors[i].Authority == consensustest.Police {
					l.Anchors[i].StatusCoverage.Interval = interval
				}
			}
		}).Raw), "")
		c.settle()
		sign := func() {
			s := statuslog.SignOfLife{Province: own, Authority: consensustest.Police, Epoch: o.View().Provinces[own].OwnSigns[0].Epoch, Time: trust.TimeOf(time.Now())}
			o.want("a sign of life", o.RecordSignedLife(t.Context(), consensustest.Must(s.Sign(province.Authorities[0].StatusKey))), "")
		}
		start := o.View().Provinces[own].Head.Sequence
		wantAfter := func(wait time.Duration, heads uint64, silent bool) {
			t.Helper()
			time.Sleep(wait)
			h := o.View().Provinces[own].Head
			if got := h.Signs[0].Late(interval, h.Issued); got != silent || h.Sequence != start+heads {
				t.Fatalf("%d heads, silent %t; want %d, silent %t", h.Sequence-start, got, heads, silent)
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
