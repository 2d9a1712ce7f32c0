package limit

import (
	"context"
	"net/netip"
	"slices"
	"sync"
)

// A Queue grants a few slots to waiting addresses in round-robin order, so that a client with many
// requests delays only itself. It is safe for concurrent use.
type Queue struct {
	mu      sync.Mutex
	free    int
	waiting map[netip.Prefix][]chan struct{} // a channel is closed to grant a slot
	order   []netip.Prefix                   // waiting addresses, next first
}

// NewQueue returns a Queue with that many free slots.
func NewQueue(slots int) *Queue {
	return &Queue{free: slots, waiting: map[netip.Prefix][]chan struct{}{}}
}

// Acquire waits for a slot or returns the error of ctx. After success the caller must call Release.
func (t *Queue) Acquire(ctx context.Context, from netip.Prefix) error {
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
	if at < 0 { // the slot was granted concurrently
		t.Release()
	}

	return ctx.Err()
}

// Waiting returns the number of calls that wait for an address.
func (t *Queue) Waiting(from netip.Prefix) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.waiting[from])
}

// forget removes an address that has no waiting requests. The caller holds mu.
func (t *Queue) forget(from netip.Prefix) {
	if len(t.waiting[from]) == 0 {
		delete(t.waiting, from)
		t.order = slices.DeleteFunc(t.order, func(a netip.Prefix) bool { return a == from })
	}
}

// Release passes the slot to the next waiting address.
func (t *Queue) Release() {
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
