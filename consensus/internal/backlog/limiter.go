// Package backlog is the flow control of a province's status log. It bounds the events that the
// province has appended and the other provinces have not yet confirmed.
//
// Other provinces receive the log in order, so an urgent revocation waits for everything that was
// appended before it. Without a bound, a bulk import could delay it for as long as the import takes
// to replicate. Writes beyond the bound therefore wait before they enter the log, where they can
// still be reordered: revocations go first, and authorities alternate. A write that is not admitted
// within a few seconds fails with state.ErrBusy and can be retried.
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
	// maxAdmissionWait is how long a write waits for admission.
	maxAdmissionWait = 3 * time.Second
	// maxWaitingWrites and maxWaitingBytes bound the waiting writes of each rank. The bounds are
	// doubled for an authority's first waiting write.
	maxWaitingWrites = 256
	maxWaitingBytes  = 4 << 20
	// pollInterval is how soon the limiter reads a new confirmation, and how often it reads the
	// progress while writes wait.
	pollInterval = 50 * time.Millisecond
	// idlePollInterval is how often the limiter reads the progress at other times, since
	// disconnections and expiry also shrink the backlog. A delay that ends with a disconnection may
	// therefore be overestimated by up to this interval.
	idlePollInterval = time.Second
)

var errBacklogFull = fmt.Errorf("%w: earlier status changes have not yet reached the other nodes and provinces",
	state.ErrBusy)

// A Limiter admits writes to the local status log. It is safe for concurrent use.
type Limiter struct {
	readProgress func() Progress

	mu        sync.Mutex
	window    window
	scheduler fairScheduler
	// queue holds the writes that had to wait, in order of arrival. An admitted write remains until
	// it is logged.
	queue        []*pendingWrite
	refusedCount uint64

	polledAt           time.Time
	hasNewConfirmation bool        // a confirmation came after the last poll
	pollTimer          *time.Timer // nil until the first poll is scheduled
	nextPollAt         time.Time   // zero if pollTimer is not set
}

// A pendingWrite is a write on its way through the limiter.
type pendingWrite struct {
	Write
	admittedAt time.Time     // zero while the write is waiting
	admittedCh chan struct{} // closed on admission
}

// follows reports whether this write has a higher batch number than other, from the same authority.
func (w *pendingWrite) follows(other *pendingWrite) bool {
	return other.batchNumber > 0 && other.batchNumber < w.batchNumber && other.authority == w.authority
}

// New returns a Limiter. readProgress must not block.
func New(readProgress func() Progress) *Limiter {
	return &Limiter{
		readProgress: readProgress,
		window:       window{smallWriteCounts: map[string]int{}, unconfirmedPositions: map[logPosition]bool{}},
	}
}

// Do calls commit once w is admitted, and returns its results. If w is not admitted in time, Do
// returns state.ErrBusy. commit gets the deadline of ctx but not its cancellation: a writer that
// hangs up would otherwise log events that are never counted.
func (l *Limiter) Do(
	ctx context.Context,
	w Write,
	commit func(context.Context) (state.Reply, error),
) (reply state.Reply, err error) {
	if err := ctx.Err(); err != nil {
		return reply, fmt.Errorf("%w: %v", state.ErrBusy, err)
	}

	pending := &pendingWrite{Write: w, admittedCh: make(chan struct{})}
	if l.admitOrEnqueue(pending) {
		select {
		case <-pending.admittedCh:
		case <-time.After(maxAdmissionWait):
		case <-ctx.Done():
		}
	}

	defer func() { l.finishWrite(pending, reply.Receipts) }()

	select {
	case <-pending.admittedCh:
		deadline, _ := ctx.Deadline()
		ctx, cancel := context.WithDeadline(
			context.WithoutCancel(ctx),
			cmp.Or(deadline, time.Now().Add(unconfirmedTTL)),
		)
		defer cancel()

		return commit(ctx)
	default:
		return reply, errBacklogFull
	}
}

// admitOrEnqueue admits pending, queues it, or does neither if the queue is full. It reports
// whether the write was queued.
func (l *Limiter) admitOrEnqueue(pending *pendingWrite) (queued bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.pollProgress()
	if l.tryAdmit(pending) { // waiting writes do not fit, or they would have been admitted
		return false
	}

	waitingCount := 0
	waitingBytes := 0
	limitFactor := 2
	for _, other := range l.queue {
		if other.rank() == pending.rank() && other.admittedAt.IsZero() {
			waitingCount++
			waitingBytes += other.bytes
			if other.authority == pending.authority {
				limitFactor = 1
			}
		}
	}

	if waitingCount >= limitFactor*maxWaitingWrites || waitingBytes >= limitFactor*maxWaitingBytes {
		return false
	}

	l.queue = append(l.queue, pending)
	l.schedulePoll()
	return true
}

