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

// importStateOf gives c the head, trust list and log of a province without using the network.
func (c *cluster) importStateOf(province trust.Province) {
	c.w.t.Helper()
	truth := c.w.at[province].reg
	stored := truth.View().Provinces[province]
	update := registry.Update{
		Province: province,
		Head:     stored.Head.Raw,
		List:     stored.List.ReadRaw(),
		Leaves:   must(truth.Leaves(province, 0, stored.Log.Size, 64<<20)),
	}
	if err := c.reg.AcceptUpdate(c.w.t.Context(), update); err != nil {
		c.w.t.Fatal(err)
	}
}

// A province catches up within seconds after forty days, during which national lists expired and a
// head key was rotated.
func TestFortyDaysAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		for _, code := range w.provinces {
			w.at[code].reg.appendAndSignHead(newLeafAt(0, payloadBytes(100)))
		}

		for _, at := range w.provinces {
			for _, of := range w.provinces {
				if at != of {
					w.at[at].importStateOf(of)
				}
			}
		}

		absentView := w.at[guangdong].reg.View()
		second := "h-second"
		for day := range uint64(40) {
			time.Sleep(24 * time.Hour)
			if day%15 == 14 {
				raw := w.signNextNational(func(l *national.List) {
					if day > 20 {
						l.Provinces[0].HeadKeys = []national.Key{newListedKey(second, national.RoleHead, shanghai)}
					}
				})

				for _, code := range []trust.Province{shanghai, zhejiang} {
					if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{raw}); err != nil {
						t.Fatal(err)
					}
				}
			}

			w.at[zhejiang].reg.signNextList(func(*list.List) {})
			w.at[zhejiang].reg.appendAndSignHead(newLeafAt(day+1, payloadBytes(1000)))
		}

		r := w.at[shanghai].reg
		r.mu.Lock()
		h := r.nextHead()
		doc := must(head.Read(must(h.Sign(keyNamed(second)))))
		r.editProvince(shanghai, func(p *registry.Province) { p.Head = doc })
		r.mu.Unlock()
		if got := absentView.NationalAge(trust.TimeOf(time.Now())).Freshness; got != registry.Expired {
			t.Fatalf("the national list that the absent province holds is %s, want expired", got)
		}

		for _, code := range w.provinces { // only now: forty days of a host's housekeeping would take real time
			w.at[code].addHost()
		}

		w.linkAll()
		w.at[shanghai].start()
		w.at[zhejiang].start()
		advanceClock(time.Minute)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)

		w.at[guangdong].start()
		advanceClock(10 * time.Second)
		w.at[guangdong].assertHasLatestHeadOf(shanghai)
		w.at[guangdong].assertHasLatestHeadOf(zhejiang)
		if got := w.at[guangdong].reg.View().National.Sequence; got != 3 {
			t.Errorf("national list of the province that came back = %d, want 3", got)
		}

		if got := w.at[guangdong].reg.View().Age(zhejiang, trust.TimeOf(time.Now())); got.Freshness != registry.Fresh {
			t.Errorf("what it holds of %s is %s by its %s, want fresh", zhejiang, got.Freshness, got.Part)
		}

		w.at[guangdong].reg.signNextList(func(*list.List) {})
		w.at[guangdong].reg.appendAndSignHead(smallLeafAt(1))
		advanceClock(time.Second)
		w.at[shanghai].assertHasLatestHeadOf(guangdong)
		w.at[zhejiang].assertHasLatestHeadOf(guangdong)
		got := w.at[shanghai].counterValue("refusals_total") + w.at[zhejiang].counterValue("refusals_total")
		if got != 0 {
			t.Errorf("refusals at the others = %d, want none", got)
		}
	})
}

