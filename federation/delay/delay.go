// Package delay has the two things that a retry loop needs: a sleep that a context can cancel, and
// the backoff between attempts. Package node uses it too. It stands here because federation may not
// import node.
package delay

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// Sleep waits until d has passed or ctx ends. It returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}

	return ctx.Err()
}

// Backoff returns pauses that double from first up to longest. Each is shortened at random by less
// than a quarter, which separates callers that failed together and keeps both arguments upper
// bounds. The result is not safe for concurrent use.
func Backoff(first, longest time.Duration) backoff.BackOff {
	// The library varies a pause in both directions: 8/9 of it, plus or minus an eighth, is between
	// 7/9 and the whole.
	return &backoff.ExponentialBackOff{
		InitialInterval:     min(first, longest) / 9 * 8,
		MaxInterval:         longest / 9 * 8,
		Multiplier:          2,
		RandomizationFactor: 0.125,
	}
}
