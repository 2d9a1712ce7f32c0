package adopt

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// GivePlaces assigns the missing places, one request at a time.
func (a *Adopter) GivePlaces(ctx context.Context, q Places) (state.Reply, error) {
	if len(q.Subjects) > state.MaxPlaces {
		return state.Reply{}, trust.Refuse(trust.Malformed, "request for %d places is malformed or too large", len(q.Subjects))
	}
	select {
	case a.placing <- struct{}{}:
		defer func() { <-a.placing }()
	case <-ctx.Done():
		return state.Reply{}, fmt.Errorf("%w: other places are being assigned: %v", state.ErrBusy, ctx.Err())
	}
	reply, err := a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) { return a.choosePlaces(d, q) })
	if err == nil && reply.Index > 0 {
		if err = a.cfg.Source.WaitApplied(ctx, reply.Index); err != nil { // the next request must see a newly started list
			err = fmt.Errorf("%w: %v", state.ErrUnknownOutcome, err)
		}
	}
	return reply, err
}

// choosePlaces returns the command that assigns the missing places, or nil if none is missing.
func (a *Adopter) choosePlaces(d *state.Reading, q Places) (any, error) {
	if err := a.mayPlace(d.View, q.Authority); err != nil {
		return nil, err
	}
	without := map[trust.Subject]struct{}{}
	for _, s := range q.Subjects {
		p, err := d.PlaceOf(q.Authority, s)
		if err != nil {
			return nil, err
		}
		if p == nil {
			without[s] = struct{}{}
		}
	}
	if len(without) == 0 {
		return nil, nil
	}
	c := &state.GivePlaces{Now: a.cfg.Now(), Authority: q.Authority}
	if err := a.chooseList(d, c); err != nil {
		return nil, err
	}
	drawn := map[uint32]struct{}{}
	for s := range without {
		index, err := freeIndex(d, c.List, drawn)
		if err != nil {
			return nil, err
		}
		drawn[index] = struct{}{}
		c.Places = append(c.Places, state.NewPlace{Index: index, Subject: s})
	}
	slices.SortFunc(c.Places, func(a, b state.NewPlace) int { return int(a.Index) - int(b.Index) })
	return c, nil
}

// mayPlace requires that the status log covers the authority, because the lists report a credential without events as valid.
func (a *Adopter) mayPlace(v *registry.View, authority string) error {
	own := v.Provinces[a.cfg.Own]
	switch {
	case a.cfg.PublicLists == "":
		return trust.Refuse(trust.NotReady, "the province publishes no status lists: api.statusLists in the nodes' configurations names no address for them")
	case own == nil || own.List == nil:
		return trust.Refuse(trust.NotReady, "%s has not published a trust list", a.cfg.Own)
	}
	known := false
	for _, a := range own.List.Part(authority).Anchors {
		if a.StatusCoverage.Kind == list.CoverageLog {
			return nil
		}
		known = true
	}
	if !known {
		return trust.Refuse(trust.UnknownAuthority, "no anchor of %s has the authority %.40q", a.cfg.Own, authority)
	}
	return trust.Refuse(trust.OverClaim, "the status log does not cover the credentials of %.40q: a list would call all of them valid; list the authority with coverage log first", authority)
}

// chooseList selects an open list or starts a new one. Numbers are random, so that a restored cluster never reuses one that it has
// lost.
func (a *Adopter) chooseList(d *state.Reading, c *state.GivePlaces) error {
	all, err := state.PublicLists(d.Store())
	if err != nil {
		return err
	}
	for _, l := range all {
		if l.Open() && l.Address == a.listAddress(l.Number) {
			c.List, c.Address = l.Number, l.Address
			return nil
		}
	}
	var number [8]byte
	_, _ = rand.Read(number[:]) // never fails: crypto/rand stops the program instead
	c.List = binary.BigEndian.Uint64(number[:])
	c.Address = a.listAddress(c.List)
	return nil
}

func (a *Adopter) listAddress(number uint64) string {
	return fmt.Sprintf("%s/%016x", strings.TrimSuffix(a.cfg.PublicLists, "/"), number)
}

// freeIndex returns a random unassigned index.
func freeIndex(d *state.Reading, number uint64, drawn map[uint32]struct{}) (uint32, error) {
	for {
		var random [4]byte
		_, _ = rand.Read(random[:])
		index := binary.BigEndian.Uint32(random[:]) % state.PublicListSize // a power of two
		if _, twice := drawn[index]; twice {
			continue
		}
		taken, err := state.Taken(d.Store(), state.Place{List: number, Index: index})
		if err != nil || !taken {
			return index, err
		}
	}
}