func (l *Limiter) tryAdmit(pending *pendingWrite) bool {
	if !l.window.canAdmit(pending.Write) || (pending.batchNumber > 0 && slices.ContainsFunc(l.queue, pending.follows)) {
		return false
	}

	l.window.adjustTotals(pending.Write, 1)
	l.window.committingBytes += pending.bytes
	pending.admittedAt = time.Now()
	l.scheduler.recordAdmission(pending.Write)
	close(pending.admittedCh)
	return true
}

// finishWrite records the outcome of pending. The write remains in the backlog only if it produced
// a new leaf.
func (l *Limiter) finishWrite(pending *pendingWrite, receipts []state.Receipt) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.queue = slices.DeleteFunc(l.queue, func(other *pendingWrite) bool { return other == pending })
	win := &l.window
	if pending.admittedAt.IsZero() {
		l.refusedCount++
		l.scheduler.recordRefusal(pending.Write)
	} else {
		win.committingBytes -= pending.bytes
		if len(receipts) == 0 ||
			!win.track(
				unconfirmedWrite{
					pending.Write,
					logPosition{receipts[0].LeafIndex, receipts[0].FirstEvent},
					pending.admittedAt,
				},
			) {
			win.adjustTotals(pending.Write, -1)
		}
	}

	l.admitWaiting()
	l.schedulePoll()
}

// admitWaiting admits the waiting writes that fit, in fair order. A write that must follow earlier
// batches of its authority gives its turn to the first of them.
func (l *Limiter) admitWaiting() {
	isIneligible := func(w *pendingWrite) bool { return !w.admittedAt.IsZero() || !l.window.canAdmit(w.Write) }
	candidates := slices.DeleteFunc(slices.Clone(l.queue), isIneligible)
	l.scheduler.sort(candidates)
	for _, pending := range candidates {
		if isIneligible(pending) {
			continue
		}

		for _, other := range l.queue {
			if pending.follows(other) {
				pending = other
			}
		}

		if pending.admittedAt.IsZero() {
			l.tryAdmit(pending)
		}
	}
}

// NotifyProgress tells the limiter that another province has confirmed a head. The caller must not
// hold any lock that the progress function takes.
func (l *Limiter) NotifyProgress() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.hasNewConfirmation = true
	l.schedulePoll()
}

// pollProgress reads the confirmations unless it has just done so. The caller holds mu.
func (l *Limiter) pollProgress() {
	if now := time.Now(); now.Sub(l.polledAt) >= pollInterval/2 {
		l.polledAt = now
		l.hasNewConfirmation = false
		l.window.advance(l.readProgress(), now)
		l.admitWaiting()
	}
}

// schedulePoll sets the timer for the next poll, as long as a write awaits its confirmation. The
// caller holds mu.
func (l *Limiter) schedulePoll() {
	wait := idlePollInterval
	if l.hasNewConfirmation || len(l.queue) > 0 {
		wait = pollInterval
	}

	pollAt := time.Now().Add(wait)
	if len(l.window.unconfirmedWrites) == 0 || (!l.nextPollAt.IsZero() && l.nextPollAt.Before(pollAt)) {
		return
	}

	l.nextPollAt = pollAt
	if l.pollTimer == nil {
		l.pollTimer = time.AfterFunc(wait, l.onPollTimer)
	} else {
		l.pollTimer.Reset(wait)
	}
}

func (l *Limiter) onPollTimer() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.nextPollAt = time.Time{}
	l.pollProgress()
	l.schedulePoll()
}

// ConfirmationDelay returns the longest time from admission to confirmation among the recently
// confirmed writes.
func (l *Limiter) ConfirmationDelay() (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, d := range l.window.confirmations {
		if time.Since(d.confirmedAt) < targetDelay {
			longest = max(longest, d.delay)
		}
	}

	return longest
}

// Status describes the backlog.
type Status struct {
	// bytes admitted but unconfirmed, and their limit (0 if there are no other provinces)
	Bytes, LimitBytes int
	WaitingCount      int           // writes that are waiting for admission
	RefusedCount      uint64        // writes refused since startup
	Age               time.Duration // age of the oldest unconfirmed write
	// DrainTime estimates how long it will take until the admitted and waiting writes are
	// confirmed. If there has been no recent confirmation, it equals Age.
	DrainTime time.Duration
}

// Status returns the current backlog.
func (l *Limiter) Status() Status {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.pollProgress()
	win := &l.window
	status := Status{Bytes: win.unconfirmedBytes, RefusedCount: l.refusedCount, Age: win.oldestAge()}
	if win.progress.ProvinceCount > 0 {
		status.LimitBytes = win.limitBytes()
	}

	remainingBytes := win.unconfirmedBytes
	for _, pending := range l.queue {
		if pending.admittedAt.IsZero() {
			status.WaitingCount++
			remainingBytes += pending.bytes
		}
	}

	if win.confirmedBytes > 0 {
		status.DrainTime = time.Duration(float64(targetDelay) * float64(remainingBytes) / float64(win.confirmedBytes))
	}

	status.DrainTime = cmp.Or(status.DrainTime, status.Age)
	return status
}
