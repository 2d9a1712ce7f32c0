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

// The police must send a heartbeat every five seconds, which is more often than heads are signed.
// An extra head is signed only for their first heartbeat, when they become overdue, and when they
// are on time again.
func TestHeadsFollowOverdueHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 5
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		f := approvalFixture{t, c.follower().Registry}
		province := c.world.Provinces[local]
		trustList := province.NextList(func(l *list.List) {
			for i := range l.Anchors {
				if l.Anchors[i].Authority == consensustest.Police {
					l.Anchors[i].StatusCoverage.Interval = interval
				}
			}
		})

		f.assertAccepted("publishing the interval", f.PublishTrustList(t.Context(), trustList.Raw))
		c.waitForReplication()
		sendHeartbeat := func() {
			s := statuslog.Heartbeat{
				Version:    1,
				Province:   local,
				Authority:  consensustest.Police,
				Source:     "main",
				Generation: f.View().Provinces[local].LocalHeartbeats[0].Generation,
				Time:       trust.TimeOf(time.Now()),
			}
			f.assertAccepted("an issuer heartbeat",
				f.RecordSignedHeartbeat(t.Context(), consensustest.Must(s.Sign(province.Authorities[0].StatusKey))))
		}

		firstSequence := f.View().Provinces[local].Head.Sequence
		const onTime, overdue = false, true
		assertHeadsAfter := func(wait time.Duration, wantHeads uint64, wantOverdue bool) {
			t.Helper()
			time.Sleep(wait)
			h := f.View().Provinces[local].Head
			if got := h.Sequence - firstSequence; got != wantHeads {
				t.Fatalf("number of new heads = %d, want %d", got, wantHeads)
			}

			if got := !h.HeartbeatRuns[0].IsOnTime; got != wantOverdue {
				t.Fatalf("overdue = %t, want %t", got, wantOverdue)
			}
		}

		for range 6 {
			sendHeartbeat()
			assertHeadsAfter(2*time.Second, 1, onTime)
		}

		assertHeadsAfter(interval*time.Second, 2, overdue)
		assertHeadsAfter(10*time.Second, 2, overdue)
		sendHeartbeat()
		assertHeadsAfter(time.Second, 3, onTime)
		c.waitForReplication()
		c.assertStatesEqual()
	})
}
