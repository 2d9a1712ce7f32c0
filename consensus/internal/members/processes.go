package members

import (
	"slices"
	"sync"
)

// maxProcesses bounds how many runs of one node are remembered.
const maxProcesses = 16

// processTracker detects two processes that run under one node id.
//
// A restarted node appears as run 1, then as run 2, and never as run 1 again, because one process
// at a time locks its directory. Two copies of a directory alternate. A run is a duplicate if it
// has reappeared, and so has another run that was seen after its start.
type processTracker struct {
	mu            sync.Mutex
	sightingCount uint64
	runs          map[string][]processRun // by node id, with the most recently seen run last
}

type processRun struct {
	process                     processID
	firstSighting, lastSighting uint64
	hasReappeared               bool // the run was seen again after another run
}

// latestSighting returns the number of the latest sighting. A handshake reads it before it sends
// its nonce.
func (p *processTracker) latestSighting() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sightingCount
}

// observe records that a run of node id was live at some time after startSighting, and reports
// whether it is a duplicate. It records nothing if another run has appeared in that time, because
// any number of handshakes can stall across a restart.
func (p *processTracker) observe(id string, process processID, startSighting uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !slices.ContainsFunc(
		p.runs[id],
		func(o processRun) bool { return o.process != process && o.firstSighting > startSighting },
	) {
		p.recordSighting(id, process)
	}

	runs := p.runs[id]
	i := slices.IndexFunc(runs, func(o processRun) bool { return o.process == process })
	return i >= 0 && runs[i].hasReappeared &&
		slices.ContainsFunc(runs, func(o processRun) bool {
			return o.process != process && o.hasReappeared && o.lastSighting > runs[i].firstSighting
		})
}

// recordSighting records that a process of node id was seen. The caller holds mu.
func (p *processTracker) recordSighting(id string, process processID) {
	if p.runs == nil {
		p.runs = map[string][]processRun{}
	}

	p.sightingCount++
	runs := p.runs[id]
	run := processRun{process: process, firstSighting: p.sightingCount}
	if i := slices.IndexFunc(runs, func(o processRun) bool { return o.process == process }); i >= 0 {
		run = runs[i]
		run.hasReappeared = run.hasReappeared || i < len(runs)-1
		runs = slices.Delete(runs, i, i+1)
	} else if len(runs) == maxProcesses {
		runs = slices.Delete(runs, 0, 1)
	}

	run.lastSighting = p.sightingCount
	p.runs[id] = append(runs, run)
}
