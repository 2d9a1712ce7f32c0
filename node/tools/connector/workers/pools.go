// Package workers limits how many authorities do each kind of work at a time, and gives the state of each
// authority one owner at a time.
//
// A goroutine never has two workers, and never waits for an authority. So there can be no deadlock.
package workers

import (
	"context"
	"sync"
)

// A Kind is a kind of work. Each has its own workers, so that long work never makes short work wait.
type Kind int

// The kinds.
const (
	Polls Kind = iota
	Comparisons
	FilePolls       // a file server may hang, which must not affect the authorities that have no files
	FileComparisons // likewise
	Batches         // changes that are small, but may come from thousands of authorities at once
	Listings
	Summaries

	// The long kinds come last.
	Backlogs   // long logs and large changes of authorities that are already loaded
	FirstLoads // may take days
	LargeLoads // the first loads with many rows

	kindCount
)

func (k Kind) isLong() bool { return k >= Backlogs }

func (k Kind) workerCount() int {
	if k == LargeLoads || k == Listings { // each needs about 50 MiB for its batches
		return 2
	}

	return 4
}

// Pools holds the workers of each Kind. Waiting jobs get a worker in the order of their arrival. It is safe for
// concurrent use.
type Pools struct {
	semaphores [kindCount]chan struct{}
}

// NewPools returns pools whose workers are all free.
func NewPools() *Pools {
	p := new(Pools)
	for kind := range kindCount {
		p.semaphores[kind] = make(chan struct{}, kind.workerCount())
	}

	return p
}

// A Group is a set of jobs that end together. It is safe for concurrent use.
type Group struct {
	pools *Pools
	jobs  sync.WaitGroup
}

// NewGroup returns a Group without jobs.
func (p *Pools) NewGroup() *Group { return &Group{pools: p} }

// Wait returns when all jobs have ended, and so have the steps that they have left in a Mailbox.
func (g *Group) Wait() { g.jobs.Wait() }

// Start waits for a worker, and then starts work on it. A job that has not started needs no goroutine, which
// matters if there are 10,000.
func (g *Group) Start(kind Kind, work func(*Job)) {
	g.pools.semaphores[kind] <- struct{}{}
	g.jobs.Go(func() { g.run(kind, work) })
}

// StartBefore is like Start, but gives up and reports false if ctx is done while it waits. If a worker is free, the
// work may start even after that.
func (g *Group) StartBefore(ctx context.Context, kind Kind, work func(*Job)) (hasStarted bool) {
	select {
	case g.pools.semaphores[kind] <- struct{}{}:
		g.jobs.Go(func() { g.run(kind, work) })
		return true
	case <-ctx.Done():
		return false
	}
}

// Enqueue starts the works in order as workers become free, and returns at once.
func (g *Group) Enqueue(kind Kind, works []func(*Job)) {
	g.jobs.Go(func() {
		for _, work := range works {
			g.Start(kind, work)
		}
	})
}

// run calls work, for which the caller has taken a worker of the given kind. Afterwards it frees the job's worker,
// which is of a different kind if work has called MoveTo.
func (g *Group) run(kind Kind, work func(*Job)) {
	j := &Job{group: g, kind: kind}
	work(j)
	<-g.pools.semaphores[j.kind]
}

// A Job is the work on one authority. It occupies one worker.
type Job struct {
	group *Group
	kind  Kind
}

// Kind returns the kind of the job's worker.
func (j *Job) Kind() Kind { return j.kind }

// MoveTo frees the job's worker, and waits for one of the given kind. A job that is doing long work keeps its worker.
func (j *Job) MoveTo(kind Kind) {
	if j.kind.isLong() {
		return
	}

	<-j.group.pools.semaphores[j.kind]
	j.kind = kind
	j.group.pools.semaphores[kind] <- struct{}{}
}
