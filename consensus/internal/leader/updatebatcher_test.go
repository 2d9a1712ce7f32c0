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

func TestUpdateBatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c updateBatcher
		start := time.Now()
		went := make(chan time.Duration, 10)
		arrive := func(n int, ctx context.Context) {
			for range n {
				go func() {
					if c.waitForRelease(ctx) == nil {
						went <- time.Since(start)
					} else {
						went <- -1
					}
				}()
			}

			synctest.Wait()
		}

		expect := func(at time.Duration, n int) {
			t.Helper()
			for range n {
				if got := <-went; got != at {
					t.Errorf("one went after %v, want %v", got, at)
				}
			}

			if len(went) > 0 {
				t.Errorf("%d more went than the %d after %v", len(went), n, at)
			}
		}

		arrive(1, t.Context())
		expect(0, 1) // immediately after a pause
		time.Sleep(minGroupInterval / 4)
		arrive(2, t.Context())
		time.Sleep(minGroupInterval / 4)
		arrive(1, t.Context())
		expect(minGroupInterval, 3)
		arrive(1, t.Context())
		expect(2*minGroupInterval, 1)
		time.Sleep(2 * minGroupInterval)
		arrive(1, t.Context())
		expect(4*minGroupInterval, 1)

		cancellable, cancel := context.WithCancel(t.Context())
		arrive(1, cancellable)
		cancel()
		expect(-1, 1)
		if err := c.waitForRelease(cancellable); !errors.Is(err, state.ErrBusy) {
			t.Errorf("wait with an ended context = %v, want ErrBusy", err)
		}

		time.Sleep(2 * minGroupInterval)
		arrive(1, t.Context())
		expect(6*minGroupInterval, 1)

		c.recordDuration(time.Now().Add(-3 * minGroupInterval)) // slow acceptances make larger groups
		arrive(1, t.Context())
		time.Sleep(2 * minGroupInterval)
		arrive(1, t.Context())
		expect(9*minGroupInterval, 2)
		c.recordDuration(time.Now().Add(-time.Hour))
		arrive(1, t.Context())
		expect(9*minGroupInterval+maxGroupInterval, 1)
	})
}
