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
	// sharedSubtreeSlots bounds the subtrees that are in flight or buffered for all logs together.
	// The subtree that a log needs next does not take a slot.
	sharedSubtreeSlots = 24
	// subtreeHedgeDelay is how long a subtree may be in flight before a second source is asked for
	// it.
	subtreeHedgeDelay = 2 * time.Second
)

// A leafSpan is a range of leaves [start, end) that no task covers yet.
type leafSpan struct{ start, end uint64 }

// A fetchTask is a subtree that is being fetched from one or two sources.
type fetchTask struct {
	level             uint
	start             uint64
	startedAt         time.Time
	activeSourceCount int
	isDone            bool
	holdsSlot         bool
}

func (t *fetchTask) end() uint64 { return t.start + 1<<t.level }

// A subtreeScheduler assigns the missing subtrees of a log to workers and buffers those that arrive
// out of order. It is safe for concurrent use.
type subtreeScheduler struct {
	sharedSlotsCh chan struct{} // semaphore shared by all schedulers

	mu              sync.Mutex
	changedCh       chan struct{} // closed and replaced by notifyChanged
	unassignedSpans []leafSpan    // sorted by start
	inFlightTasks   []*fetchTask  // sorted by startedAt
	bufferedByStart map[uint64]*bufferedSubtree
	nextLeafIndex   uint64 // the next leaf that drainInto will pass on
	preferredLevel  uint   // level of the subtrees that recently fit into a response
}

// A bufferedSubtree is a subtree that has been received and verified.
type bufferedSubtree struct {
	leaves    [][]byte
	holdsSlot bool
}

func newSubtreeScheduler(start, end uint64, sharedSlotsCh chan struct{}) *subtreeScheduler {
	return &subtreeScheduler{
		sharedSlotsCh:   sharedSlotsCh,
		changedCh:       make(chan struct{}),
		unassignedSpans: []leafSpan{{start, end}},
		bufferedByStart: make(map[uint64]*bufferedSubtree),
		nextLeafIndex:   start,
		preferredLevel:  wire.MaxLevel,
	}
}

// nextTask returns a task, or nil and a channel that is closed at the next change. The channel does
// not signal that a task has become due for a second source.
func (ss *subtreeScheduler) nextTask(now time.Time) (t *fetchTask, changedCh <-chan struct{}) {
	ss.mu.Lock()
	defer ss.mu.Unlock()

	if len(ss.unassignedSpans) > 0 {
		start := ss.unassignedSpans[0].start
		if start == ss.nextLeafIndex {
			return ss.startTask(now, false), nil
		}

		if len(ss.inFlightTasks)+len(ss.bufferedByStart) < maxSubtreesPerLog {
			select {
			case ss.sharedSlotsCh <- struct{}{}:
				return ss.startTask(now, true), nil
			default:
			}
		}
	}

	for _, t := range ss.inFlightTasks {
		if t.activeSourceCount == 1 && now.Sub(t.startedAt) >= subtreeHedgeDelay {
			t.activeSourceCount++
			return t, nil
		}
	}

	return nil, ss.changedCh
}

// startTask starts a task for the first unassigned subtree. The caller holds mu.
func (ss *subtreeScheduler) startTask(now time.Time, holdsSlot bool) *fetchTask {
	span := &ss.unassignedSpans[0]
	t := &fetchTask{
		start:             span.start,
		level:             statuslog.LargestSubtreeLevel(span.start, span.end, ss.preferredLevel),
		startedAt:         now,
		activeSourceCount: 1,
		holdsSlot:         holdsSlot,
	}
	if span.start = t.end(); span.start == span.end {
		ss.unassignedSpans = ss.unassignedSpans[1:]
	}

	ss.inFlightTasks = append(ss.inFlightTasks, t)
	return t
}

