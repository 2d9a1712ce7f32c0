//go:build integration

package federation

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// know has at accept everything that of's own registry holds, as if it had been sent long ago.
func (w *world) know(at, of trust.Province) {
	w.t.Helper()
	truth := w.at[of].reg
	held := truth.View().Provinces[of]
	update := registry.Update{
		Province: of,
		Head:     held.Head.Raw,
		List:     held.List.ReadRaw(),
		Leaves:   must(truth.Leaves(of, 0, held.Log.Size, 64<<20)),
	}
	if err := w.at[at].reg.AcceptUpdate(w.t.Context(), update); err != nil {
		w.t.Fatal(err)
	}
}

// A province catches up within seconds after forty days, during which national lists expired and a
// head key was rotated.
func TestFortyDaysAway(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		for _, code := range w.order {
			w.at[code].reg.signHead(leaf(0, 100))
		}

		for _, at := range w.order {
			for _, of := range w.order {
				if at != of {
					w.know(at, of)
				}
			}
		}

		gone := w.at[gd].reg.View()
		second := "h-second"
		for day := range uint64(40) {
			time.Sleep(24 * time.Hour)
			if day%15 == 14 {
				raw := w.publishNational(func(l *national.List) {
					if day > 20 {
						l.Provinces[0].HeadKeys = []national.Key{proved(second, national.RoleHead, sh)}
					}
				})

				for _, code := range []trust.Province{sh, zj} {
					if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{raw}); err != nil {
						t.Fatal(err)
					}
				}
			}

			w.at[zj].reg.setList(func(*list.List) {})
			w.at[zj].reg.signHead(leaf(day+1, 1000))
		}

		r := w.at[sh].reg
		r.mu.Lock()
		h := r.nextHead()
		doc := must(head.Read(must(h.Sign(key(second)))))
		r.change(sh, func(p *registry.Province) { p.Head = doc })
		r.mu.Unlock()
		if got := gone.NationalAge(trust.TimeOf(time.Now())).Freshness; got != registry.Expired {
			t.Fatalf("the national list that the absent province holds is %s, want expired", got)
		}

		for _, code := range w.order { // only now: forty days of a host's housekeeping would take real time
			w.at[code].addHost()
		}

		w.linkAll()
		w.at[sh].start()
		w.at[zj].start()
		later(time.Minute)
		w.holds(sh, zj)
		w.holds(zj, sh)

		w.at[gd].start()
		later(10 * time.Second)
		w.holds(gd, sh)
		w.holds(gd, zj)
		if got := w.at[gd].reg.View().National.Sequence; got != 3 {
			t.Errorf("national list of the province that came back = %d, want 3", got)
		}

		if got := w.at[gd].reg.View().Age(zj, trust.TimeOf(time.Now())); got.Freshness != registry.Fresh {
			t.Errorf("what it holds of %s is %s by its %s, want fresh", zj, got.Freshness, got.Part)
		}

		w.at[gd].reg.setList(func(*list.List) {})
		w.at[gd].reg.signHead(leaf(1, 10))
		later(time.Second)
		w.holds(sh, gd)
		w.holds(zj, gd)
		if got := w.at[sh].counted("refusals_total") + w.at[zj].counted("refusals_total"); got != 0 {
			t.Errorf("refusals at the others = %d, want none", got)
		}
	})
}

// One province's clock is an hour ahead. All nodes detect it, and only its heads wait. It recovers
// once the clock is right.
func TestClockAnHourAhead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, codes...)
		w.at[gd].ahead = time.Hour
		w.startAll()
		later(time.Minute)
		r := w.at[gd].reg
		r.mu.Lock()
		h := r.nextHead()
		h.Issued = h.Issued.Add(time.Hour)
		doc := must(head.Read(issueHead(h, gd)))
		r.change(gd, func(p *registry.Province) { p.Head = doc })
		r.mu.Unlock()
		w.at[sh].reg.signHead(leaf(0, 10))
		later(time.Second)
		for _, at := range []trust.Province{zj, sc} {
			w.holds(at, sh)
			w.holdsNone(at, gd)
			if got := w.at[at].counted("refusals_total", "code=from-future", "province="+string(gd)); got == 0 {
				t.Errorf("%s counted no head of %s from the future", at, gd)
			}

			got := w.at[at].counted("refusals_total") - w.at[at].counted("refusals_total", "province="+string(gd))
			if got != 0 {
				t.Errorf("%s counted %d refusals of others, want none", at, got)
			}

			if offset, known := w.at[at].node.MedianClockOffset(); !known || offset.Abs() > time.Second {
				t.Errorf("ClockOffset() of %s = %s, %v, want about 0: one province's clock says nothing of it",
					at, offset, known)
			}
		}

		if offset, known := w.at[gd].node.MedianClockOffset(); !known || offset > -59*time.Minute {
			t.Errorf("ClockOffset() of %s = %s, %v, want an hour ahead of the others", gd, offset, known)
		}

		for _, s := range w.at[zj].node.Status() {
			if s.Province == gd && (s.LastError == "" || s.RefusalCounts[trust.FromFuture] == 0) {
				t.Errorf("status of %s at %s = %+v, want it to say why nothing is taken", gd, zj, s)
			}
		}

		later(time.Hour) // the head's time has come
		for _, at := range []trust.Province{sh, zj, sc} {
			w.holds(at, gd)
		}
	})
}

