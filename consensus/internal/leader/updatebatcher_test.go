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
					if c.wait(ctx) == nil {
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
		time.Sleep(updateGap / 4)
		arrive(2, t.Context())
		time.Sleep(updateGap / 4)
		arrive(1, t.Context())
		expect(updateGap, 3)
		arrive(1, t.Context())
		expect(2*updateGap, 1)
		time.Sleep(2 * updateGap)
		arrive(1, t.Context())
		expect(4*updateGap, 1)

		cancellable, cancel := context.WithCancel(t.Context())
		arrive(1, cancellable)
		cancel()
		expect(-1, 1)
		if err := c.wait(cancellable); !errors.Is(err, state.ErrBusy) {
			t.Errorf("wait with an ended context = %v, want ErrBusy", err)
		}

		time.Sleep(2 * updateGap)
		arrive(1, t.Context())
		expect(6*updateGap, 1)

		c.recordDuration(time.Now().Add(-3 * updateGap)) // slow acceptances make larger groups
		arrive(1, t.Context())
		time.Sleep(2 * updateGap)
		arrive(1, t.Context())
		expect(9*updateGap, 2)
		c.recordDuration(time.Now().Add(-time.Hour))
		arrive(1, t.Context())
		expect(9*updateGap+maxUpdateGap, 1)
	})
}
