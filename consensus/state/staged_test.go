package state

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Another province controls how much is staged and when it becomes useless. One command deletes at most as much as the largest leaf
// contains.
func TestStagedLeavesAreDroppedInParts(t *testing.T) {
	const large = 4 // leaves with the maximum number of events
	for name, c := range map[string]struct {
		adopts bool       // true: a head causes the drop; false: it is requested
		issued trust.Time // seconds between the staged leaves and the head, which pins the first of them; at 0 it pins another leaf
	}{
		"asked for":         {},
		"of another log":    {adopts: true},
		"older than a head": {adopts: true, issued: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicas(t, 2, 0)
			p := r.world.Provinces[consensustest.Foreign]
			doc := p.NextList(nil)
			first := p.Batch(1, consensustest.Revoked("first"))
			p.Append(consensustest.Start, first)
			for number := range uint64(large) {
				var events []statuslog.Event
				for i := range statuslog.MaxEvents {
					events = append(events, consensustest.Revoked(fmt.Sprint(number, " ", i)))
				}
				p.Append(consensustest.Start, p.Batch(number+2, events...))
			}
			most := 0 // bytes written for the largest leaf
			for i, leaf := range p.Leaves {
				r.apply(&StageLeaves{Now: later, Province: p.Code, List: doc.Digest, From: uint64(i), Leaves: [][]byte{leaf}})
				most = max(most, r.last)
			}
			var command any = &StageLeaves{Now: later, Province: p.Code, List: doc.Digest}
			if c.adopts {
				if c.issued == 0 {
					first = p.Batch(1, consensustest.Revoked("other"))
				}
				p.Restart().Append(consensustest.Start, first)
				entry, _ := r.world.National().Province(p.Code)
				update := &AdoptUpdate{
					Now: later, Basis: r.basis(), Province: p.Code, Head: p.NextHead(consensustest.Start+c.issued, nil).Raw, List: doc.Raw,
					Leaves: p.Leaves, StagedList: doc.Digest, New: &NewList{Facts: *NewFacts(doc, entry, r.world.National().Roots)},
				}
				if c.issued > 0 {
					update.Basis.Size = 1 // the first leaf is staged
				}
				command = update
			}
			commands := 0
			for done := false; !done; commands++ {
				reply := r.try(command)
				if r.last > most {
					t.Errorf("command %d writes %d bytes, want at most %d", commands, r.last, most)
				}
				r.all[1].reload() // the remainder must be on disk
				done = r.all[0].provinces[p.Code].log.staged == nil
				if want := map[bool]Outcome{true: Applied, false: Moved}[done || !c.adopts]; reply.Outcome != want {
					t.Fatalf("command %d = %+v, want outcome %d", commands, reply, want)
				}
			}
			if commands < large {
				t.Errorf("%d leaves went with %d commands", large, commands)
			}
			r.checkEqual("afterwards")
		})
	}
}

// A province may publish any number of bad leaves and trust lists.
func TestBadSignaturesAreVerifiedOnce(t *testing.T) {
	r := newReplicas(t, 1, 0)
	p := r.world.Provinces[consensustest.Foreign]
	doc := p.NextList(nil)
	for number := range uint64(3) {
		signed := p.Batch(number+1, consensustest.Revoked("a"))
		signed[len(signed)-1] ^= 1
		p.Append(consensustest.Start, signed)
	}
	entry, _ := r.world.National().Province(p.Code)
	r.apply(&AdoptUpdate{
		Now: later, Basis: r.basis(), Province: p.Code, Head: p.NextHead(later, nil).Raw, List: doc.Raw, Leaves: p.Leaves, Unverified: []uint64{0, 1, 2},
		New: &NewList{Facts: *NewFacts(doc, entry, r.world.National().Roots)},
	})
	var bad BadLeaves
	for range 3 { // lists
		v := consensustest.Must(r.all[0].store.View())
		defer v.Close()
		if now := consensustest.Must(NowVerifiable(v, r.all[0].View().Provinces[p.Code], &doc.List, &bad)); len(now) > 0 {
			t.Errorf("leaves %v verify, want none", now)
		}
	}
	if bad.verified != len(p.Leaves) {
		t.Errorf("%d signatures were looked at, want %d", bad.verified, len(p.Leaves))
	}
}