// One province's clock is an hour ahead. All nodes detect it, and only its heads wait. It recovers
// once the clock is right.
func TestClockAnHourAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, fourProvinces...)
		w.at[guangdong].clockOffset = time.Hour
		w.startAll()
		advanceClock(time.Minute)
		r := w.at[guangdong].reg
		r.mu.Lock()
		h := r.nextHead()
		h.Issued = h.Issued.Add(time.Hour)
		doc := must(head.Read(signHeadAs(h, guangdong)))
		r.editProvince(guangdong, func(p *registry.Province) { p.Head = doc })
		r.mu.Unlock()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		for _, at := range []trust.Province{zhejiang, sichuan} {
			w.at[at].assertHasLatestHeadOf(shanghai)
			w.at[at].assertHasNoHeadOf(guangdong)
			got := w.at[at].counterValue("refusals_total", "code=from-future", "province="+string(guangdong))
			if got == 0 {
				t.Errorf("%s counted no head of %s from the future", at, guangdong)
			}

			total := w.at[at].counterValue("refusals_total")
			got = total - w.at[at].counterValue("refusals_total", "province="+string(guangdong))
			if got != 0 {
				t.Errorf("%s counted %d refusals of others, want none", at, got)
			}

			if offset, known := w.at[at].node.MedianClockOffset(); !known || offset.Abs() > time.Second {
				t.Errorf("MedianClockOffset() of %s = %s, %v, want about 0: one province's clock says nothing of it",
					at, offset, known)
			}
		}

		if offset, known := w.at[guangdong].node.MedianClockOffset(); !known || offset > -59*time.Minute {
			t.Errorf("MedianClockOffset() of %s = %s, %v, want an hour ahead of the others", guangdong, offset, known)
		}

		for _, s := range w.at[zhejiang].node.Status() {
			if s.Province == guangdong && (s.LastError == "" || s.RefusalCounts[trust.FromFuture] == 0) {
				t.Errorf("status of %s at %s = %+v, want it to say why nothing is taken", guangdong, zhejiang, s)
			}
		}

		advanceClock(time.Hour) // the head's time has come
		for _, at := range []trust.Province{shanghai, zhejiang, sichuan} {
			w.at[at].assertHasLatestHeadOf(guangdong)
		}
	})
}

// One province's clock is an hour behind. It sees all heads as future ones and detects its own
// error. Others are unaffected.
func TestClockAnHourBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, fourProvinces...)
		w.at[guangdong].clockOffset = -time.Hour
		w.startAll()
		advanceClock(time.Minute)
		for _, code := range []trust.Province{shanghai, zhejiang, sichuan} {
			w.at[code].reg.appendAndSignHead(smallLeafAt(0))
		}

		advanceClock(time.Second)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
		w.at[zhejiang].assertHasLatestHeadOf(sichuan)
		w.at[sichuan].assertHasLatestHeadOf(shanghai)
		for _, of := range []trust.Province{shanghai, zhejiang, sichuan} {
			w.at[guangdong].assertHasNoHeadOf(of)
			got := w.at[guangdong].counterValue("refusals_total", "code=from-future", "province="+string(of))
			if got == 0 {
				t.Errorf("%s counted no head of %s from the future", guangdong, of)
			}
		}

		if offset, known := w.at[guangdong].node.MedianClockOffset(); !known || offset < 59*time.Minute {
			t.Errorf("MedianClockOffset() of %s = %s, %v, want an hour behind the others", guangdong, offset, known)
		}

		if got := w.at[shanghai].counterValue("refusals_total"); got != 0 {
			t.Errorf("refusals at %s = %d, want none", shanghai, got)
		}
	})
}

// All trust lists and the national list are renewed at once. They spread within seconds, and no
// peer is rejected.
func TestRefreshStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var provinces []trust.Province
		for i := range 8 {
			provinces = append(provinces, trust.Province(fmt.Sprintf("%d0000", 11+i)))
		}

		w := newWorld(t, provinces...)
		w.startAll()
		advanceClock(time.Second)
		for _, code := range provinces {
			w.at[code].reg.appendAndSignHead(smallLeafAt(0))
		}

		advanceClock(2 * time.Second)
		second := w.signNextNational(func(*national.List) {})
		for _, code := range provinces {
			reg := w.at[code].reg
			if code == provinces[0] {
				if err := reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
					t.Fatal(err)
				}
			}

			reg.signNextList(func(l *list.List) {
				for i := range 120 {
					l.Anchors = append(l.Anchors, newPaddingAnchor(i))
				}
			})

			reg.appendAndSignHead(smallLeafAt(1))
		}

		advanceClock(10 * time.Second)
		for _, at := range provinces {
			for _, of := range provinces {
				w.at[at].assertHasLatestHeadOf(of)
			}

			if got := w.at[at].reg.View().National.Sequence; got != 2 {
				t.Errorf("national list at %s = %d, want 2", at, got)
			}

			if got := w.at[at].counterValue("rejected_total"); got != 0 {
				t.Errorf("%s turned %d streams away, want none: %v",
					at, got, w.at[at].labelValues("rejected_total", "reason"))
			}
		}
	})
}

