// Package delay provides the two things that a retry loop needs: a sleep that a context can cancel,
// and the backoff between attempts. Package node also uses it. It lives here because federation
// must not import node.
package delay

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Sleep waits until d has passed or ctx is done. It returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}

	return ctx.Err()
}

// NewBackoff returns a backoff whose delays double from initialDelay up to maxDelay. Each delay is
// shortened at random by less than a quarter, which spreads out callers that failed together and
// ensures that both arguments remain upper bounds. The result is not safe for concurrent use.
func NewBackoff(initialDelay, maxDelay time.Duration) backoff.BackOff {
	// The library applies jitter in both directions, so start from 8/9 of the delay: plus or minus
	// an eighth, that gives between 7/9 of the delay and the full delay.
	return &backoff.ExponentialBackOff{
		InitialInterval:     min(initialDelay, maxDelay) / 9 * 8,
		MaxInterval:         maxDelay / 9 * 8,
		Multiplier:          2,
		RandomizationFactor: 0.125,
	}
}
