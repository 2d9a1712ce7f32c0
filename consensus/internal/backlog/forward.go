package backlog

import (
	"context"
	"slices"
	"sync"
	"time"
)

// The slots of a ForwardLimiter. Their sum leaves 40 of transport.MaxConnsPerKind to heads, trust
// lists and reads.
const (
	sharedSlots = 64 // for any write
	firstSlots  = 16 // for an authority's only write of its rank
	urgentSlots = 8  // for small revocations
)

// A ForwardLimiter bounds the writes that a follower has forwarded. Each keeps a connection while
// it waits at the Limiter. Without the bound they would take all connections, and every other
// request would queue behind them. It is safe for concurrent use.
type ForwardLimiter struct {
	shared, first, urgent chan struct{}

	mu     sync.Mutex
	writes map[source]int // waiting or forwarded
	signed []*Write       // the signed batches that wait
}

type source struct {
	authority string
	rank      int
}

// NewForwardLimiter returns a ForwardLimiter.
func NewForwardLimiter() *ForwardLimiter {
	return &ForwardLimiter{
		shared: make(chan struct{}, sharedSlots),
		first:  make(chan struct{}, firstSlots),
		urgent: make(chan struct{}, urgentSlots),
		writes: map[source]int{},
	}
}

// Enter waits until w may be forwarded. The caller must call leave after the response. If no slot
// is free in time, Enter returns state.ErrBusy.
func (r *ForwardLimiter) Enter(ctx context.Context, w Write) (leave func(), err error) {
	from := source{w.authority, w.rank()}
	isFirst := r.count(from, 1) == 1
	isNext := r.queue(&w)
	slots := r.acquire(ctx, isFirst && isNext, from.rank == smallRevocation && isNext)
	r.dequeue(&w)
	if slots == nil {
		r.count(from, -1)
		return nil, errBacklog
	}

	return func() {
		<-slots
		r.count(from, -1)
	}, nil
}

// acquire returns the slots of which it has taken one, or nil. It prefers the shared ones.
func (r *ForwardLimiter) acquire(ctx context.Context, isFirst, isUrgent bool) chan struct{} {
	select {
	case r.shared <- struct{}{}:
		return r.shared
	default:
	}

	var first, urgent chan struct{}
	if isFirst {
		first = r.first
	}

	if isUrgent {
		urgent = r.urgent
	}

	select {
	case r.shared <- struct{}{}:
		return r.shared
	case first <- struct{}{}:
		return first
	case urgent <- struct{}{}:
		return urgent
	case <-time.After(maxWait):
	case <-ctx.Done():
	}

	return nil
}

// queue records a write that is about to wait. It reports false if a batch of its authority with a
// lower number waits. The write must not overtake that batch, or the leader would refuse its number.
func (r *ForwardLimiter) queue(w *Write) (isNext bool) {
	if w.number == 0 {
		return true
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	r.signed = append(r.signed, w)
	return !slices.ContainsFunc(r.signed, func(o *Write) bool {
		return o.authority == w.authority && o.number < w.number
	})
}

func (r *ForwardLimiter) dequeue(w *Write) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.signed = slices.DeleteFunc(r.signed, func(o *Write) bool { return o == w })
}

// count adds n to the writes of a source and returns the sum.
func (r *ForwardLimiter) count(from source, n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.writes[from] += n; r.writes[from] == 0 {
		delete(r.writes, from)
	}

	return r.writes[from]
}
