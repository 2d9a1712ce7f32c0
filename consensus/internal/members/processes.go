package members

import (
	"slices"
	"sync"
)

// maxProcesses bounds how many runs of one node are remembered.
const maxProcesses = 16

// processes detects two processes that run under one node id.
//
// A restarted node appears as run 1, then as run 2, and never as run 1 again, because one process
// at a time locks its directory. Two copies of a directory alternate. A run is a duplicate if it
// has reappeared, and so has another run that was seen after its start.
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

// now returns the number of the latest sighting. A handshake reads it before it sends its nonce.
func (p *processes) now() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sightings
}

// observe records that a run of node id was live at some time after the sighting since, and reports
// whether it is a duplicate. It records nothing if another run has appeared in that time, because
// any number of handshakes can stall across a restart.
func (p *processes) observe(id string, seen process, since uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !slices.ContainsFunc(p.runs[id], func(o run) bool { return o.process != seen && o.first > since }) {
		p.record(id, seen)
	}

	runs := p.runs[id]
	at := slices.IndexFunc(runs, func(o run) bool { return o.process == seen })
	return at >= 0 && runs[at].returned &&
		slices.ContainsFunc(runs, func(o run) bool {
			return o.process != seen && o.returned && o.last > runs[at].first
		})
}

// record notes a sighting. The caller holds mu.
func (p *processes) record(id string, seen process) {
	if p.runs == nil {
		p.runs = map[string][]run{}
	}

	p.sightings++
	others := p.runs[id]
	r := run{process: seen, first: p.sightings}
	if at := slices.IndexFunc(others, func(o run) bool { return o.process == seen }); at >= 0 {
		r = others[at]
		r.returned = r.returned || at < len(others)-1
		others = slices.Delete(others, at, at+1)
	} else if len(others) == maxProcesses {
		others = slices.Delete(others, 0, 1)
	}

	r.last = p.sightings
	p.runs[id] = append(others, r)
}
