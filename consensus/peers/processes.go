package peers

import (
	"slices"
	"sync"
)

// maxProcesses bounds how many runs of one node are remembered.
const maxProcesses = 16

// processes notices two processes that run under one node's id, by the runs of each node that this one has seen alive.
//
// A node that restarts is seen as run 1, then as run 2, and never as run 1 again: its directory is locked by one process at
// a time. Two copies of a directory are seen in turn. One return could be a goroutine of this node that stood still over
// a restart; when two different runs have returned, both are alive.
type processes struct {
	mu   sync.Mutex
	runs map[string]*runs
}

type runs struct {
	now      process
	before   []process // the oldest first
	returned []process // of those before, seen again
}

// sighted notes a run of node id that is alive, and reports whether it is one of two.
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
