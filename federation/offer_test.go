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

// accept signs the next national list and gives it to one province.
func (w *world) accept(at trust.Province, change func(*national.List)) {
	w.t.Helper()
	if err := w.at[at].reg.AcceptNationalLists(w.t.Context(), [][]byte{w.publishNational(change)}); err != nil {
		w.t.Fatal(err)
	}
}

// holdsNational fails unless each province holds the list with that number; 0 means none.
func (w *world) holdsNational(want uint64, provinces ...trust.Province) {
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
			bubble(t, func(t *testing.T) {
				w := newWorld(t, sh, zj)
				w.accept(sh, unchanged)
				w.accept(sh, unchanged)
				w.at[sh].reg.signHead(leaf(0, 10))
				w.at[zj].reg.empty(w.NationalLists[pinned-1])
				w.at[sh].exchange = 24 * time.Hour
				w.at[zj].exchange = 24 * time.Hour
				w.at[sh].start()
				later(time.Hour)
				w.at[zj].start()
				w.linkAll()
				later(maxOfferBackoff * 6 / 5)
				w.holdsNational(3, zj)
				w.holds(zj, sh)
			})
		})
	}
}

// A stranger can give a node without a list the pinned list, and do nothing else.
func TestStrangerOffersOnlyThePinnedList(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		first := w.NationalLists[0].Raw
		second := w.publishNational(unchanged)
		to := w.at[zj]
		mallory := w.unlisted("mallory")
		to.reg.empty(w.NationalLists[0])
		to.start()
		w.linkAll()
		offer := func(lists ...[]byte) []byte {
			got, _ := mallory.try(to, wire.OfferProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.Offer{Sequence: 9})
				_ = wire.Write(s, &wire.NationalResponse{Lists: lists})
			})

			return got
		}

		for _, proto := range protocols {
			if proto != wire.OfferProtocol {
				_, _ = mallory.try(to, proto, func(s network.Stream) { _ = wire.Write(s, &wire.Summary{}) })
			}
		}

		if got, want := to.counted("rejected_total", "reason=not-admitted"), len(protocols)-1; got != want {
			t.Errorf("%d streams of other protocols are rejected, want %d", got, want)
		}

		offer([]byte("junk"))
		offer(second)
		offer(bytes.ReplaceAll(first, []byte(`"sig":"ME`), []byte(`"sig":"MF`)))
		w.holdsNational(0, zj)
		offer(first, []byte("junk"))
		synctest.Wait() // for Run, which shuts strangers out when it sees the list
		w.holdsNational(1, zj)
		if got := offer(second); len(got) > 0 {
			t.Errorf("a node with a list sent %d bytes to a stranger, want none", len(got))
		}

		w.holdsNational(1, zj)
	})
}

// A suspended province learns of its suspension and of its readmission. In between it gets nothing
// but national lists.
func TestSuspendedProvinceIsTold(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		w.at[sh].reg.signHead(leaf(0, 10))
		later(time.Second)
		w.accept(sh, suspend(gd))
		later(time.Second)
		w.holdsNational(2, zj, gd)

		w.disconnect(sh, gd)
		w.disconnect(zj, gd)
		w.accept(zj, unchanged)
		w.at[sh].reg.signHead(leaf(1, 10))
		w.at[gd].reg.signHead(leaf(0, 10))
		later(time.Hour)
		w.linkAll()
		later(maxOfferBackoff * 6 / 5)
		w.holdsNational(3, gd)
		w.holdsNone(sh, gd)
		if got := w.at[gd].reg.View().Provinces[sh].Head.Sequence; got != 1 {
			t.Errorf("the suspended province holds head %d of %s, want 1", got, sh)
		}

		w.accept(zj, func(l *national.List) {
			p := &l.Provinces[2]
			p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since, Reason: p.Reason})
			p.Status = national.Admitted
			p.Since = l.Issued
		})

		later(time.Second)
		w.holdsNational(4, sh, gd)
		later(time.Minute)
		w.holds(gd, sh)
		w.holds(sh, gd)
	})
}

// An attacker keeps the offer's connection open and opens streams on it. It also asks for the same list
// again and again.
func TestSuspendedPeerCannotUseAnOffer(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, gd)
		thief := w.at[gd]
		copies := 0
		w.accept(sh, suspend(gd))
		thief.addHost()
		thief.host.SetStreamHandler(wire.OfferProtocol.ID, func(s network.Stream) {
			for _, proto := range protocols {
				got, err := thief.try(w.at[sh], proto, func(s network.Stream) { _ = wire.Write(s, &wire.Summary{}) })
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

		w.at[sh].addHost()
		w.linkAll()
		w.at[sh].start()
		later(minOfferBackoff / 2)
		if got := w.at[sh].counted("rejected_total", "reason=not-admitted"); got != len(protocols) || copies != 1 {
			t.Errorf("%d streams are rejected and %d lists sent, want %d and 1", got, copies, len(protocols))
		}

		if w.at[sh].node.net.IsConnected(thief.id) {
			t.Error("the suspended peer is connected after the offer")
		}
	})
}
