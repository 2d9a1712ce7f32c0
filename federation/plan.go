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
	// maxSubtreesPerLog bounds the subtrees of one log that are in flight or buffered.
	maxSubtreesPerLog = 8
	// sharedSlotCount bounds the subtrees that are in flight or buffered for all logs together. The
	// subtree that a log needs next does not take a slot.
	sharedSlotCount = 24
	// subtreeHedgeDelay is how long a subtree may be in flight before a second source is asked for
	// it.
	subtreeHedgeDelay = 2 * time.Second
)

// A leafSpan is a range of leaves [start, end) that no task covers yet.
type leafSpan struct{ start, end uint64 }

// A fetchTask is a subtree that is being fetched from one or two sources.
type fetchTask struct {
	level       uint
	start       uint64
	startedAt   time.Time
	sourceCount int
	done        bool
	holdsSlot   bool
}

func (t *fetchTask) end() uint64 { return t.start + 1<<t.level }

// A fetchPlan assigns the missing subtrees of a log to workers and buffers those that arrive out of
// order. It is safe for concurrent use.
type fetchPlan struct {
	slots chan struct{} // semaphore shared by all plans

	mu              sync.Mutex
	changed         chan struct{} // closed and replaced by notifyChanged
	unassignedSpans []leafSpan    // sorted by start
	inFlight        []*fetchTask  // sorted by startedAt
	readyByStart    map[uint64]*bufferedSubtree
	nextLeafIndex   uint64 // the next leaf that drainInto will pass on
	level           uint   // level of the subtrees that recently fit into a response
}

// A bufferedSubtree is a subtree that has been received and verified.
type bufferedSubtree struct {
	leaves    [][]byte
	holdsSlot bool
}

func newFetchPlan(start, size uint64, slots chan struct{}) *fetchPlan {
	return &fetchPlan{
		slots:           slots,
		changed:         make(chan struct{}),
		unassignedSpans: []leafSpan{{start, size}},
		readyByStart:    make(map[uint64]*bufferedSubtree),
		nextLeafIndex:   start,
		level:           wire.MaxLevel,
	}
}

// nextTask returns a task, or nil and a channel that is closed at the next change. The channel does
// not signal that a task has become due for a second source.
func (p *fetchPlan) nextTask(now time.Time) (t *fetchTask, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.unassignedSpans) > 0 {
		start := p.unassignedSpans[0].start
		if start == p.nextLeafIndex {
			return p.startTask(now, false), nil
		}

		if len(p.inFlight)+len(p.readyByStart) < maxSubtreesPerLog {
			select {
			case p.slots <- struct{}{}:
				return p.startTask(now, true), nil
			default:
			}
		}
	}

	for _, t := range p.inFlight {
		if t.sourceCount == 1 && now.Sub(t.startedAt) >= subtreeHedgeDelay {
			t.sourceCount++
			return t, nil
		}
	}

	return nil, p.changed
}

// startTask starts a task for the first unassigned subtree. The caller holds mu.
func (p *fetchPlan) startTask(now time.Time, holdsSlot bool) *fetchTask {
	span := &p.unassignedSpans[0]
	t := &fetchTask{
		start:       span.start,
		level:       statuslog.LargestSubtreeLevel(span.start, span.end, p.level),
		startedAt:   now,
		sourceCount: 1,
		holdsSlot:   holdsSlot,
	}
	if span.start = t.end(); span.start == span.end {
		p.unassignedSpans = p.unassignedSpans[1:]
	}

	p.inFlight = append(p.inFlight, t)
	return t
}

