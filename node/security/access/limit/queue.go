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
	mu        sync.Mutex
	freeSlots int
	waiters   map[netip.Prefix][]chan struct{} // a channel is closed to grant a slot
	order     []netip.Prefix                   // waiting addresses, next first
}

// NewQueue returns a Queue with the given number of free slots.
func NewQueue(slots int) *Queue {
	return &Queue{freeSlots: slots, waiters: map[netip.Prefix][]chan struct{}{}}
}

// Acquire waits for a slot or returns the error of ctx. After success the caller must call Release.
func (q *Queue) Acquire(ctx context.Context, client netip.Prefix) error {
	q.mu.Lock()
	if q.freeSlots > 0 {
		q.freeSlots--
		q.mu.Unlock()
		return nil
	}

	grantCh := make(chan struct{})
	if len(q.waiters[client]) == 0 {
		q.order = append(q.order, client)
	}

	q.waiters[client] = append(q.waiters[client], grantCh)
	q.mu.Unlock()
	select {
	case <-grantCh:
		return nil
	case <-ctx.Done():
	}

	q.mu.Lock()
	i := slices.Index(q.waiters[client], grantCh)
	if i >= 0 {
		q.waiters[client] = slices.Delete(q.waiters[client], i, i+1)
		q.removeIfIdle(client)
	}

	q.mu.Unlock()
	if i < 0 { // the slot was granted concurrently
		q.Release()
	}

	return ctx.Err()
}

// WaiterCount returns the number of calls from an address that are waiting.
func (q *Queue) WaiterCount(client netip.Prefix) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiters[client])
}

// removeIfIdle removes an address that has no waiting requests. The caller holds mu.
func (q *Queue) removeIfIdle(client netip.Prefix) {
	if len(q.waiters[client]) == 0 {
		delete(q.waiters, client)
		q.order = slices.DeleteFunc(q.order, func(a netip.Prefix) bool { return a == client })
	}
}

// Release passes the slot to the next waiting address.
func (q *Queue) Release() {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.order) == 0 {
		q.freeSlots++
		return
	}

	client := q.order[0]
	q.order = append(q.order[1:], client)
	grantCh := q.waiters[client][0]
	q.waiters[client] = q.waiters[client][1:]
	q.removeIfIdle(client)
	close(grantCh)
}
