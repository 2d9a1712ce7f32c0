//go:build integration

package backlog

import (
	"slices"
	"testing"
	"testing/synctest"
)

// A small revocation passes the writes of others, but not an earlier batch of its authority.
func TestForwardLimiterKeepsAnAuthoritysOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := NewForwardLimiter()
		var releases []func()
		for range sharedSlotCount {
			release, _ := limiter.Acquire(t.Context(), Write{authority: "police"})
			releases = append(releases, release)
		}

		entered := make(chan uint64, 3)
		for _, w := range []Write{
			{authority: "police", batchNumber: 1},
			{authority: "police", batchNumber: 2, isSmall: true, hasRevocation: true},
			{authority: "court", batchNumber: 9, isSmall: true, hasRevocation: true},
		} {
			go func() {
				if _, err := limiter.Acquire(t.Context(), w); err != nil {
					t.Errorf("Acquire(%+v) = %v", w, err)
				}

				entered <- w.batchNumber
			}()

			synctest.Wait()
		}

		for _, release := range releases[:2] {
			release()
			synctest.Wait()
		}

		if got, want := []uint64{<-entered, <-entered, <-entered}, []uint64{9, 1, 2}; !slices.Equal(got, want) {
			t.Errorf("the batches entered in the order %v, want %v", got, want)
		}
	})
}