// completeTask stores a verified subtree, which may be only a prefix of the task. It returns false
// if another source was faster.
func (p *fetchPlan) completeTask(t *fetchTask, subtree *statuslog.Subtree, byteCount int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.sourceCount--
	if t.done {
		return false
	}

	t.done = true
	p.removeTask(t)
	p.readyByStart[subtree.Start()] = &bufferedSubtree{leaves: subtree.Leaves, holdsSlot: t.holdsSlot}
	if subtree.End() < t.end() {
		p.reopenSpan(leafSpan{subtree.End(), t.end()})
		p.level = subtree.Level
	} else if 2*byteCount <= wire.MaxLeavesBytes {
		p.level = min(wire.MaxLevel, max(p.level, subtree.Level+1))
	}

	p.notifyChanged()
	return true
}

// failTask reopens a task unless another source is fetching it or has delivered it.
func (p *fetchPlan) failTask(t *fetchTask) {
	p.mu.Lock()
	defer p.mu.Unlock()

	t.sourceCount--
	if t.done || t.sourceCount > 0 {
		return
	}

	t.done = true
	p.removeTask(t)
	if t.holdsSlot {
		<-p.slots
	}

	p.reopenSpan(leafSpan{t.start, t.end()})
	p.notifyChanged()
}

// removeTask removes a task from inFlight. The caller holds mu.
func (p *fetchPlan) removeTask(t *fetchTask) {
	p.inFlight = slices.DeleteFunc(p.inFlight, func(f *fetchTask) bool { return f == t })
}

// reopenSpan inserts a span into unassignedSpans. The caller holds mu.
func (p *fetchPlan) reopenSpan(s leafSpan) {
	i, _ := slices.BinarySearchFunc(
		p.unassignedSpans,
		s,
		func(a, b leafSpan) int { return cmp.Compare(a.start, b.start) },
	)
	p.unassignedSpans = slices.Insert(p.unassignedSpans, i, s)
}

// notifyChanged wakes idle workers and the reader. The caller holds mu.
func (p *fetchPlan) notifyChanged() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// drainInto appends contiguous buffered leaves to run until run reaches maxBytes. The channel is
// closed when more may be available.
func (p *fetchPlan) drainInto(run *leafRun, maxBytes int) (changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for run.byteCount < maxBytes {
		subtree := p.readyByStart[p.nextLeafIndex]
		if subtree == nil {
			break
		}

		delete(p.readyByStart, p.nextLeafIndex)
		p.nextLeafIndex += uint64(len(subtree.leaves))
		run.add(subtree.leaves)
		if subtree.holdsSlot {
			<-p.slots
		}

		p.notifyChanged()
	}

	return p.changed
}

// discardBuffered drops the buffered subtrees and releases their slots.
func (p *fetchPlan) discardBuffered() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, subtree := range p.readyByStart {
		if subtree.holdsSlot {
			<-p.slots
		}
	}

	clear(p.readyByStart)
}

// A leafRun is a sequence of consecutive leaves.
type leafRun struct {
	start     uint64 // index of the first leaf
	leaves    [][]byte
	byteCount int
}

func (r *leafRun) add(leaves [][]byte) {
	r.leaves = append(r.leaves, leaves...)
	r.byteCount += totalBytes(leaves)
}

func (r *leafRun) end() uint64 { return r.start + uint64(len(r.leaves)) }

// takePrefix removes and returns a prefix of at most maxBytes, but at least one leaf.
func (r *leafRun) takePrefix(maxBytes int) leafRun {
	n := 0
	byteCount := 0
	for n < len(r.leaves) && (n == 0 || byteCount+len(r.leaves[n]) <= maxBytes) {
		byteCount += len(r.leaves[n])
		n++
	}

	prefix := leafRun{start: r.start, leaves: r.leaves[:n:n], byteCount: byteCount}
	r.start += uint64(n)
	r.leaves = r.leaves[n:]
	r.byteCount -= byteCount
	return prefix
}

// isDone reports whether no subtree is unassigned or in flight.
func (p *fetchPlan) isDone() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.unassignedSpans) == 0 && len(p.inFlight) == 0
}

// stop drops all unassigned spans.
func (p *fetchPlan) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unassignedSpans = nil
	p.notifyChanged()
}
