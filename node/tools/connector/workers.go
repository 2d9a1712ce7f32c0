package connector

import (
	"sync"
	"time"
)

// A workerPool limits how many tenants do one kind of work at a time. Each kind has its own pool, so
// that long work never makes short work wait. Waiting jobs get a worker in the order of their arrival.
type workerPool chan struct{}

const workersPerPool = 4

// largeLoadWorkers is lower, because each large first load needs about 50 MiB for its batches.
const largeLoadWorkers = 2

// workerPools holds the pools of a Connector.
type workerPools struct {
	polls, comparisons workerPool
	firstLoads         workerPool // may be busy for days
	largeLoads         workerPool // the first loads with more than maxShortJobRows rows
	backlogs           workerPool // long logs and large changes of authorities that are already loaded
	listers            workerPool // see Connector.sendListings
	batches            workerPool // changes that are small, but may come from thousands of authorities at once

	// A file server may hang. That must not affect the authorities that have no files.
	filePolls, fileComparisons workerPool
}

func newWorkerPools() workerPools {
	return workerPools{
		polls:       make(workerPool, workersPerPool),
		comparisons: make(workerPool, workersPerPool),
		firstLoads:  make(workerPool, workersPerPool),
		largeLoads:  make(workerPool, largeLoadWorkers),
		backlogs:    make(workerPool, workersPerPool),
		listers:     make(workerPool, largeLoadWorkers),
		batches:     make(workerPool, workersPerPool),

		filePolls:       make(workerPool, workersPerPool),
		fileComparisons: make(workerPool, workersPerPool),
	}
}

// A job is the work on one tenant. It occupies a worker of one pool.
//
// A job that has a tenant's lock may wait for a worker. To rule out a deadlock, a job therefore never
// waits for a lock while it has a worker.
type job struct {
	connector *Connector
	pool      workerPool
}

// dispatch calls work for each item, in order, as the workers of pool become free. It returns once the
// last call has started. The channel is closed when all calls have returned.
func dispatch[T any](c *Connector, pool workerPool, items []T, work func(*job, T)) <-chan struct{} {
	var jobs sync.WaitGroup
	for _, item := range items {
		pool <- struct{}{}
		jobs.Go(func() {
			j := &job{connector: c, pool: pool}
			work(j, item)
			<-j.pool
		})
	}

	return c.notifyWhenDone(&jobs)
}

// notifyWhenDone returns a channel that is closed when the jobs have finished. Close waits for them.
func (c *Connector) notifyWhenDone(jobs *sync.WaitGroup) <-chan struct{} {
	done := make(chan struct{})
	c.goroutines.Go(func() {
		jobs.Wait()
		close(done)
	})

	return done
}

// await waits for the jobs of a dispatch. If c skips busy tenants, it gives up after timeout, and the
// remaining jobs finish on their own.
func (c *Connector) await(done <-chan struct{}, timeout time.Duration) {
	if !c.skipsBusyTenants {
		<-done
		return
	}

	timer := time.NewTimer(timeout)
	defer timer.Stop()

	select {
	case <-done:
	case <-timer.C:
	}
}

// lock waits for the lock of t, and lets other jobs use the worker meanwhile.
func (j *job) lock(t *tenant) {
	if t.tryLock() {
		return
	}

	<-j.pool
	t.lock()
	j.pool <- struct{}{}
}

// lockUnlessSkipped is like lock, but reports false if t is busy and the connector skips busy tenants.
func (j *job) lockUnlessSkipped(t *tenant) bool {
	if j.connector.skipsBusyTenants {
		return t.tryLock()
	}

	j.lock(t)
	return true
}

// startLongWork frees the job's worker for short jobs, and waits for a worker that is meant for long ones.
// The caller must hold the lock of t.
func (j *job) startLongWork(t *tenant) {
	if t.isLoading() {
		j.startFirstLoad(t)
	} else {
		j.moveTo(j.connector.pools.backlogs)
	}
}

// startFirstLoad is startLongWork for a tenant that is known to be loading. It needs no lock.
func (j *job) startFirstLoad(t *tenant) {
	pools := &j.connector.pools
	if t.routedRows.Load() > maxShortJobRows {
		j.switchPool(pools.largeLoads) // in a single pass too, to bound the memory
	} else {
		j.moveTo(pools.firstLoads)
	}
}

// moveTo is like switchPool, but does nothing in a single pass, which waits for all jobs anyway.
func (j *job) moveTo(pool workerPool) {
	if j.connector.skipsBusyTenants {
		j.switchPool(pool)
	}
}

// switchPool frees the job's worker, and waits for one of pool. A job that is doing long work keeps its worker.
func (j *job) switchPool(pool workerPool) {
	pools := &j.connector.pools
	isDoingLongWork := j.pool == pools.firstLoads || j.pool == pools.largeLoads || j.pool == pools.backlogs
	if isDoingLongWork {
		return
	}

	<-j.pool
	j.pool = pool
	j.pool <- struct{}{}
}
