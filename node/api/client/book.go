package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
)

// ErrNoNode is returned when a call needs a node and all addresses are mirrors. Nothing was sent.
var ErrNoNode = errors.New("this call needs a node, and found only mirrors")

// The times of a book, as multiples of Config.ProbeTimeout.
const (
	probeLimit = 10 // a probe fails
	recheckBad = 10 // an address that is stale or down is probed again
	relist     = 60 // the address list is fetched again
)

// sameTrip is the step in which round trips are compared. Within one step the order of the
// addresses decides, so a client does not hop.
const sameTrip = 5 * time.Millisecond

// A health is the state of an address. The order is that of preference.
type health int

const (
	fresh   health = iota // also an address that has not been tried
	stale                 // it responds, but is not ready or is cut off
	awaited               // only a rank: its probe is late, or it was down and is being probed
	down
)

// An address is a node or mirror.
type address struct {
	base, scheme string
	given        bool                   // by the caller; otherwise learnt from a list
	challenge    atomic.Pointer[string] // for signed requests; nil until it is needed

	// book.mu guards the rest.
	untrusted bool           // the caller or a list says that it is no node
	self      *api.Responder // nil until it has said what it is
	region    string
	health    health
	err       error         // why it is down, or has not said what it is
	trip      time.Duration // 0 if unknown
	checked   time.Time     // when health was set
	due       time.Time     // of the next probe; zero if none is planned
	probing   time.Time     // start of the running probe; zero if there is none
}

func (a *address) isMirror() bool { return a.untrusted || (a.self != nil && a.self.Mirror) }
func (a *address) isNode() bool   { return a.self != nil && !a.isMirror() }

// A book knows a client's addresses and chooses among them. Only calls start probes, so an idle
// client sends nothing.
type book struct {
	given        []*address
	region       string
	fence        fence
	probeTimeout time.Duration
	fetch        func(context.Context, *address) (api.AddressList, time.Duration, error)

	mu       sync.Mutex
	all      []*address // the given ones, then the learnt ones
	fromNode bool       // the source of the learnt ones
	expires  time.Time  // of the learnt ones
	probes   map[*address]context.CancelFunc
	changed  chan struct{} // closed and replaced when a probe ends
}

// A search is what one call needs, and what it has tried.
type search struct {
	to    target
	start time.Time
	tried []*address
	// Config.ProbeTimeout, or less if the deadline is near
	probeTimeout time.Duration
	// the call has a response, so it waits only briefly for addresses that were down
	answered bool
	// a mirror lacked data
	nodesNext bool
	// the call has a decision from an address that is not fresh, and another such address is no better
	onlyFresh bool
}

// pick returns the best address that s has not tried. It returns nil and the cause, if there is
// one, when none is left.
func (b *book) pick(ctx context.Context, s *search) (*address, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.survey(s, time.Now())
	for entered := time.Now(); ; {
		now := time.Now()
		a := b.best(s, now)
		switch {
		case a == nil && !s.onlyFresh && b.expires.Before(now) && len(b.probes) > 0 && !b.fence.empty():
			// a list may be on its way
		case a == nil:
			return nil, nil
		case s.answered && a.health == down && now.Sub(entered) > 2*s.probeTimeout:
			return nil, nil
		case !a.probing.IsZero():
		case a.usableFor(s):
			return a, nil
		case a.checked.After(s.start):
			return nil, a.err
		default: // nothing works, so look again at what failed earlier
			b.probeFailed(s, now)
		}

		if err := b.wait(ctx, s.probeTimeout/2); err != nil {
			return nil, err
		}
	}
}

func (a *address) usableFor(s *search) bool {
	return a.health != down && (s.to == anywhere || a.isNode())
}

// survey forgets an expired list and starts the probes that are due. An address that has not been
// tried needs one only if the client must know where it is, or whether it is a node. Whether it is
// fresh comes with its response.
func (b *book) survey(s *search, now time.Time) {
	if now.After(b.expires) {
		b.all = b.given
	}

	for _, a := range b.all {
		if (!a.due.IsZero() && !now.Before(a.due)) || (a.checked.IsZero() && (b.locates() || s.to != anywhere)) {
			b.probe(a, now)
		}
	}
}

// locates reports whether the client looks for the nearest address. Otherwise it keeps the caller's
// order.
func (b *book) locates() bool { return b.region != "" || !b.fence.empty() }

func (b *book) probeFailed(s *search, now time.Time) {
	for _, a := range b.all {
		if b.offers(s, a) && !a.checked.After(s.start) {
			b.probe(a, now)
		}
	}
}

// offers reports whether a may still serve s, as far as the book knows.
func (b *book) offers(s *search, a *address) bool {
	if s.onlyFresh && a.health != fresh && time.Since(a.probing) >= s.probeTimeout { // no probe runs, or it is late
		return false
	}

	return !slices.Contains(s.tried, a) && (s.to == anywhere || !a.isMirror()) && (s.to != firstNode || a == b.first())
}

// single reports whether there is never a choice.
func (b *book) single() bool { return len(b.given) == 1 && b.fence.empty() }

// first returns the address that the calls about one node go to.
func (b *book) first() *address {
	return b.given[max(0, slices.IndexFunc(b.given, func(a *address) bool { return !a.untrusted }))]
}

func (b *book) best(s *search, now time.Time) (best *address) {
	for _, a := range b.all {
		if b.offers(s, a) && (best == nil || b.compare(s, a, best, now) < 0) {
			best = a
		}
	}

	return best
}

func (b *book) compare(s *search, x, y *address, now time.Time) int {
	rank := b.rank(s, x, now)
	return cmp.Or(
		cmp.Compare(rank, b.rank(s, y, now)),
		falseFirst(rank == down && x.checked.After(s.start), rank == down && y.checked.After(s.start)),
		falseFirst(s.nodesNext && x.isMirror(), s.nodesNext && y.isMirror()),
		cmp.Compare(distance(b.region, x.region), distance(b.region, y.region)),
		cmp.Compare(cmp.Or(x.trip, math.MaxInt64)/sameTrip, cmp.Or(y.trip, math.MaxInt64)/sameTrip),
	)
}

func (b *book) rank(s *search, a *address, now time.Time) health {
	switch probing := !a.probing.IsZero(); {
	case probing && (a.health == down || now.Sub(a.probing) >= s.probeTimeout/2):
		return awaited
	case !probing && !a.usableFor(s):
		return down
	}

	return a.health
}

// hasOther reports whether s has an address besides a that is not known to be down.
func (b *book) hasOther(s *search, a *address) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.survey(s, time.Now())
	return slices.ContainsFunc(b.all, func(o *address) bool { return o != a && o.health != down && b.offers(s, o) })
}

// wait releases b.mu until a probe ends, for at most limit.
func (b *book) wait(ctx context.Context, limit time.Duration) error {
	changed := b.changed
	b.mu.Unlock()
	defer b.mu.Lock()

	select {
	case <-changed:
	case <-time.After(limit):
	case <-ctx.Done():
	}

	return ctx.Err()
}
