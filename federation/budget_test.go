package federation

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A peer that exhausts its budget is rejected and counted until the budget refills. Other peers are
// still served.
func TestPeerBudget(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		greedy := w.at[gd]
		for _, code := range w.order {
			w.at[code].addHost()
		}

		w.linkAll()
		w.at[sh].start()
		w.at[zj].start()
		later(time.Second)
		ask := func() bool {
			got, _ := greedy.try(w.at[sh], wire.NationalProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.NationalRequest{From: 1})
				_ = s.CloseWrite()
			})

			return len(got) > 0
		}

		const burst = 3000 // 50 streams a second for a minute
		answered := 0
		for range burst + 100 {
			if ask() {
				answered++
			}
		}

		// exchanges took some, and a few met the bound on open streams
		if spare := answered - burst; spare > 0 || spare < -300 {
			t.Errorf("answered %d requests at once, want about %v", answered, burst)
		}

		if got := w.at[sh].counted("rejected_total", "reason=over-budget"); got < 100 {
			t.Errorf("rejected over budget = %d, want at least 100", got)
		}

		w.at[zj].reg.signHead(leaf(0, 10))
		later(100 * time.Millisecond)
		w.holds(sh, zj)
		later(time.Second)
		if !ask() {
			t.Error("a second later the peer still gets nothing")
		}
	})
}

// A province that signs a large trust list with every head hits its quota and delays no other. Its
// last list is accepted later.
func TestBudgetOfTrustLists(t *testing.T) {
	kept := listByteRate
	listByteRate = admission.RateWithMinuteBurst(1 << 10) // 60 KiB at once: large lists are slow to sign
	defer func() { listByteRate = kept }()

	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		later(time.Second)
		const renewals = 60
		for i := range renewals {
			w.at[gd].reg.setList(func(l *list.List) {
				l.Anchors = nil
				for j := range 10 {
					l.Anchors = append(l.Anchors, anchorNamed(j))
				}
			})

			w.at[gd].reg.signHead(leaf(uint64(i), 10))
			later(200 * time.Millisecond)
		}

		if got := len(w.at[sh].reg.lists); got < 3 || got > renewals/2 {
			t.Errorf("of %d trust lists %d were taken in, want some and far from all", renewals, got)
		}

		if got := w.at[sh].counted("rejected_total", "reason="+admission.ReasonOverBudget); got == 0 {
			t.Error("no list over the budget was counted")
		}

		w.at[zj].reg.setList(func(*list.List) {})
		w.at[zj].reg.signHead(leaf(0, 10))
		later(time.Second)
		w.holds(sh, zj)
		later(2 * time.Minute)
		w.holds(sh, gd)
	})
}
