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
	// maxQueuedBytes bounds the writes in the queue, in addition to Config.MaxQueued.
	maxQueuedBytes = 64 << 20
	// maxMergedBytes bounds one merged entry, so that a small write does not wait for the disk
	// write of a large one.
	maxMergedBytes = 1 << 20
)

// A queue merges small writes. Writes that arrive while an entry is in flight form the next entry;
// the first write is not delayed.
type queue struct {
	supervisor *replica.Supervisor
	limit      int // of queued

	mu            sync.Mutex
	groups        map[string]*mergeGroup
	queued, bytes int
}

// A mergeGroup holds writes that can share an entry: all signed batches, or the events of one
// authority.
type mergeGroup struct {
	name               string
	width              int            // entries in flight at most
	maxItems, maxBytes int            // of one entry
	flush              func([]*write) // proposes one entry and finishes every write

	waiting []*write
	running int
}

// A write is one caller's signed batch, or its events with their idempotency key.
type write struct {
	batch       *state.AppendBatches
	events      []statuslog.Event
	key         string
	items, size int

	done  chan struct{} // closed when reply and err are set
	reply state.Reply
	err   error
}

func finish(all []*write, reply state.Reply, err error) {
	for _, w := range all {
		w.reply = reply
		w.err = err
		close(w.done)
	}
}

// do queues w and waits for its outcome. It fails immediately with state.ErrBusy if the queue is full.
func (q *queue) do(ctx context.Context, spec mergeGroup, w *write) (state.Reply, error) {
	l, err := q.add(spec, w)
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

	i := slices.Index(l.waiting, w)
	if i < 0 { // in flight
		return state.Reply{}, fmt.Errorf("%w: %v", state.ErrUnknownOutcome, ctx.Err())
	}

	l.waiting = slices.Delete(l.waiting, i, i+1)
	q.queued = q.queued - 1
	q.bytes = q.bytes - w.size
	return state.Reply{}, fmt.Errorf("%w: still queued behind other writes: %v", state.ErrBusy, ctx.Err())
}

// add appends w to the merge group that spec names, and starts a flushing goroutine if the merge
// group's width allows one.
func (q *queue) add(spec mergeGroup, w *write) (*mergeGroup, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.queued >= q.limit || q.bytes+w.size > maxQueuedBytes {
		return nil, fmt.Errorf("%w: %d writes are waiting", state.ErrBusy, q.queued)
	}

	l := cmp.Or(q.groups[spec.name], &spec)
	if l.running < l.width {
		leave, err := q.supervisor.Enter()
		if err != nil {
			return nil, err
		}

		l.running++
		q.groups[l.name] = l
		go func() {
			defer leave()
			for next := q.next(l); next != nil; next = q.next(l) {
				l.flush(next)
			}
		}()
	}

	w.done = make(chan struct{})
	l.waiting = append(l.waiting, w)
	q.queued = q.queued + 1
	q.bytes = q.bytes + w.size
	return l, nil
}

// next dequeues the writes of one entry, at least one. If it returns nil, the merge group is empty
// and the calling goroutine must end.
func (q *queue) next(l *mergeGroup) []*write {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(l.waiting) == 0 {
		l.running--
		if l.running == 0 {
			delete(q.groups, l.name)
		}

		return nil
	}

	n := 0
	items := 0
	size := 0
	for _, w := range l.waiting {
		if n > 0 && (items+w.items > l.maxItems || size+w.size > l.maxBytes) {
			break
		}

		n = n + 1
		items = items + w.items
		size = size + w.size
	}

	next := l.waiting[:n:n]
	l.waiting = l.waiting[n:]
	q.queued = q.queued - n
	q.bytes = q.bytes - size
	return next
}
