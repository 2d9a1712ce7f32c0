//go:build integration

package leader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// provinceWithHeartbeats returns a province whose head is accurate. isOnTime selects the
// authorities that have sent a heartbeat.
func provinceWithHeartbeats(count int, isOnTime func(i int) bool) *registry.Province {
	p := &registry.Province{List: new(list.Indexed)}
	p.List.HeartbeatIntervals = slices.Repeat([]list.HeartbeatInterval{{Interval: 3600, Since: 1}}, count)
	for i := range count {
		p.LocalHeartbeats = append(p.LocalHeartbeats, new(registry.LocalHeartbeats))
		if isOnTime(i) {
			p.LocalHeartbeats[i].HeartbeatTimes = head.HeartbeatTimes{FirstAt: 1, LatestAt: trust.TimeOf(time.Now())}
		}
	}

	issueHead(p)
	return p
}

func issueHead(p *registry.Province) (omittedCount int) {
	now := trust.TimeOf(time.Now())
	runs, omittedCount := registry.HeartbeatRunsAt(now, p.List.HeartbeatIntervals, p.LocalHeartbeats)
	p.Head = &head.Document{Head: head.Head{Issued: now}, HeartbeatRuns: runs}
	return omittedCount
}

// Of 10,000 authorities, the first 600 are overdue with their heartbeats. They resume within a
// minute, which causes only one new head every ten seconds. checkHeartbeats returns the time to
// wait, so 0 means that a head is due.
func TestHeartbeatsCauseFewHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer := newHeadSigner(&Leader{cfg: replica.Config{Clock: time.Now}})
		p := provinceWithHeartbeats(10_000, func(i int) bool { return i >= 600 })

		// For a minute, ten authorities recover in each second.
		headCount := 0
		for i := range 600 {
			p.LocalHeartbeats[i].HeartbeatTimes = head.HeartbeatTimes{FirstAt: 1, LatestAt: trust.TimeOf(time.Now())}
			if signer.checkHeartbeats(p) == 0 {
				issueHead(p)
				headCount++
			}

			time.Sleep(100 * time.Millisecond)
		}

		if headCount != 6 {
			t.Errorf("a minute of heartbeats caused %d heads, want 6", headCount)
		}

		if wait := signer.checkHeartbeats(p); wait != 0 {
			t.Errorf("checkHeartbeats() = %s, want a head for the last heartbeats", wait)
		}
	})
}

// Every second one of 20,000 authorities is on time, which is more than a head can describe. The
// omitted ones do not make another head due.
func TestOmittedHeartbeatsCauseNoHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer := newHeadSigner(&Leader{cfg: replica.Config{Clock: time.Now}})
		p := provinceWithHeartbeats(20_000, func(i int) bool { return i%2 == 0 })
		if omittedCount := issueHead(p); omittedCount == 0 {
			t.Fatal("all runs fit into the head, want some authorities omitted")
		}

		if wait := signer.checkHeartbeats(p); wait == 0 {
			t.Error("checkHeartbeats() = 0, but a new head would say the same")
		}
	})
}
