package backlog

import (
	"context"
	"slices"
	"sync"
	"time"
)

// The numbers of slots in a ForwardLimiter. Together they leave 40 of the transport.MaxConnsPerKind
// connections for heads, trust lists and reads.
const (
	sharedSlotCount     = 64 // for any write
	firstWriteSlotCount = 16 // for an authority's only write of its rank
	urgentSlotCount     = 8  // for small revocations
)

// A ForwardLimiter bounds the writes that a follower has forwarded. Each write holds a connection
// while it waits at the Limiter. Without the bound they would take all connections, and every other
// request would queue behind them. It is safe for concurrent use.
type ForwardLimiter struct {
	sharedSlots, firstWriteSlots, urgentSlots chan struct{}

	mu                 sync.Mutex
	writeCountsByClass map[writeClass]int // writes that are waiting or have been forwarded
	waitingBatches     []*Write           // signed batches only
}

type writeClass struct {
	authority string
	rank      int
}

// NewForwardLimiter returns a ForwardLimiter.
func NewForwardLimiter() *ForwardLimiter {
	return &ForwardLimiter{
		sharedSlots:        make(chan struct{}, sharedSlotCount),
		firstWriteSlots:    make(chan struct{}, firstWriteSlotCount),
		urgentSlots:        make(chan struct{}, urgentSlotCount),
		writeCountsByClass: map[writeClass]int{},
	}
}

// Acquire waits until w may be forwarded. The caller must call release once it has the response. If
// no slot becomes free in time, Acquire returns state.ErrBusy.
func (l *ForwardLimiter) Acquire(ctx context.Context, w Write) (release func(), err error) {
	class := writeClass{w.authority, w.rank()}
	isOnlyWriteInClass := l.adjustWriteCount(class, 1) == 1
	isNextInOrder := l.enqueue(&w)
	slotPool := l.acquireSlot(
		ctx,
		isOnlyWriteInClass && isNextInOrder,
		class.rank == rankSmallRevocation && isNextInOrder,
	)
	l.dequeue(&w)
	if slotPool == nil {
		l.adjustWriteCount(class, -1)
		return nil, errBacklogFull
	}

	return func() {
		<-slotPool
		l.adjustWriteCount(class, -1)
	}, nil
}

// acquireSlot takes a slot and returns the pool that it came from, or nil if no slot becomes free.
// It prefers the shared slots.
func (l *ForwardLimiter) acquireSlot(ctx context.Context, isFirst, isUrgent bool) chan struct{} {
	select {
	case l.sharedSlots <- struct{}{}:
		return l.sharedSlots
	default:
	}

	var firstWriteSlots, urgentSlots chan struct{}
	if isFirst {
		firstWriteSlots = l.firstWriteSlots
	}

	if isUrgent {
		urgentSlots = l.urgentSlots
	}

	select {
	case l.sharedSlots <- struct{}{}:
		return l.sharedSlots
	case firstWriteSlots <- struct{}{}:
		return firstWriteSlots
	case urgentSlots <- struct{}{}:
		return urgentSlots
	case <-time.After(maxAdmissionWait):
	case <-ctx.Done():
	}

	return nil
}

// enqueue records a write that is about to wait. It returns false if a lower-numbered batch of the
// same authority is waiting. The write must not overtake that batch, or the leader would refuse its
// number.
func (l *ForwardLimiter) enqueue(w *Write) (isNextInOrder bool) {
	if w.batchNumber == 0 {
		return true
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.waitingBatches = append(l.waitingBatches, w)
	return !slices.ContainsFunc(l.waitingBatches, func(o *Write) bool {
		return o.authority == w.authority && o.batchNumber < w.batchNumber
	})
}

func (l *ForwardLimiter) dequeue(w *Write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waitingBatches = slices.DeleteFunc(l.waitingBatches, func(o *Write) bool { return o == w })
}

// adjustWriteCount adds delta to the number of writes in class and returns the new total.
func (l *ForwardLimiter) adjustWriteCount(class writeClass, delta int) int {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.writeCountsByClass[class] += delta; l.writeCountsByClass[class] == 0 {
		delete(l.writeCountsByClass, class)
	}

	return l.writeCountsByClass[class]
}
