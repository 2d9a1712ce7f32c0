package httpapi

import (
	"context"
	"net/netip"
	"slices"
	"sync"
)

// turns gives a few places to those who wait for one, by address: whoever asks much keeps only himself waiting, as each
// address that waits gets a place before another gets its next.
type fairQueue struct {
	mu      sync.Mutex
	free    int
	waiting map[netip.Prefix][]chan struct{} // each closed when its place is there
	order   []netip.Prefix                   // the addresses that wait, the next one first
}

func newFairQueue(places int) *fairQueue {
	return &fairQueue{free: places, waiting: map[netip.Prefix][]chan struct{}{}}
}

// enter returns when the caller has a place, which he leaves, or with ctx's error.
func (t *fairQueue) enter(ctx context.Context, from netip.Prefix) error {
	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	if len(t.waiting[from]) == 0 {
		t.order = append(t.order, from)
	}
	t.waiting[from] = append(t.waiting[from], turn)
	t.mu.Unlock()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	at := slices.Index(t.waiting[from], turn)
	if at >= 0 {
		t.waiting[from] = slices.Delete(t.waiting[from], at, at+1)
		t.forget(from)
	}
	t.mu.Unlock()
	if at < 0 { // the turn came at the same moment
		t.leave()
	}
	return ctx.Err()
}

// forget takes an address of which nobody waits out of the order. The caller holds mu.
func (t *fairQueue) forget(from netip.Prefix) {
	if len(t.waiting[from]) == 0 {
		delete(t.waiting, from)
		t.order = slices.DeleteFunc(t.order, func(a netip.Prefix) bool { return a == from })
	}
}

// leave gives the place to the next one.
func (t *fairQueue) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.order) == 0 {
		t.free++
		return
	}
	from := t.order[0]
	t.order = append(t.order[1:], from)
	turn := t.waiting[from][0]
	t.waiting[from] = t.waiting[from][1:]
	t.forget(from)
	close(turn)
}
