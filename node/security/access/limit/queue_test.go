package limit

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
)

// TestFairQueue checks that every waiting address gets a slot before any gets a second one.
func TestFairQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		crowd := netip.MustParsePrefix("198.51.100.7/32")
		counter := netip.MustParsePrefix("203.0.113.9/32")
		queue := NewFairQueue(1)
		if err := queue.Acquire(t.Context(), crowd); err != nil {
			t.Fatal(err)
		}

		var served []string
		startWaiter := func(who string, from netip.Prefix) {
			go func() {
				if queue.Acquire(t.Context(), from) == nil {
					served = append(served, who) // the single slot serializes this
				}
			}()

			synctest.Wait()
		}

		startWaiter("crowd", crowd)
		startWaiter("crowd", crowd)
		startWaiter("counter", counter)
		canceledCtx, cancel := context.WithCancel(t.Context())
		go func() { _ = queue.Acquire(canceledCtx, counter) }()
		synctest.Wait()
		cancel() // a cancelled request must not delay others
		synctest.Wait()
		for range 3 {
			queue.Release()
			synctest.Wait()
		}

		if !slices.Equal(served, []string{"crowd", "counter", "crowd"}) {
			t.Errorf("places went to %v, want the counter second", served)
		}

		queue.Release()
		if queue.freeSlots != 1 {
			t.Errorf("freeSlots = %v, want 1", queue.freeSlots)
		}

		if len(queue.waiters) != 0 {
			t.Errorf("len(waiters) = %v, want 0", len(queue.waiters))
		}

		if len(queue.waitingClients) != 0 {
			t.Errorf("len(waitingClients) = %v, want 0", len(queue.waitingClients))
		}
	})
}
