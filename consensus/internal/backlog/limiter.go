// Package backlog is the flow control of a province's status log. It bounds the events that the
// province has appended and the other provinces have not yet confirmed.
//
// Other provinces receive the log in order, so an urgent revocation waits for everything that was
// appended before it. Without a bound, a bulk import could delay it for as long as the import takes
// to replicate. Writes beyond the bound therefore wait before they enter the log, where they can
// still be reordered: revocations go first, and authorities alternate. A write that is not admitted
// within a few seconds fails with state.ErrBusy and can be repeated.
//
// The Limiter runs on the leader. A ForwardLimiter on each follower keeps waiting writes from
// occupying all its connections to the leader. Neither stores anything on disk.
package backlog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
)

const (
	// maxWait is how long a write waits for admission.
	maxWait = 3 * time.Second
	// maxWaiting and maxWaitingBytes bound the waiting writes of each rank. An authority's first
	// one may wait up to twice these bounds.
	maxWaiting      = 256
	maxWaitingBytes = 4 << 20
	// pollInterval is how soon the limiter reads a new confirmation, and how often it reads the
	// progress while writes wait.
	pollInterval = 50 * time.Millisecond
	// quietInterval is how often it reads the progress otherwise. Disconnections and expiry also shrink
	// the backlog. A delay that a disconnection ends is therefore measured up to this much too long.
	quietInterval = time.Second
)

var errBacklog = fmt.Errorf("%w: earlier status changes have not yet reached the other nodes and provinces",
	state.ErrBusy)

// A Limiter admits writes to the own status log. It is safe for concurrent use.
type Limiter struct {
	progress func() Progress

	mu       sync.Mutex
	window   window
	fairness fairness
	queue    []*pendingWrite // writes that had to wait, in order of arrival; an admitted one remains until it is logged
	refused  uint64

	polled time.Time
	stale  bool        // a confirmation came after the last poll
	timer  *time.Timer // of the next poll; nil before the first
	due    time.Time   // of the timer; zero if it is not set
}

// A pendingWrite is a write on its way through the limiter.
type pendingWrite struct {
	Write
	admitted time.Time     // zero while it waits
	ready    chan struct{} // closed on admission
}

// follows reports whether the authority numbered t after u.
func (t *pendingWrite) follows(u *pendingWrite) bool {
	return u.number > 0 && u.number < t.number && u.authority == t.authority
}

// New returns a Limiter. progress must not block.
func New(progress func() Progress) *Limiter {
	return &Limiter{progress: progress, window: window{small: map[string]int{}, logged: map[place]bool{}}}
}

// Do calls commit once w is admitted, and returns its results. If w is not admitted in time, Do
// returns state.ErrBusy. commit gets the deadline of ctx but not its cancellation: a writer that
// hangs up would otherwise log events that are never counted.
func (g *Limiter) Do(
	ctx context.Context,
	w Write,
	commit func(context.Context) (state.Reply, error),
) (reply state.Reply, err error) {
	if err := ctx.Err(); err != nil {
		return reply, fmt.Errorf("%w: %v", state.ErrBusy, err)
	}

	t := &pendingWrite{Write: w, ready: make(chan struct{})}
	if g.enter(t) {
		select {
		case <-t.ready:
		case <-time.After(maxWait):
		case <-ctx.Done():
		}
	}

	defer func() { g.leave(t, reply.Receipts) }()

	select {
	case <-t.ready:
		deadline, _ := ctx.Deadline()
		ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), cmp.Or(deadline, time.Now().Add(expiry)))
		defer cancel()

		return commit(ctx)
	default:
		return reply, errBacklog
	}
}

// enter admits t, queues it, or does neither if the queue is full. It reports whether t was queued.
func (g *Limiter) enter(t *pendingWrite) (queued bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.poll()
	if g.tryAdmit(t) { // waiting writes do not fit, or they would have been admitted
		return false
	}

	writes := 0
	bytes := 0
	room := 2
	for _, u := range g.queue {
		if u.rank() == t.rank() && u.admitted.IsZero() {
			writes = writes + 1
			bytes = bytes + u.bytes
			if u.authority == t.authority {
				room = 1
			}
		}
	}

	if writes >= room*maxWaiting || bytes >= room*maxWaitingBytes {
		return false
	}

	g.queue = append(g.queue, t)
	g.keepPolling()
	return true
}

