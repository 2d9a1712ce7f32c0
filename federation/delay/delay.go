// Package delay has a sleep that a context can cancel, and the backoff between retries. It repeats node/base/delay, which federation
// may not import.
package delay

import (
	"context"
	"time"
)

// Sleep waits until d has passed or ctx ends. It returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
