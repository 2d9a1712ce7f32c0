package members

import (
	"slices"
	"sync"
)

// maxRunsPerNode bounds how many runs of one node are remembered.
const maxRunsPerNode = 16

// processTracker detects two processes that run under one node id.
//
// A restarted node appears as run 1, then as run 2, and never as run 1 again, because one process
// at a time locks its directory. Two copies of a directory alternate. A run is a duplicate if it
// has reappeared, and so has another run that was seen after its start.
type processTracker struct {
	mu           sync.Mutex
	sequence     uint64
	runsByNodeID map[string][]processRun // the most recently seen run comes last
}

type processRun struct {
	process                             processID
	firstSeenSequence, lastSeenSequence uint64
	hasReappeared                       bool // the run was seen again after another run
}

// currentSequence returns the sequence number of the latest observation. A handshake reads it
// before it sends its nonce.
func (p *processTracker) currentSequence() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sequence
}

// observeAndDetectDuplicate records that a run of node id was live at some time after
// startSequence, and reports whether it is a duplicate. It records nothing if another run has
// appeared in that time, because any number of handshakes can stall across a restart.
func (p *processTracker) observeAndDetectDuplicate(id string, process processID, startSequence uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !slices.ContainsFunc(
		p.runsByNodeID[id],
		func(o processRun) bool { return o.process != process && o.firstSeenSequence > startSequence },
	) {
		p.recordObservation(id, process)
	}

	runs := p.runsByNodeID[id]
	i := slices.IndexFunc(runs, func(o processRun) bool { return o.process == process })
	return i >= 0 && runs[i].hasReappeared &&
		slices.ContainsFunc(runs, func(o processRun) bool {
			return o.process != process && o.hasReappeared && o.lastSeenSequence > runs[i].firstSeenSequence
		})
}

// recordObservation records that a process of node id was seen. The caller holds mu.
func (p *processTracker) recordObservation(id string, process processID) {
	if p.runsByNodeID == nil {
		p.runsByNodeID = map[string][]processRun{}
	}

	p.sequence++
	runs := p.runsByNodeID[id]
	run := processRun{process: process, firstSeenSequence: p.sequence}
	if i := slices.IndexFunc(runs, func(o processRun) bool { return o.process == process }); i >= 0 {
		run = runs[i]
		run.hasReappeared = run.hasReappeared || i < len(runs)-1
		runs = slices.Delete(runs, i, i+1)
	} else if len(runs) == maxRunsPerNode {
		runs = slices.Delete(runs, 0, 1)
	}

	run.lastSeenSequence = p.sequence
	p.runsByNodeID[id] = append(runs, run)
}
