package federation

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// window bounds the subtrees of one log that are in flight or buffered.
	window = 8
	// sharedSlots bounds them for all logs together. The subtree that a log needs next takes no slot.
	sharedSlots = 24
	// hedgeAfter is how long a subtree may be in flight before a second source is asked for it.
	hedgeAfter = 2 * time.Second
)

// A span is the leaves [from, to) that no task covers yet.
type span struct{ from, to uint64 }

// A task is a subtree that is being fetched from one or two sources.
type task struct {
	level   uint
	from    uint64
	since   time.Time
	sources int
	done    bool
	slotted bool // it holds a shared slot
}

func (t *task) to() uint64 { return t.from + 1<<t.level }

// A plan assigns the missing subtrees of a log to workers and buffers those that arrive out of
// order. It is safe for concurrent use.
type plan struct {
	slots chan struct{} // semaphore shared by all plans

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced by wake
	open     []span        // sorted by from
	inFlight []*task       // sorted by since
	ready    map[uint64]*arrival
	need     uint64 // index of the next leaf for take
	level    uint   // level of the subtrees that recently fit into a response
}

// An arrival is a verified subtree.
type arrival struct {
	leaves  [][]byte
	slotted bool
}

func newPlan(from, size uint64, slots chan struct{}) *plan {
	return &plan{
		slots:   slots,
		changed: make(chan struct{}),
		open:    []span{{from, size}},
		ready:   make(map[uint64]*arrival),
		need:    from,
		level:   wire.MaxLevel,
	}
}

// next returns a task, or nil and a channel that is closed at the next change. The channel does not
// signal that a task has become due for a second source.
func (p *plan) next(now time.Time) (t *task, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.open) > 0 {
		from := p.open[0].from
		if from == p.need {
			return p.begin(now, false), nil
		}

		if len(p.inFlight)+len(p.ready) < window {
			select {
			case p.slots <- struct{}{}:
				return p.begin(now, true), nil
			default:
			}
		}
	}

	for _, t := range p.inFlight {
		if t.sources == 1 && now.Sub(t.since) >= hedgeAfter {
			t.sources++
			return t, nil
		}
	}

	return nil, p.changed
}

// begin starts a task for the first open subtree. The caller holds mu.
func (p *plan) begin(now time.Time, slotted bool) *task {
	first := &p.open[0]
	t := &task{
		from:    first.from,
		level:   statuslog.LargestSubtreeLevel(first.from, first.to, p.level),
		since:   now,
		sources: 1,
		slotted: slotted,
	}
	if first.from = t.to(); first.from == first.to {
		p.open = p.open[1:]
	}

	p.inFlight = append(p.inFlight, t)
	return t
}

// arrived stores a verified subtree, which may be only a prefix of the task. It returns false if
// another source was faster.
func (p *plan) arrived(t *task, s *statuslog.Subtree, bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.sources--
	if t.done {
		return false
	}

	t.done = true
	p.remove(t)
	p.ready[s.Start()] = &arrival{leaves: s.Leaves, slotted: t.slotted}
	if s.End() < t.to() {
		p.reopen(span{s.End(), t.to()})
		p.level = s.Level
	} else if 2*bytes <= wire.LeavesBytes {
		p.level = min(wire.MaxLevel, max(p.level, s.Level+1))
	}

	p.wake()
	return true
}

// failed reopens a task unless another source is fetching it or has delivered it.
func (p *plan) failed(t *task) {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.sources--
	if t.done || t.sources > 0 {
		return
	}

	t.done = true
	p.remove(t)
	if t.slotted {
		<-p.slots
	}

	p.reopen(span{t.from, t.to()})
	p.wake()
}

// remove removes a task from inFlight. The caller holds mu.
func (p *plan) remove(t *task) {
	p.inFlight = slices.DeleteFunc(p.inFlight, func(f *task) bool { return f == t })
}

// reopen inserts a span into open. The caller holds mu.
func (p *plan) reopen(s span) {
	at, _ := slices.BinarySearchFunc(p.open, s, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	p.open = slices.Insert(p.open, at, s)
}

// wake wakes idle workers and the reader. The caller holds mu.
func (p *plan) wake() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// take appends contiguous buffered leaves to run until it reaches max bytes. The channel is closed
// when more may be available.
func (p *plan) take(run *leafRun, max int) (changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for run.bytes < max {
		a := p.ready[p.need]
		if a == nil {
			break
		}

		delete(p.ready, p.need)
		p.need += uint64(len(a.leaves))
		run.add(a.leaves)
		if a.slotted {
			<-p.slots
		}

		p.wake()
	}

	return p.changed
}

// abandon drops the buffered subtrees and releases their slots.
func (p *plan) abandon() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, a := range p.ready {
		if a.slotted {
			<-p.slots
		}
	}

	clear(p.ready)
}

// A leafRun is a sequence of consecutive leaves.
type leafRun struct {
	from   uint64 // index of the first
	leaves [][]byte
	bytes  int
}

func (r *leafRun) add(leaves [][]byte) {
	r.leaves = append(r.leaves, leaves...)
	r.bytes += sizeOf(leaves)
}

func (r *leafRun) end() uint64 { return r.from + uint64(len(r.leaves)) }

// take removes and returns a prefix of at most max bytes, but at least one leaf.
func (r *leafRun) take(max int) leafRun {
	n := 0
	bytes := 0
	for n < len(r.leaves) && (n == 0 || bytes+len(r.leaves[n]) <= max) {
		bytes += len(r.leaves[n])
		n++
	}

	first := leafRun{from: r.from, leaves: r.leaves[:n:n], bytes: bytes}
	r.from = r.from + uint64(n)
	r.leaves = r.leaves[n:]
	r.bytes = r.bytes - bytes
	return first
}

// done reports whether no subtree is open or in flight.
func (p *plan) done() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.open) == 0 && len(p.inFlight) == 0
}

// stop drops all open spans.
func (p *plan) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.open = nil
	p.wake()
}
