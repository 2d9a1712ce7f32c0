package delay

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()

		start := time.Now()
		if err := Sleep(ctx, time.Second); err != nil || time.Since(start) != time.Second {
			t.Errorf("Sleep(1s) = %v after %v, want nil after 1s", err, time.Since(start))
		}

		err := Sleep(ctx, time.Hour)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 3*time.Second {
			t.Errorf("Sleep(1h) = %v after %v, want the context's error after 3s", err, time.Since(start))
		}
	})
}

// Pauses double from the first one up to the maximum of five seconds. Jitter shortens each by less
// than a quarter.
func TestBackoffKeepsItsBounds(t *testing.T) {
	for first, seconds := range map[time.Duration][]time.Duration{time.Second: {1, 2, 4, 5, 5}, time.Minute: {5, 5}} {
		backoff := NewBackoff(first, 5*time.Second)
		for range 1000 {
			for i, n := range seconds {
				got := backoff.NextBackOff()
				upperBound := n * time.Second
				if got > upperBound || got <= upperBound*3/4 {
					t.Fatalf("pause %d of NewBackoff(%v, 5s) = %v, want the last quarter of %v", i, first, got, upperBound)
				}
			}

			backoff.Reset()
		}
	}
}
