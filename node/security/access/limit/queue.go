package limit

import (
	"context"
	"net/netip"
	"slices"
	"sync"
)

// A FairQueue grants a few slots to waiting addresses in round-robin order, so that a client with
// many requests delays only itself. It is safe for concurrent use.
type FairQueue struct {
	mu             sync.Mutex
	freeSlots      int
	waiters        map[netip.Prefix][]chan struct{} // a channel is closed to grant a slot
	waitingClients []netip.Prefix                   // waiting addresses, next first
}

// NewFairQueue returns a FairQueue with the given number of free slots.
func NewFairQueue(slots int) *FairQueue {
	return &FairQueue{freeSlots: slots, waiters: map[netip.Prefix][]chan struct{}{}}
}

// Acquire waits for a slot or returns the error of ctx. After success the caller must call Release.
func (q *FairQueue) Acquire(ctx context.Context, client netip.Prefix) error {
	q.mu.Lock()
	if q.freeSlots > 0 {
		q.freeSlots--
		q.mu.Unlock()
		return nil
	}

	grantCh := make(chan struct{})
	if len(q.waiters[client]) == 0 {
		q.waitingClients = append(q.waitingClients, client)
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
func (q *FairQueue) WaiterCount(client netip.Prefix) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiters[client])
}

// removeIfIdle removes an address that has no waiting requests. The caller holds mu.
func (q *FairQueue) removeIfIdle(client netip.Prefix) {
	if len(q.waiters[client]) == 0 {
		delete(q.waiters, client)
		q.waitingClients = slices.DeleteFunc(q.waitingClients, func(a netip.Prefix) bool { return a == client })
	}
}

// Release passes the slot to the next waiting address.
func (q *FairQueue) Release() {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.waitingClients) == 0 {
		q.freeSlots++
		return
	}

	client := q.waitingClients[0]
	q.waitingClients = append(q.waitingClients[1:], client)
	grantCh := q.waiters[client][0]
	q.waiters[client] = q.waiters[client][1:]
	q.removeIfIdle(client)
	close(grantCh)
}
