//go:build integration

package packs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Between the comparisons, the scan gets small budgets, so changes also meet it halfway.
func TestExtendedSetsEqualAFullScan(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := randomWorld{openWorld(t), rand.New(rand.NewPCG(seed, 0))}
				for range 60 {
					w.change()
					w.publish()
					w.observe()
				}

				w.compare()
			})
		})
	}
}

type randomWorld struct {
	*world
	*rand.Rand
}

func oneOf[T any](w randomWorld, choices ...T) T { return choices[w.IntN(len(choices))] }

func (w randomWorld) change() {
	switch w.IntN(20) {
	case 0, 1:
		w.p.NextList(func(l *list.List) { w.changeSpan(&l.Anchors[w.IntN(2)].StatusKeys[0]) })
	case 2:
		w.p.NextList(func(l *list.List) { w.changeSpan(&l.OperatorStatusKeys[0]) })
	case 3, 4:
		w.p.NextList(func(l *list.List) { l.Anchors[w.IntN(2)].Formats = []string{oneOf(w, "HT1", "OFD")} })
	case 5:
		w.nextNational(func(l *national.List) { l.Policy.Clocks.Grace -= 1800 })
	case 6:
		w.newEpoch(max(0, len(w.p.Leaves)-w.IntN(4)))
	case 7:
		w.restore()
	case 8, 9:
		time.Sleep(oneOf(w, time.Minute, 5*time.Hour))
	case 10, 11:
		w.appendCRL(byte(w.IntN(3)), w.event(statuslog.KindCertificate))
	default:
		var events []statuslog.Event
		for range oneOf(w, 1, 20, 200) {
			e := w.event(oneOf(w, statuslog.KindCredential, oneOf(w, pack.SetKinds...)))
			if !slices.ContainsFunc(events, func(other statuslog.Event) bool { return other.Subject == e.Subject }) {
				events = append(events, e)
			}
		}

		w.p.Append(present(), oneOf(w, w.p.Authorities...).NextBatch(events...))
	}
}

// changeSpan closes an open span in the past, or opens a closed one.
func (w randomWorld) changeSpan(key *list.StatusKey) {
	if key.Until != nil {
		key.Until = nil
		return
	}

	key.Until = new(1 + w.Uint64N(w.p.Tree.Size()+1))
}

// event returns an event about one of few subjects, of which every two share a prefix.
func (w randomWorld) event(kind statuslog.Kind) statuslog.Event {
	e := statuslog.Event{
		Kind:      kind,
		Subject:   trust.Subject{0: byte(1 + w.IntN(200)), 31: byte(w.IntN(2))},
		Status:    oneOf(w, statuslog.StatusValid, statuslog.StatusSuspended, statuslog.StatusRevoked),
		Effective: present() + oneOf[trust.Time](w, -100, 0, 5, 50),
	}
	if kind == statuslog.KindCredential && e.Status == statuslog.StatusValid && w.IntN(2) == 0 {
		e.Expires = e.Effective + 1 + trust.Time(w.IntN(48*3600))
	}

	return e
}

// restore puts an earlier state under the Maker, and then catches up.
func (w randomWorld) restore() {
	w.check(w.Close())
	w.open()
	backup := 1 + w.IntN(len(w.writes)-1) // the first write has no trust list
	for i, write := range w.writes {
		w.check(write())
		if i == backup {
			time.Sleep(time.Second)
			w.observe()
		}
	}
}

func (w randomWorld) observe() {
	switch w.IntN(4) {
	case 0: // the next step meets several changes at once
	case 1:
		w.sets(budget.Work(w.IntN(100)) * budget.CostPerLookup)
	default:
		w.compare()
	}
}

// compare checks the Maker's sets against those from the index of all subjects.
func (w randomWorld) compare() {
	time.Sleep(time.Second) // the last sets are no longer reused
	got := w.sets(budget.Second)
	r := w.ReadTx()
	defer r.Close()

	p := r.View.Provinces[w.p.Code]
	clocks := p.Entry.EffectiveClocks(r.View.National.Policy)
	want := encodedSets{packLifetime: trust.Time(clocks.MaxHeadAge + clocks.Grace).Add(maxReuseTime)}
	var history pack.History
	for _, kind := range append(slices.Clone(pack.SetKinds), statuslog.KindCRL) {
		w.check(r.EachSubject(p.Code, kind, trust.Subject{}, func(s trust.Subject, all []statuslog.Entry) error {
			if kind == statuslog.KindCRL {
				last := all[len(all)-1]
				want.crls = append(
					want.crls,
					pack.CRL{Subject: s, ThisUpdate: last.Effective, NextUpdate: last.Expires},
				)
				return nil
			}

			byAuthority := map[string][]statuslog.Entry{}
			for _, e := range all {
				byAuthority[e.Authority] = append(byAuthority[e.Authority], e)
			}

			for authority, entries := range byAuthority {
				anchors := slices.Collect(p.List.Select(list.ByAuthority(authority)).Entries())
				if kind != statuslog.KindCredential || anchors[0].Formats[0] == "HT1" {
					want.recordChanges(
						&history,
						setKey{authority, kind},
						membershipChangesOf(subjectIDOf(s), entries, present()),
						present(),
					)
				}
			}

			return nil
		}))
	}

	if !reflect.DeepEqual(got.layers, history.Layers()) || !slices.Equal(got.crls, want.crls) {
		w.t.Fatalf("after %d writes, the sets differ from a full scan: %d changes and %d CRLs, want %d and %d",
			len(w.writes), got.changeCount, len(got.crls), want.changeCount, len(want.crls))
	}

	if !bytes.Equal(got.rawHead, p.Head.Raw) {
		w.t.Fatalf("after %d writes, the sets have an old head", len(w.writes))
	}
}