func (g *Limiter) tryAdmit(t *pendingWrite) bool {
	if !g.window.fits(t.Write) || (t.number > 0 && slices.ContainsFunc(g.queue, t.follows)) {
		return false
	}

	g.window.count(t.Write, 1)
	g.window.committing += t.bytes
	t.admitted = time.Now()
	g.fairness.admitted(t.Write)
	close(t.ready)
	return true
}

// leave records the outcome of t. Only a new leaf remains in the backlog.
func (g *Limiter) leave(t *pendingWrite, receipts []state.Receipt) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.queue = slices.DeleteFunc(g.queue, func(u *pendingWrite) bool { return u == t })
	n := &g.window
	if t.admitted.IsZero() {
		g.refused++
		g.fairness.refused(t.Write)
	} else {
		n.committing -= t.bytes
		if len(receipts) == 0 || !n.await(flight{t.Write, place{receipts[0].Leaf, receipts[0].First}, t.admitted}) {
			n.count(t.Write, -1)
		}
	}

	g.release()
	g.keepPolling()
}

// release admits the waiting writes that fit, in the order of their turns. A write that must follow
// earlier batches of its authority gives its turn to the first of them.
func (g *Limiter) release() {
	blocked := func(t *pendingWrite) bool { return !t.admitted.IsZero() || !g.window.fits(t.Write) }
	next := slices.DeleteFunc(slices.Clone(g.queue), blocked)
	g.fairness.sort(next)
	for _, t := range next {
		if blocked(t) {
			continue
		}

		for _, u := range g.queue {
			if t.follows(u) {
				t = u
			}
		}

		if t.admitted.IsZero() {
			g.tryAdmit(t)
		}
	}
}

// Confirmed tells the limiter that another province has confirmed a head. The caller must hold no
// lock that the progress function takes.
func (g *Limiter) Confirmed() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.stale = true
	g.keepPolling()
}

// poll reads the confirmations unless it has just done so. The caller holds mu.
func (g *Limiter) poll() {
	if now := time.Now(); now.Sub(g.polled) >= pollInterval/2 {
		g.polled = now
		g.stale = false
		g.window.advance(g.progress(), now)
		g.release()
	}
}

// keepPolling sets the timer for the next poll, as long as a write awaits its confirmation. The
// caller holds mu.
func (g *Limiter) keepPolling() {
	wait := quietInterval
	if g.stale || len(g.queue) > 0 {
		wait = pollInterval
	}

	due := time.Now().Add(wait)
	if len(g.window.flights) == 0 || (!g.due.IsZero() && g.due.Before(due)) {
		return
	}

	g.due = due
	if g.timer == nil {
		g.timer = time.AfterFunc(wait, g.tick)
	} else {
		g.timer.Reset(wait)
	}
}

func (g *Limiter) tick() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.due = time.Time{}
	g.poll()
	g.keepPolling()
}

// Delay returns the longest time from admission to confirmation among the recently confirmed writes.
func (g *Limiter) Delay() (longest time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, d := range g.window.deliveries {
		if time.Since(d.at) < horizon {
			longest = max(longest, d.delay)
		}
	}

	return longest
}

// Status describes the backlog.
type Status struct {
	Bytes, Limit int           // admitted and unconfirmed; the bound on them, or 0 without other provinces
	Waiting      int           // writes before the log
	Refused      uint64        // writes since the start
	Age          time.Duration // of the oldest unconfirmed write
	// Drain estimates when the admitted and waiting writes will be confirmed. Without a recent
	// confirmation it is Age.
	Drain time.Duration
}

// Status returns the current backlog.
func (g *Limiter) Status() Status {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.poll()
	n := &g.window
	s := Status{Bytes: n.bytes, Refused: g.refused, Age: n.age()}
	if n.progress.Provinces > 0 {
		s.Limit = n.limit()
	}

	left := n.bytes
	for _, t := range g.queue {
		if t.admitted.IsZero() {
			s.Waiting = s.Waiting + 1
			left = left + t.bytes
		}
	}

	if n.delivered > 0 {
		s.Drain = time.Duration(float64(horizon) * float64(left) / float64(n.delivered))
	}

	s.Drain = cmp.Or(s.Drain, s.Age)
	return s
}
