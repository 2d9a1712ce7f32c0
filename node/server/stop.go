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
// Leadership is transferred first, because a leader whose federation has closed would acknowledge
// revocations that no other province receives. The registry closes last, because everything else
// uses it. Abandoning the registry is safe: it acknowledges nothing that a crash could lose.
const (
	stepDownDeadline = 2 * time.Second
	requestsDeadline = 4 * time.Second // running HTTP requests have finished
	featuresDeadline = 7 * time.Second // the features have closed and returned; one may hang on a database
	registryDeadline = 9 * time.Second
	stopTimeout      = 10 * time.Second

	// minStepWait is the time allowed for a step that begins after its deadline because an earlier
	// step was abandoned.
	minStepWait = 500 * time.Millisecond
)

// A shutdownTimer measures the deadlines of a shutdown. The zero value is ready, and it is safe for
// concurrent use.
type shutdownTimer struct {
	startOnce sync.Once
	startTime time.Time
}

// begin makes the deadlines count from now plus delay. Only the first call has an effect.
func (t *shutdownTimer) begin(delay time.Duration) {
	t.startOnce.Do(func() { t.startTime = time.Now().Add(delay) })
}

// timeUntil returns the time until a deadline, but at least minStepWait.
func (t *shutdownTimer) timeUntil(deadline time.Duration) time.Duration {
	t.begin(0)
	return max(time.Until(t.startTime.Add(deadline)), minStepWait)
}

// runStep returns the result of step, or an error at the deadline. A step that misses its deadline
// keeps running until the process exits.
func (t *shutdownTimer) runStep(description string, deadline time.Duration, step func() error) error {
	errCh := make(chan error, 1)
	go func() { errCh <- step() }()
	select {
	case err := <-errCh:
		return err
	case <-time.After(t.timeUntil(deadline)):
		return fmt.Errorf("%s: timed out %s after shutdown began", description, deadline)
	}
}

// Close releases what the opening steps acquired, without waiting for requests. It is idempotent.
// It closes, in order: the listeners; everything else that calls the features (closeCallers); the
// audit log; the features, in reverse order; and the registry, which they all use (closeRegistry).
// If a feature hangs, Close returns an error but still closes the registry.
func (s *Server) Close(closeCallers, closeRegistry func() error) error {
	defer s.Protector.Close()
	err := s.shutdownTimer.runStep("closing the features", featuresDeadline, func() error {
		errs := []error{s.closeListeners(), closeCallers()}
		s.closeAuditLog()
		for _, f := range slices.Backward(s.features) {
			if f.Close != nil {
				errs = append(errs, f.Close())
			}
		}

		return errors.Join(errs...)
	})

	return errors.Join(err, s.shutdownTimer.runStep("closing the registry", registryDeadline, closeRegistry))
}
