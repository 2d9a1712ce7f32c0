// Package slots divides a bounded number of concurrent calls among provinces, so that one
// province's load or slowness cannot block the others.
//
// Each province has some slots reserved, and may borrow additional slots from a shared pool. It may
// borrow only in proportion to the slots that are still free, which leaves some for a province that
// becomes active later. A call that finds no slot waits in a bounded queue for a bounded time. A
// released slot goes to the waiting province that holds the fewest.
package slots

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// maxBorrowedPerFree keeps shared slots free for newcomers: a province may borrow at most this many
// shared slots for each one that is still free. A province that has the pool to itself gets seven
// eighths of it.
const maxBorrowedPerFree = 7

// Limits bound a Pool.
type Limits struct {
	ReservedSlots int           // per province; no other province can take them
	SharedSlots   int           // additional slots, shared by all provinces
	MaxSlots      int           // per province, counting reserved and shared slots
	MaxWaiters    int           // calls per province that may wait for a slot
	MaxWait       time.Duration // how long a call waits for a slot
}

// A Pool is safe for concurrent use. It keeps an entry for each province that it has seen.
type Pool struct {
	limits Limits

	mu              sync.Mutex
	freeSharedSlots int
	grantCount      int // counts the slots handed out
	provinces       map[trust.Province]*provinceState
}

type provinceState struct {
	slotsInUse   int
	lastGrantSeq int             // the value of grantCount when the province last got a slot
	waiters      []chan struct{} // oldest first; closed to hand over a slot
}

// New returns a Pool.
func New(l Limits) *Pool {
	return &Pool{limits: l, freeSharedSlots: l.SharedSlots, provinces: map[trust.Province]*provinceState{}}
}

// Acquire waits for a slot and returns a function that releases it. It returns nil if no slot
// becomes available in time.
func (p *Pool) Acquire(ctx context.Context, province trust.Province) (release func()) {
	state, grantCh := p.takeOrEnqueue(province)
	if state == nil {
		return nil
	}

	release = func() { p.release(state) }
	if grantCh == nil {
		return release
	}

	select {
	case <-grantCh:
		return release
	case <-time.After(p.limits.MaxWait):
	case <-ctx.Done():
	}

	if !p.cancelWait(state, grantCh) {
		release()
	}

	return nil
}

// takeOrEnqueue takes a slot, or returns a channel that is closed when a slot is granted. It
// returns a nil state if too many calls are already waiting.
func (p *Pool) takeOrEnqueue(province trust.Province) (*provinceState, chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	state := p.provinces[province]
	if state == nil {
		state = new(provinceState)
		p.provinces[province] = state
	}

	switch {
	case p.canTakeSlot(state): // in this case none of the province's calls is waiting
		p.takeSlot(state)
		return state, nil
	case len(state.waiters) >= p.limits.MaxWaiters:
		return nil, nil
	}

	grantCh := make(chan struct{})
	state.waiters = append(state.waiters, grantCh)
	return state, grantCh
}

// cancelWait removes a waiting call from the queue. It returns false if the call has already been
// granted a slot.
func (p *Pool) cancelWait(state *provinceState, grantCh chan struct{}) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	i := slices.Index(state.waiters, grantCh)
	if i >= 0 {
		state.waiters = slices.Delete(state.waiters, i, i+1)
	}

	return i >= 0
}

func (p *Pool) canTakeSlot(state *provinceState) bool {
	return state.slotsInUse < p.limits.ReservedSlots ||
		(state.slotsInUse < p.limits.MaxSlots &&
			state.slotsInUse-p.limits.ReservedSlots < maxBorrowedPerFree*p.freeSharedSlots)
}

func (p *Pool) takeSlot(state *provinceState) {
	state.slotsInUse++
	if state.slotsInUse > p.limits.ReservedSlots {
		p.freeSharedSlots--
	}

	p.grantCount++
	state.lastGrantSeq = p.grantCount
}

// release frees a slot and grants it to the waiting province that holds the fewest. Provinces that
// hold the same number take turns.
func (p *Pool) release(state *provinceState) {
	p.mu.Lock()
	defer p.mu.Unlock()

	state.slotsInUse--
	if state.slotsInUse >= p.limits.ReservedSlots {
		p.freeSharedSlots++
	}

	for {
		var next *provinceState
		for _, candidate := range p.provinces {
			if len(candidate.waiters) > 0 &&
				p.canTakeSlot(candidate) &&
				(next == nil ||
					candidate.slotsInUse < next.slotsInUse ||
					(candidate.slotsInUse == next.slotsInUse && candidate.lastGrantSeq < next.lastGrantSeq)) {
				next = candidate
			}
		}

		if next == nil {
			return
		}

		p.takeSlot(next)
		close(next.waiters[0])
		next.waiters = next.waiters[1:]
	}
}