// One province's clock is an hour behind. It sees all heads as future ones and detects its own
// error. Others are unaffected.
func TestClockAnHourBehind(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, codes...)
		w.at[gd].ahead = -time.Hour
		w.startAll()
		later(time.Minute)
		for _, code := range []trust.Province{sh, zj, sc} {
			w.at[code].reg.signHead(leaf(0, 10))
		}

		later(time.Second)
		w.holds(sh, zj)
		w.holds(zj, sc)
		w.holds(sc, sh)
		for _, of := range []trust.Province{sh, zj, sc} {
			w.holdsNone(gd, of)
			if got := w.at[gd].counted("refusals_total", "code=from-future", "province="+string(of)); got == 0 {
				t.Errorf("%s counted no head of %s from the future", gd, of)
			}
		}

		if offset, known := w.at[gd].node.MedianClockOffset(); !known || offset < 59*time.Minute {
			t.Errorf("ClockOffset() of %s = %s, %v, want an hour behind the others", gd, offset, known)
		}

		if got := w.at[sh].counted("refusals_total"); got != 0 {
			t.Errorf("refusals at %s = %d, want none", sh, got)
		}
	})
}

// All trust lists and the national list are renewed at once. They spread within seconds, and no
// peer is rejected.
func TestRefreshStorm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var provinces []trust.Province
		for i := range 8 {
			provinces = append(provinces, trust.Province(fmt.Sprintf("%d0000", 11+i)))
		}

		w := newWorld(t, provinces...)
		w.startAll()
		later(time.Second)
		for _, code := range provinces {
			w.at[code].reg.signHead(leaf(0, 10))
		}

		later(2 * time.Second)
		second := w.publishNational(func(*national.List) {})
		for _, code := range provinces {
			reg := w.at[code].reg
			if code == provinces[0] {
				if err := reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
					t.Fatal(err)
				}
			}

			reg.setList(func(l *list.List) {
				for i := range 120 {
					l.Anchors = append(l.Anchors, anchorNamed(i))
				}
			})

			reg.signHead(leaf(1, 10))
		}

		later(10 * time.Second)
		for _, at := range provinces {
			for _, of := range provinces {
				w.holds(at, of)
			}

			if got := w.at[at].reg.View().National.Sequence; got != 2 {
				t.Errorf("national list at %s = %d, want 2", at, got)
			}

			if got := w.at[at].counted("rejected_total"); got != 0 {
				t.Errorf("%s turned %d streams away, want none: %v",
					at, got, w.at[at].labels("rejected_total", "reason"))
			}
		}
	})
}

// When a trust list expires, its province becomes stale, and expired after the grace period. Heads
// and events still spread, and a new list fixes it immediately.
func TestListExpiresAtNight(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		for _, code := range w.order {
			w.at[code].exchange = time.Hour
		}

		w.startAll()
		later(time.Second)
		w.at[sh].reg.setList(func(l *list.List) { l.NextUpdate = l.Issued.Add(time.Hour) })
		position := uint64(0)
		is := func(want registry.Freshness, part registry.EvidencePart) {
			t.Helper()
			for _, at := range []trust.Province{zj, gd} {
				w.holds(at, sh)
				got := w.at[at].reg.View().Age(sh, trust.TimeOf(time.Now()))
				if got.Freshness != want || got.Part != part {
					t.Errorf("%s holds %s %s by its %s, want %s by its %s", at, sh, got.Freshness, got.Part, want, part)
				}
			}

			if got := w.at[gd].reg.View().Age(zj, trust.TimeOf(time.Now())); got.Freshness != registry.Fresh {
				t.Errorf("%s holds %s %s by its %s, want fresh", gd, zj, got.Freshness, got.Part)
			}
		}

		live := func(d time.Duration) { // both provinces sign heads as in production
			for end := time.Now().Add(d); time.Now().Before(end); {
				w.at[sh].reg.signHead(leaf(position, 10))
				w.at[zj].reg.signHead(leaf(position, 10))
				position++
				time.Sleep(4 * time.Minute)
			}

			synctest.Wait()
		}

		live(30 * time.Minute)
		is(registry.Fresh, registry.PartNone)
		live(time.Hour)
		is(registry.Stale, registry.PartTrustList)
		time.Sleep(23 * time.Hour) // all provinces are quiet
		live(time.Hour)
		is(registry.Expired, registry.PartTrustList)
		w.at[sh].reg.setList(func(*list.List) {})
		w.at[sh].reg.signHead()
		later(time.Second)
		is(registry.Fresh, registry.PartNone)
	})
}

// No province signs a head or exchanges. Only one leads, so no province relays the list. The first
// peer of one province is silent.
func TestNationalListIsEverywhereAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, identifier.Provinces()...)
		w.mn.SetLinkDefaults(mocknet.LinkOptions{Latency: 50 * time.Millisecond})
		silent := w.unlisted("silent")
		silent.swallow(wire.OfferProtocol)
		for _, code := range w.order {
			w.at[code].exchange = time.Hour
			w.at[code].reg.setLeading(code == sh)
		}

		w.startAll()
		later(time.Minute)
		w.accept(sh, func(l *national.List) {
			for i := range l.Provinces {
				if p := &l.Provinces[i]; p.Code == zj {
					p.Peers = append([]national.Peer{{
						ID:    silent.id.String(),
						Addrs: []string{silent.addr},
					}}, p.Peers...)
				}
			}
		})

		w.at[sh].node.net.UpdatePeerState(w.at[zj].id, func(p *transport.PeerState) { p.LastSuccessAt = time.Time{} })
		later(2 * time.Second)
		w.holdsNational(2, w.order...)
	})
}
