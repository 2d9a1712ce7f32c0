package adopt

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// placesRequest is the request that GivePlaces submits to the leader.
type placesRequest struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Subjects  []trust.Subject
}

// GivePlaces returns the places of 1 to state.MaxPlaces subjects in the province's public status lists, in the same order. A subject
// without a place gets a random, permanent one. The call is idempotent. Refusals: Malformed; UnknownAuthority; OverClaim if the status
// log does not cover the authority's credentials; NotReady without a trust list, without an address for the lists, or during recovery.
func (c *Client) GivePlaces(ctx context.Context, authority string, subjects []trust.Subject) ([]state.PublicPlace, error) {
	if len(subjects) < 1 || len(subjects) > state.MaxPlaces {
		return nil, trust.Refuse(trust.Malformed, "%d subjects, want 1 to %d", len(subjects), state.MaxPlaces)
	}
	if places, err := c.placesOf(authority, subjects); err != nil || places != nil {
		return places, err
	}
	raw, err := transport.Marshal(placesRequest{Authority: authority, Subjects: subjects})
	if err != nil {
		return nil, err
	}
	if _, err := c.submit(ctx, Input{Kind: KindPlaces, Raws: [][]byte{raw}}); err != nil {
		return nil, fmt.Errorf("assigning %d places: %w", len(subjects), err)
	}
	places, err := c.placesOf(authority, subjects)
	if err == nil && places == nil {
		err = fmt.Errorf("%w: the places are assigned, but this node has not applied the entry yet", state.ErrUnknownOutcome)
	}
	return places, err
}

// placesOf returns the places of subjects from this node's state, or nil if any subject lacks one.
func (c *Client) placesOf(authority string, subjects []trust.Subject) ([]state.PublicPlace, error) {
	d := c.source.Reading()
	defer d.Close()
	places := make([]state.PublicPlace, len(subjects))
	for i, s := range subjects {
		p, err := d.PlaceOf(authority, s)
		if err != nil || p == nil {
			return nil, err
		}
		places[i] = *p
	}
	return places, nil
}

// drawPlaces assigns the missing places on the leader, one request at a time.
func (a *Adopter) drawPlaces(ctx context.Context, raw []byte) (state.Reply, error) {
	q, err := readPlacesRequest(raw)
	if err != nil {
		return state.Reply{}, err
	}
	select {
	case a.placing <- struct{}{}:
		defer func() { <-a.placing }()
	case <-ctx.Done():
		return state.Reply{}, fmt.Errorf("%w: other places are being assigned: %v", state.ErrBusy, ctx.Err())
	}
	reply, err := a.leader.Proposer.Write(ctx, func(d *state.Reading) (any, error) { return a.choosePlaces(d, q) })
	if err == nil && reply.Index > 0 {
		if err = a.source.WaitApplied(ctx, reply.Index); err != nil { // the next request must see a newly started list
			err = fmt.Errorf("%w: %v", state.ErrUnknownOutcome, err)
		}
	}
	return reply, err
}

func readPlacesRequest(raw []byte) (q placesRequest, err error) {
	if err := transport.Unmarshal(raw, &q); err != nil || len(q.Subjects) > state.MaxPlaces {
		return q, trust.Refuse(trust.Malformed, "request for %d places is malformed or too large", len(q.Subjects))
	}
	return q, nil
}

// choosePlaces returns the command that assigns the missing places, or nil if none is missing.
func (a *Adopter) choosePlaces(d *state.Reading, q placesRequest) (any, error) {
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
	for _, a := range own.List.Evaluated().List.Anchors {
		if a.Authority != authority {
			continue
		}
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