// When a trust list expires, its province becomes stale, and expired after the grace period. Heads
// and events still spread, and a new list fixes it immediately.
func TestListExpiresAtNight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		for _, code := range w.provinces {
			w.at[code].exchangeInterval = time.Hour
		}

		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.signNextList(func(l *list.List) { l.NextUpdate = l.Issued.Add(time.Hour) })
		position := uint64(0)
		assertShanghaiFreshness := func(want registry.Freshness, part registry.EvidencePart) {
			t.Helper()
			for _, at := range []trust.Province{zhejiang, guangdong} {
				w.at[at].assertHasLatestHeadOf(shanghai)
				got := w.at[at].reg.View().Age(shanghai, trust.TimeOf(time.Now()))
				if got.Freshness != want || got.Part != part {
					t.Errorf("%s holds %s %s by its %s, want %s by its %s",
						at, shanghai, got.Freshness, got.Part, want, part)
				}
			}

			got := w.at[guangdong].reg.View().Age(zhejiang, trust.TimeOf(time.Now()))
			if got.Freshness != registry.Fresh {
				t.Errorf("%s holds %s %s by its %s, want fresh", guangdong, zhejiang, got.Freshness, got.Part)
			}
		}

		signHeadsFor := func(d time.Duration) { // both provinces sign heads as in production
			for end := time.Now().Add(d); time.Now().Before(end); {
				w.at[shanghai].reg.appendAndSignHead(smallLeafAt(position))
				w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(position))
				position++
				time.Sleep(4 * time.Minute)
			}

			synctest.Wait()
		}

		signHeadsFor(30 * time.Minute)
		assertShanghaiFreshness(registry.Fresh, registry.PartNone)
		signHeadsFor(time.Hour)
		assertShanghaiFreshness(registry.Stale, registry.PartTrustList)
		time.Sleep(23 * time.Hour) // all provinces are quiet
		signHeadsFor(time.Hour)
		assertShanghaiFreshness(registry.Expired, registry.PartTrustList)
		w.at[shanghai].reg.signNextList(func(*list.List) {})
		w.at[shanghai].reg.appendAndSignHead()
		advanceClock(time.Second)
		assertShanghaiFreshness(registry.Fresh, registry.PartNone)
	})
}

// A new national list reaches all provinces within two seconds by offers alone. No province signs a
// head or exchanges. Only one leads, so no province relays the list. The first peer of one province
// is silent.
func TestNationalListIsEverywhereAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, identifier.Provinces()...)
		w.network.SetLinkDefaults(mocknet.LinkOptions{Latency: 50 * time.Millisecond})
		silent := w.addUnlistedHost("silent")
		silent.neverRespondTo(wire.OfferProtocol)
		for _, code := range w.provinces {
			w.at[code].exchangeInterval = time.Hour
			w.at[code].reg.setLeading(code == shanghai)
		}

		w.startAll()
		advanceClock(time.Minute)
		w.publishNationalAt(shanghai, func(l *national.List) {
			for i := range l.Provinces {
				if p := &l.Provinces[i]; p.Code == zhejiang {
					p.Peers = append([]national.Peer{{
						ID:    silent.id.String(),
						Addrs: []string{silent.addr},
					}}, p.Peers...)
				}
			}
		})

		w.at[shanghai].node.net.UpdatePeerState(w.at[zhejiang].id, func(p *transport.PeerState) {
			p.LastSuccessAt = time.Time{}
		})
		advanceClock(2 * time.Second)
		w.assertNationalSequence(2, w.provinces...)
	})
}
