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
func Permanent(err error) error { return permanent{err} }

type permanent struct{ error }

// Retry calls try every 5 ms until it succeeds. It gives up when within has passed, when try
// returns a Permanent error, or when a watched node exits unexpectedly. what completes the message
// "waiting for ...".
func Retry(
	ctx context.Context,
	what string,
	within time.Duration,
	try func(context.Context) error,
	watched ...*Node,
) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		last := try(ctx)
		if last == nil {
			return nil
		}

		if p, ok := errors.AsType[permanent](last); ok {
			return p.error
		}

		if err := exited(watched); err != nil {
			return err
		}

		if err := delay.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(err, last))
		}
	}
}

func exited(nodes []*Node) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, n.Exited())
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
