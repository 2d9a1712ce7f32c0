package consensus

import (
	"fmt"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// givePlaces requests slots, including occupied ones and duplicates. Subjects must keep their slots, and a list from before a restore
// must assign none.
func (d *driver) givePlaces(t *rapid.T) {
	c := &state.GivePlaces{Now: d.tick(t, 0), List: uint64(rapid.IntRange(1, 3).Draw(t, "list")), Address: "https://a.example/", Authority: consensustest.Police}
	index := uint32(rapid.IntRange(0, 50).Draw(t, "index"))
	subjects := map[trust.Subject]bool{}
	for range rapid.IntRange(1, 3).Draw(t, "places") {
		s := trust.Subject{byte(rapid.IntRange(1, 100).Draw(t, "subject"))}
		subjects[s] = true
		c.Places = append(c.Places, state.NewPlace{Index: index, Subject: s})
		index += uint32(rapid.IntRange(1, 5).Draw(t, "further"))
	}
	before, lists := d.places(t)
	want := applied
	switch held := lists[c.List]; {
	case d.view().Recovering != nil:
		want = refused
	case held.Cut:
		want = moved
	case len(subjects) < len(c.Places):
		want = either
	}
	for _, p := range c.Places {
		for at, of := range before {
			if want == applied && (of.Subject == p.Subject || at == state.Place{List: c.List, Index: p.Index}) {
				want = moved
			}
		}
	}
	reply := d.propose(c, want)
	after, _ := d.places(t)
	for at, of := range before {
		if after[at] != of {
			t.Fatalf("place %v was %v and is %v", at, of, after[at])
		}
	}
	if given := len(after) - len(before); reply.Outcome == state.Applied && given != len(c.Places) || reply.Outcome != state.Applied && given != 0 {
		t.Fatalf("outcome %d, and %d of %d places were given", reply.Outcome, given, len(c.Places))
	}
}

// places returns the owner of each slot and checks the reverse lookup.
func (d *driver) places(t *rapid.T) (map[state.Place]state.Placed, map[uint64]state.PublicList) {
	v, err := d.a.core.Store().View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	lists, all := map[uint64]state.PublicList{}, map[state.Place]state.Placed{}
	held, err := state.PublicLists(v)
	for _, l := range held {
		lists[l.Number] = l.PublicList
		count := uint32(0)
		err = state.Places(v, l.Number, func(index uint32, of state.Placed) error {
			at := state.Place{List: l.Number, Index: index}
			all[at] = of
			count++
			if found, err := state.PlaceOf(v, of.Authority, of.Subject); err != nil || found == nil || *found != at {
				return fmt.Errorf("%v is at %v and found at %v: %w", of, at, found, err)
			}
			return nil
		})
		if err == nil && count != l.Given {
			err = fmt.Errorf("list %d says that %d places were given, it has %d", l.Number, l.Given, count)
		}
		if err != nil {
			break
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return all, lists
}
