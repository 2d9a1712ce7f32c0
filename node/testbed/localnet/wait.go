package localnet

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
)

// Permanent marks err so that Retry returns it immediately.
func Permanent(err error) error { return permanentError{err} }

type permanentError struct{ error }

// Retry calls try every 5 ms until it succeeds. It gives up after timeout, when try returns a
// Permanent error, or when one of watchedNodes exits unexpectedly. description completes the
// message "waiting for ...".
func Retry(
	ctx context.Context,
	description string,
	timeout time.Duration,
	try func(context.Context) error,
	watchedNodes ...*Node,
) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		lastErr := try(ctx)
		if lastErr == nil {
			return nil
		}

		if p, ok := errors.AsType[permanentError](lastErr); ok {
			return p.error
		}

		if err := checkAlive(watchedNodes); err != nil {
			return err
		}

		if err := delay.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fmt.Errorf("waiting for %s: %w", description, errors.Join(err, lastErr))
		}
	}
}

func checkAlive(nodes []*Node) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, n.CheckAlive())
	}

	return err
}

// Parallel calls fn concurrently for all items, waits for the calls, and joins their errors.
func Parallel[T any](items []T, fn func(T) error) error {
	errs := make([]error, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		group.Go(func() { errs[i] = fn(item) })
	}

	group.Wait()
	return errors.Join(errs...)
}
