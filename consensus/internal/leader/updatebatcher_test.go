//go:build integration

package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
)

// The first update after a pause is released at once. Later ones are released in groups, at an
// interval that grows with the time that an acceptance takes.
func TestUpdateBatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const canceled = -1 // in place of a release time
		var batcher updateBatcher
		start := time.Now()
		releaseTimes := make(chan time.Duration, 10)
		startWaiters := func(n int, ctx context.Context) {
			for range n {
				go func() {
					if batcher.waitForRelease(ctx) == nil {
						releaseTimes <- time.Since(start)
					} else {
						releaseTimes <- canceled
					}
				}()
			}

			synctest.Wait()
		}

		assertReleasedAt := func(at time.Duration, n int) {
			t.Helper()
			for range n {
				if got := <-releaseTimes; got != at {
					t.Errorf("a waiter was released after %v, want %v", got, at)
				}
			}

			if len(releaseTimes) > 0 {
				t.Errorf("%d more were released than the %d after %v", len(releaseTimes), n, at)
			}
		}

		startWaiters(1, t.Context())
		assertReleasedAt(0, 1) // immediately after a pause
		time.Sleep(minGroupInterval / 4)
		startWaiters(2, t.Context())
		time.Sleep(minGroupInterval / 4)
		startWaiters(1, t.Context())
		assertReleasedAt(minGroupInterval, 3)
		startWaiters(1, t.Context())
		assertReleasedAt(2*minGroupInterval, 1)
		time.Sleep(2 * minGroupInterval)
		startWaiters(1, t.Context())
		assertReleasedAt(4*minGroupInterval, 1)

		cancellable, cancel := context.WithCancel(t.Context())
		startWaiters(1, cancellable)
		cancel()
		assertReleasedAt(canceled, 1)
		if err := batcher.waitForRelease(cancellable); !errors.Is(err, state.ErrBusy) {
			t.Errorf("wait with an ended context = %v, want ErrBusy", err)
		}

		time.Sleep(2 * minGroupInterval)
		startWaiters(1, t.Context())
		assertReleasedAt(6*minGroupInterval, 1)

		batcher.recordDuration(time.Now().Add(-3 * minGroupInterval)) // slow acceptances make larger groups
		startWaiters(1, t.Context())
		time.Sleep(2 * minGroupInterval)
		startWaiters(1, t.Context())
		assertReleasedAt(9*minGroupInterval, 2)
		batcher.recordDuration(time.Now().Add(-time.Hour))
		startWaiters(1, t.Context())
		assertReleasedAt(9*minGroupInterval+maxGroupInterval, 1)
	})
}