// completeTask stores a verified subtree, which may be only a prefix of the task. It returns false
// if another source was faster.
func (ss *subtreeScheduler) completeTask(t *fetchTask, subtree *statuslog.Subtree, byteCount int) bool {
	ss.mu.Lock()
	defer ss.mu.Unlock()

	t.activeSourceCount--
	if t.isDone {
		return false
	}

	t.isDone = true
	ss.removeTask(t)
	ss.bufferedByStart[subtree.Start()] = &bufferedSubtree{leaves: subtree.Leaves, holdsSlot: t.holdsSlot}
	if subtree.End() < t.end() {
		ss.reopenSpan(leafSpan{subtree.End(), t.end()})
		ss.preferredLevel = subtree.Level
	} else if 2*byteCount <= wire.MaxLeavesBytes {
		ss.preferredLevel = min(wire.MaxLevel, max(ss.preferredLevel, subtree.Level+1))
	}

	ss.notifyChanged()
	return true
}

// failTask reopens a task unless another source is fetching it or has delivered it.
func (ss *subtreeScheduler) failTask(t *fetchTask) {
	ss.mu.Lock()
	defer ss.mu.Unlock()

	t.activeSourceCount--
	if t.isDone || t.activeSourceCount > 0 {
		return
	}

	t.isDone = true
	ss.removeTask(t)
	if t.holdsSlot {
		<-ss.sharedSlotsCh
	}

	ss.reopenSpan(leafSpan{t.start, t.end()})
	ss.notifyChanged()
}

// removeTask removes a task from inFlightTasks. The caller holds mu.
func (ss *subtreeScheduler) removeTask(t *fetchTask) {
	ss.inFlightTasks = slices.DeleteFunc(ss.inFlightTasks, func(f *fetchTask) bool { return f == t })
}

// reopenSpan inserts a span into unassignedSpans. The caller holds mu.
func (ss *subtreeScheduler) reopenSpan(s leafSpan) {
	i, _ := slices.BinarySearchFunc(
		ss.unassignedSpans,
		s,
		func(a, b leafSpan) int { return cmp.Compare(a.start, b.start) },
	)
	ss.unassignedSpans = slices.Insert(ss.unassignedSpans, i, s)
}

// notifyChanged wakes idle workers and the reader. The caller holds mu.
func (ss *subtreeScheduler) notifyChanged() {
	close(ss.changedCh)
	ss.changedCh = make(chan struct{})
}

// drainInto appends contiguous buffered leaves to run until run reaches maxBytes. The channel is
// closed when more may be available.
func (ss *subtreeScheduler) drainInto(run *leafRun, maxBytes int) (changedCh <-chan struct{}) {
	ss.mu.Lock()
	defer ss.mu.Unlock()

	for run.byteCount < maxBytes {
		subtree := ss.bufferedByStart[ss.nextLeafIndex]
		if subtree == nil {
			break
		}

		delete(ss.bufferedByStart, ss.nextLeafIndex)
		ss.nextLeafIndex += uint64(len(subtree.leaves))
		run.add(subtree.leaves)
		if subtree.holdsSlot {
			<-ss.sharedSlotsCh
		}

		ss.notifyChanged()
	}

	return ss.changedCh
}

// discardBuffered drops the buffered subtrees and releases their slots.
func (ss *subtreeScheduler) discardBuffered() {
	ss.mu.Lock()
	defer ss.mu.Unlock()

	for _, subtree := range ss.bufferedByStart {
		if subtree.holdsSlot {
			<-ss.sharedSlotsCh
		}
	}

	clear(ss.bufferedByStart)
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
func (ss *subtreeScheduler) isDone() bool {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return len(ss.unassignedSpans) == 0 && len(ss.inFlightTasks) == 0
}

// dropUnassignedSpans discards the spans that no task covers yet, and wakes the idle workers.
func (ss *subtreeScheduler) dropUnassignedSpans() {
	ss.mu.Lock()
	defer ss.mu.Unlock()

	ss.unassignedSpans = nil
	ss.notifyChanged()
}
