package federation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A peer that exhausts its budget is rejected and counted until the budget refills. Other peers are
// still served.
func TestPeerBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		greedy := w.at[guangdong]
		w.addAndLinkHosts()
		w.at[shanghai].start()
		w.at[zhejiang].start()
		advanceClock(time.Second)
		isRequestAnswered := func() bool {
			got, _ := greedy.sendRaw(w.at[shanghai], wire.NationalProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.NationalRequest{From: 1})
				_ = s.CloseWrite()
			})

			synctest.Wait() // or else the next request may hit the limit on open streams
			return len(got) > 0
		}

		const burst = 3000 // 50 streams a second for a minute
		answered := 0
		for range burst + 100 {
			if isRequestAnswered() {
				answered++
			}
		}

		if answered != burst {
			t.Errorf("answered %d requests at once, want %d", answered, burst)
		}

		if got := w.at[shanghai].counterValue("rejected_total", "reason=over-budget"); got != 100 {
			t.Errorf("rejected over budget = %d, want 100", got)
		}

		w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(100 * time.Millisecond)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
		advanceClock(time.Second)
		if !isRequestAnswered() {
			t.Error("a second later the peer still gets nothing")
		}
	})
}

// A province that signs a large trust list with every head hits its quota and delays no other. Its
// last list is accepted later.
func TestBudgetOfTrustLists(t *testing.T) {
	originalRate := listByteRate
	listByteRate = admission.RateWithMinuteBurst(1 << 10) // 60 KiB at once: large lists are slow to sign
	defer func() { listByteRate = originalRate }()

	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)
		const renewals = 60
		for i := range renewals {
			w.at[guangdong].reg.signNextList(func(l *list.List) {
				l.Anchors = nil
				for j := range 10 {
					l.Anchors = append(l.Anchors, newPaddingAnchor(j))
				}
			})

			w.at[guangdong].reg.appendAndSignHead(smallLeafAt(uint64(i)))
			advanceClock(200 * time.Millisecond)
		}

		if got := len(w.at[shanghai].reg.lists); got < 3 || got > renewals/2 {
			t.Errorf("of %d trust lists %d were taken in, want some and far from all", renewals, got)
		}

		if got := w.at[shanghai].counterValue("rejected_total", "reason="+admission.ReasonOverBudget); got == 0 {
			t.Error("no list over the budget was counted")
		}

		w.at[zhejiang].reg.signNextList(func(*list.List) {})
		w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
		advanceClock(2 * time.Minute)
		w.at[shanghai].assertHasLatestHeadOf(guangdong)
	})
}
