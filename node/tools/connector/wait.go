package connector

import (
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// A waitFunc waits until done is closed. It may give up after timeout, and the work then ends on its own.
type waitFunc func(done <-chan struct{}, timeout time.Duration)

// waitForAll never gives up.
func waitForAll(done <-chan struct{}, _ time.Duration) { <-done }

// waitBriefly gives up, so that a slow authority does not delay the others' next pass.
func waitBriefly(done <-chan struct{}, timeout time.Duration) {
	select {
	case <-done:
	case <-time.After(timeout):
	}
}

// whenDone returns a channel that is closed when the jobs have ended. Close waits for them.
func (c *Connector) whenDone(jobs *workers.Group) <-chan struct{} {
	done := make(chan struct{})
	c.goroutines.Go(func() {
		jobs.Wait()
		close(done)
	})

	return done
}

// waitUntilIdle returns when the authorities have finished the steps that are running or waiting now.
func (c *Connector) waitUntilIdle() {
	jobs := c.pools.NewGroup()
	for _, a := range c.table.members().authorities {
		if a.IsBusy() {
			jobs.Start(workers.Polls, a.Flush)
		}
	}

	jobs.Wait()
}
