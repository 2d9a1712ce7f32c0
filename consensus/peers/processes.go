package peers

import (
	"slices"
	"sync"
)

// maxProcesses bounds how many runs of one node are remembered.
const maxProcesses = 16

// processes detects two processes that run under one node id.
//
// A restarted node appears as run 1, then as run 2, and never as run 1 again, because one process at a time locks its directory. Two
// copies of a directory alternate. One reappearance could come from a local goroutine that stalled across a restart. If two different
// runs reappear, both are alive.
type processes struct {
	mu   sync.Mutex
	runs map[string]*runs
}

type runs struct {
	now      process
	before   []process // the oldest first
	returned []process // earlier runs that reappeared
}

// observe records a live run of node id and reports whether it is a duplicate.
func (p *processes) observe(id string, run process) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.runs == nil {
		p.runs = map[string]*runs{}
	}
	r := p.runs[id]
	if r == nil {
		p.runs[id] = &runs{now: run}
		return false
	}
	if r.now != run {
		if slices.Contains(r.before, run) && !slices.Contains(r.returned, run) {
			r.returned = append(r.returned, run)
		}
		r.before = slices.DeleteFunc(r.before, func(b process) bool { return b == run })
		r.before = append(r.before, r.now)
		r.now = run
		if len(r.before) > maxProcesses {
			gone := r.before[0]
			r.before = r.before[1:]
			r.returned = slices.DeleteFunc(r.returned, func(b process) bool { return b == gone })
		}
	}
	return len(r.returned) >= 2 && slices.Contains(r.returned, run)
}
