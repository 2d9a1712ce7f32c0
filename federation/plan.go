package federation

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	// window is how many subtrees of one log may be under way or wait for those before them.
	window = 8
	// sharedSlots is how many subtrees of all logs together may be so, beside the one each that a log needs next.
	sharedSlots = 24
	// impatience is how long a subtree may be under way before another source is asked for it as well.
	hedgeAfter = 2 * time.Second
)

// A span is the leaves [from, to) of a log, which nobody fetches.
type span struct{ from, to uint64 }

// An errand is one subtree that is being fetched, by one source or by two.
type task struct {
	level   uint
	from    uint64
	since   time.Time
	sources int
	done    bool // by the other source
	slotted bool // it holds a shared slot
}

func (e *task) to() uint64 { return e.from + 1<<e.level }

// A plan says which subtrees of a log are still to be fetched, keeps those that came until their turn, and bounds both.
// All of its methods are safe for concurrent use.
type plan struct {
	slots chan struct{} // shared; a full channel has none left

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced when an idle worker should look again
	open     []span        // by from
	inFlight []*task       // by since
	ready    map[uint64]*arrival
	need     uint64 // the next leaf to be taken out
	level    uint   // of the subtrees that fit lately
}

// An arrival is a verified subtree.
type arrival struct {
	leaves  [][]byte
	slotted bool
}

func newPlan(from, size uint64, slots chan struct{}) *plan {
	return &plan{
		slots: slots, changed: make(chan struct{}), open: []span{{from, size}},
		ready: make(map[uint64]*arrival), need: from, level: wire.MaxLevel,
	}
}

// next returns what to fetch now, or nil with a channel that is closed when that may have changed. late tells that an
// errand under way may be due to be fetched a second time before that.
func (p *plan) next(now time.Time) (e *task, changed <-chan struct{}) {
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
	for _, e := range p.inFlight {
		if e.sources == 1 && now.Sub(e.since) >= hedgeAfter {
			e.sources++
			return e, nil
		}
	}
	return nil, p.changed
}

// begin takes the first subtree of what is open; the caller holds mu.
func (p *plan) begin(now time.Time, slotted bool) *task {
	first := &p.open[0]
	e := &task{from: first.from, level: statuslog.Largest(first.from, first.to, p.level), since: now, sources: 1, slotted: slotted}
	if first.from = e.to(); first.from == first.to {
		p.open = p.open[1:]
	}
	p.inFlight = append(p.inFlight, e)
	return e
}

// arrived notes the verified subtree that a source gave for e, which may be the beginning of it only. It reports
// whether it was the first to do so.
func (p *plan) arrived(e *task, s *statuslog.Subtree, bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	e.sources--
	if e.done {
		return false
	}
	e.done = true
	p.remove(e)
	p.ready[s.Start()] = &arrival{leaves: s.Leaves, slotted: e.slotted}
	if s.End() < e.to() {
		p.reopen(span{s.End(), e.to()})
		p.level = s.Level
	} else if 2*bytes <= wire.LeavesBytes {
		p.level = min(wire.MaxLevel, max(p.level, s.Level+1))
	}
	p.wake()
	return true
}

// failed gives an errand back, unless another source is still at it or has done it.
func (p *plan) failed(e *task) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e.sources--
	if e.done || e.sources > 0 {
		return
	}
	e.done = true
	p.remove(e)
	if e.slotted {
		<-p.slots
	}
	p.reopen(span{e.from, e.to()})
	p.wake()
}

// land takes an errand off the list; the caller holds mu.
func (p *plan) remove(e *task) {
	p.inFlight = slices.DeleteFunc(p.inFlight, func(f *task) bool { return f == e })
}

// reopen puts a span where it belongs; the caller holds mu.
func (p *plan) reopen(s span) {
	at, _ := slices.BinarySearchFunc(p.open, s, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	p.open = slices.Insert(p.open, at, s)
}

// wake has idle workers and the reader look again; the caller holds mu.
func (p *plan) wake() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// take moves leaves from what has come, in log order and without a gap, to the end of run, until run has more than max
// bytes or nothing is there. It returns a channel that is closed when more may have come.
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

// abandon lets go of what has come and was not taken.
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

// A leafRun is consecutive leaves of a log on their way to the registry.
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

// cut splits off the beginning of at most max bytes, or one leaf.
func (r *leafRun) cut(max int) leafRun {
	n, bytes := 0, 0
	for n < len(r.leaves) && (n == 0 || bytes+len(r.leaves[n]) <= max) {
		bytes += len(r.leaves[n])
		n++
	}
	first := leafRun{from: r.from, leaves: r.leaves[:n:n], bytes: bytes}
	r.from, r.leaves, r.bytes = r.from+uint64(n), r.leaves[n:], r.bytes-bytes
	return first
}

// done reports whether nothing is open and nothing under way.
func (p *plan) done() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.open) == 0 && len(p.inFlight) == 0
}

// stop leaves nothing to fetch.
func (p *plan) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = nil
	p.wake()
}
