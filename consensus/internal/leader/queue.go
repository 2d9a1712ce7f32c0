package leader

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// maxQueuedBytes bounds the writes in the queue, in addition to Config.MaxQueuedWrites.
	maxQueuedBytes = 64 << 20
	// maxMergedBytes bounds one merged entry, so that a small write does not wait for the disk
	// write of a large one.
	maxMergedBytes = 1 << 20
)

// A mergeQueue merges small writes. Writes that arrive while an entry is in flight form the next
// entry; the first write is not delayed.
type mergeQueue struct {
	supervisor *replica.Supervisor
	maxQueued  int

	mu                       sync.Mutex
	groups                   map[string]*mergeGroup
	queuedCount, queuedBytes int
}

// A mergeGroup holds writes that can share an entry: all signed batches, or the events of one
// authority.
type mergeGroup struct {
	name               string
	maxInFlight        int                  // maximum number of entries in flight
	maxItems, maxBytes int                  // limits for one entry
	flush              func([]*queuedWrite) // proposes one entry and finishes every write

	waitingWrites []*queuedWrite
	flusherCount  int
}

// A queuedWrite is one caller's signed batch, or its events with their idempotency key.
type queuedWrite struct {
	appendCommand   *state.AppendBatches
	events          []statuslog.Event
	idempotencyKey  string
	submitter       state.Submitter // of the events
	itemCount, size int

	done  chan struct{} // closed when reply and err are set
	reply state.Reply
	err   error

	areVersionsChecked bool // see VersionsCheckedKey
}

func finishWrites(writes []*queuedWrite, reply state.Reply, err error) {
	for _, w := range writes {
		w.reply = reply
		w.err = err
		close(w.done)
	}
}

// submit queues w and waits for its outcome. It fails immediately with state.ErrBusy if the queue
// is full.
func (q *mergeQueue) submit(ctx context.Context, groupTemplate mergeGroup, w *queuedWrite) (state.Reply, error) {
	group, err := q.enqueue(groupTemplate, w)
	if err != nil {
		return state.Reply{}, err
	}

	select {
	case <-w.done:
		return w.reply, w.err
	case <-ctx.Done():
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	i := slices.Index(group.waitingWrites, w)
	if i < 0 { // in flight
		return state.Reply{}, fmt.Errorf("%w: %v", state.ErrUnknownOutcome, ctx.Err())
	}

	group.waitingWrites = slices.Delete(group.waitingWrites, i, i+1)
	q.queuedCount--
	q.queuedBytes -= w.size
	return state.Reply{}, fmt.Errorf("%w: still queued behind other writes: %v", state.ErrBusy, ctx.Err())
}

// enqueue appends w to the merge group that groupTemplate names, and starts a flushing goroutine if
// the group has fewer than maxInFlight.
func (q *mergeQueue) enqueue(groupTemplate mergeGroup, w *queuedWrite) (*mergeGroup, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.queuedCount >= q.maxQueued || q.queuedBytes+w.size > maxQueuedBytes {
		return nil, fmt.Errorf("%w: %d writes are waiting", state.ErrBusy, q.queuedCount)
	}

	group := cmp.Or(q.groups[groupTemplate.name], &groupTemplate)
	if group.flusherCount < group.maxInFlight {
		done, err := q.supervisor.BeginTask()
		if err != nil {
			return nil, err
		}

		group.flusherCount++
		q.groups[group.name] = group
		go func() {
			defer done()
			for writes := q.dequeue(group); writes != nil; writes = q.dequeue(group) {
				group.flush(writes)
			}
		}()
	}

	w.done = make(chan struct{})
	group.waitingWrites = append(group.waitingWrites, w)
	q.queuedCount++
	q.queuedBytes += w.size
	return group, nil
}

// dequeue removes and returns the writes for one entry, which is at least one write. If it returns
// nil, the merge group is empty and the calling goroutine must exit.
func (q *mergeQueue) dequeue(group *mergeGroup) []*queuedWrite {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(group.waitingWrites) == 0 {
		group.flusherCount--
		if group.flusherCount == 0 {
			delete(q.groups, group.name)
		}

		return nil
	}

	n := 0
	itemCount := 0
	size := 0
	for _, w := range group.waitingWrites {
		if n > 0 && (itemCount+w.itemCount > group.maxItems || size+w.size > group.maxBytes) {
			break
		}

		n++
		itemCount += w.itemCount
		size += w.size
	}

	writes := group.waitingWrites[:n:n]
	group.waitingWrites = group.waitingWrites[n:]
	q.queuedCount -= n
	q.queuedBytes -= size
	return writes
}
