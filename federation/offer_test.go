package federation

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// publishNationalAt signs the next national list and gives it to one province.
func (w *world) publishNationalAt(at trust.Province, change func(*national.List)) {
	w.t.Helper()
	if err := w.at[at].reg.AcceptNationalLists(w.t.Context(), [][]byte{w.signNextNational(change)}); err != nil {
		w.t.Fatal(err)
	}
}

// assertNationalSequence fails unless each province holds the list with that number; 0 means none.
func (w *world) assertNationalSequence(want uint64, provinces ...trust.Province) {
	w.t.Helper()
	for _, code := range provinces {
		if got := summarizeView(w.at[code].reg.View()).NationalSequence; got != want {
			w.t.Errorf("%s holds national list %d, want %d", code, got, want)
		}
	}
}

func unchanged(*national.List) {}

// A cluster gets the list that it is pinned to and all later ones, however late it starts.
func TestFirstListSpreads(t *testing.T) {
	for _, pinned := range []int{1, 2, 3} {
		t.Run(fmt.Sprint("pinned to list ", pinned), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, shanghai, zhejiang)
				w.publishNationalAt(shanghai, unchanged)
				w.publishNationalAt(shanghai, unchanged)
				w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
				w.at[zhejiang].reg.clearAndPinTo(w.NationalLists[pinned-1])
				w.at[shanghai].exchangeInterval = 24 * time.Hour
				w.at[zhejiang].exchangeInterval = 24 * time.Hour
				w.at[shanghai].start()
				advanceClock(time.Hour)
				w.at[zhejiang].start()
				w.linkAll()
				advanceClock(maxOfferBackoff * 6 / 5) // long enough for the next offer
				w.assertNationalSequence(3, zhejiang)
				w.at[zhejiang].assertHasLatestHeadOf(shanghai)
			})
		})
	}
}

// A stranger can give a node without a list the pinned list, and do nothing else.
func TestStrangerOffersOnlyThePinnedList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		first := w.NationalLists[0].Raw
		second := w.signNextNational(unchanged)
		receiver := w.at[zhejiang]
		mallory := w.addUnlistedHost("mallory")
		receiver.reg.clearAndPinTo(w.NationalLists[0])
		receiver.start()
		w.linkAll()
		offerLists := func(lists ...[]byte) []byte {
			got, _ := mallory.sendRaw(receiver, wire.OfferProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.Offer{Sequence: 9})
				_ = wire.Write(s, &wire.NationalResponse{Lists: lists})
			})

			return got
		}

		for _, proto := range allProtocols {
			if proto != wire.OfferProtocol {
				_, _ = mallory.sendRaw(receiver, proto, func(s network.Stream) { _ = wire.Write(s, &wire.Summary{}) })
			}
		}

		got := receiver.counterValue("rejected_total", "reason=not-admitted")
		if want := len(allProtocols) - 1; got != want {
			t.Errorf("%d streams of other protocols are rejected, want %d", got, want)
		}

		offerLists([]byte("junk"))
		offerLists(second)
		offerLists(bytes.ReplaceAll(first, []byte(`"sig":"ME`), []byte(`"sig":"MF`)))
		w.assertNationalSequence(0, zhejiang)
		offerLists(first, []byte("junk"))
		synctest.Wait() // for Run, which shuts strangers out when it sees the list
		w.assertNationalSequence(1, zhejiang)
		if got := offerLists(second); len(got) > 0 {
			t.Errorf("a node with a list sent %d bytes to a stranger, want none", len(got))
		}

		w.assertNationalSequence(1, zhejiang)
	})
}

// A suspended province learns of its suspension and of its readmission. In between it gets nothing
// but national lists.
func TestSuspendedProvinceIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.publishNationalAt(shanghai, suspend(guangdong))
		advanceClock(time.Second)
		w.assertNationalSequence(2, zhejiang, guangdong)

		w.disconnect(shanghai, guangdong)
		w.disconnect(zhejiang, guangdong)
		w.publishNationalAt(zhejiang, unchanged)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(1))
		w.at[guangdong].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Hour)
		w.linkAll()
		advanceClock(maxOfferBackoff * 6 / 5)
		w.assertNationalSequence(3, guangdong)
		w.at[shanghai].assertHasNoHeadOf(guangdong)
		if got := w.at[guangdong].stateOf(shanghai).Head.Sequence; got != 1 {
			t.Errorf("the suspended province holds head %d of %s, want 1", got, shanghai)
		}

		w.publishNationalAt(zhejiang, func(l *national.List) {
			p := &l.Provinces[2]
			p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since, Reason: p.Reason})
			p.Status = national.Admitted
			p.Since = l.Issued
		})

		advanceClock(time.Second)
		w.assertNationalSequence(4, shanghai, guangdong)
		advanceClock(time.Minute)
		w.at[guangdong].assertHasLatestHeadOf(shanghai)
		w.at[shanghai].assertHasLatestHeadOf(guangdong)
	})
}

// An attacker keeps the offer's connection open and opens streams on it. It also asks for the same
// list again and again. All its streams are rejected, it gets the list once, and it is then
// disconnected.
func TestSuspendedPeerCannotUseAnOffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, guangdong)
		suspendedPeer := w.at[guangdong]
		copies := 0
		w.publishNationalAt(shanghai, suspend(guangdong))
		suspendedPeer.addHost()
		suspendedPeer.host.SetStreamHandler(wire.OfferProtocol.ID, func(s network.Stream) {
			for _, proto := range allProtocols {
				got, err := suspendedPeer.sendRaw(w.at[shanghai], proto, func(s network.Stream) {
					_ = wire.Write(s, &wire.Summary{})
				})
				if len(got) > 0 || err == nil {
					t.Errorf("%s during an offer gave %d bytes, %v; want none and an error", proto.ID, len(got), err)
				}
			}

			_ = wire.Read(s, s.Scope(), new(wire.Offer))
			for wire.Write(s, &wire.Offer{Sequence: 1, Digest: w.NationalLists[0].Digest}) == nil &&
				wire.Read(s, s.Scope(), new(wire.NationalResponse)) == nil {
				copies++
			}
		})

		w.at[shanghai].addHost()
		w.linkAll()
		w.at[shanghai].start()
		advanceClock(minOfferBackoff / 2)
		got := w.at[shanghai].counterValue("rejected_total", "reason=not-admitted")
		if got != len(allProtocols) {
			t.Errorf("rejected streams = %v, want %v", got, len(allProtocols))
		}

		if copies != 1 {
			t.Errorf("national lists sent = %v, want 1", copies)
		}

		if w.at[shanghai].node.net.IsConnected(suspendedPeer.id) {
			t.Error("the suspended peer is connected after the offer")
		}
	})
}
