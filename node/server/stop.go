package server

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A server stops in these steps, each of which must end by a deadline. The deadlines count from the
// end of api.drain, so a step gets the time that the earlier ones have left.
//
// Leadership goes first. A leader whose federation has closed would acknowledge revocations that no
// other province gets. The registry closes last, because everything else uses it. To abandon it is
// safe: it acknowledges nothing that a crash could lose.
const (
	stepDownBy = 2 * time.Second
	requestsBy = 4 * time.Second // running HTTP requests have finished
	featuresBy = 7 * time.Second // the features have closed and returned; one may hang on a database
	registryBy = 9 * time.Second
	stopWithin = 10 * time.Second

	// leastWait is the time of a step that begins after its deadline, because an earlier one was
	// abandoned.
	leastWait = 500 * time.Millisecond
)

// A stopClock measures the deadlines of a stop. The zero value is ready, and it is safe for
// concurrent use.
type stopClock struct {
	once  sync.Once
	start time.Time
}

// begin makes the deadlines count from a delay after now. Only the first call has an effect.
func (c *stopClock) begin(delay time.Duration) {
	c.once.Do(func() { c.start = time.Now().Add(delay) })
}

// left returns the time until a deadline, but at least leastWait.
func (c *stopClock) left(deadline time.Duration) time.Duration {
	c.begin(0)
	return max(time.Until(c.start.Add(deadline)), leastWait)
}

// await returns the result of step, or an error at the deadline. The step then goes on until the
// process exits.
func (c *stopClock) await(what string, deadline time.Duration, step func() error) error {
	result := make(chan error, 1)
	go func() { result <- step() }()
	select {
	case err := <-result:
		return err
	case <-time.After(c.left(deadline)):
		return fmt.Errorf("%s: not finished %s after the stop began", what, deadline)
	}
}

// Close releases what the steps acquired, without waiting for requests. It is idempotent. The order
// is: the listeners; sources, which stops whatever else calls the features; the audit log; the
// features, the last one first; and registry, which they all use. If a feature hangs, Close returns
// an error, and still closes the registry.
func (s *Server) Close(sources, registry func() error) error {
	defer s.Protector.Close()
	err := s.stop.await("closing the features", featuresBy, func() error {
		errs := []error{s.closeListeners(), sources()}
		s.closeAudit()
		for _, f := range slices.Backward(s.features) {
			if f.Close != nil {
				errs = append(errs, f.Close())
			}
		}

		return errors.Join(errs...)
	})

	return errors.Join(err, s.stop.await("closing the registry", registryBy, registry))
}
