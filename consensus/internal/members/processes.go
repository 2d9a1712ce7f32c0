package members

import (
	"slices"
	"sync"
)

// maxProcesses bounds how many runs of one node are remembered.
const maxProcesses = 16

// processes detects two processes that run under one node id.
//
// A restarted node appears as run 1, then as run 2, and never as run 1 again, because one process at a time locks its directory. Two
// copies of a directory alternate. One reappearance could come from a local goroutine that stalled across a restart. A run is a duplicate
// if it has reappeared, and so has another run that was seen after its start.
type processes struct {
	mu        sync.Mutex
	sightings uint64
	runs      map[string][]run // by node id; the one that was seen last is the last
}

type run struct {
	process     process
	first, last uint64 // numbers of sightings
	returned    bool   // it was seen again after another run
}

// observe records a live run of node id and reports whether it is a duplicate.
func (p *processes) observe(id string, seen process) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.runs == nil {
		p.runs = map[string][]run{}
	}
	p.sightings++
	others, r := p.runs[id], run{process: seen, first: p.sightings}
	if at := slices.IndexFunc(others, func(o run) bool { return o.process == seen }); at >= 0 {
		r = others[at]
		r.returned = r.returned || at < len(others)-1
		others = slices.Delete(others, at, at+1)
	} else if len(others) == maxProcesses {
		others = slices.Delete(others, 0, 1)
	}
	r.last = p.sightings
	p.runs[id] = append(others, r)
	return r.returned && slices.ContainsFunc(others, func(o run) bool { return o.returned && o.last > r.first })
}
