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
		turns := NewFairQueue(1)
		if err := turns.Acquire(t.Context(), crowd); err != nil {
			t.Fatal(err)
		}

		var served []string
		wait := func(who string, from netip.Prefix) {
			go func() {
				if turns.Acquire(t.Context(), from) == nil {
					served = append(served, who) // the single slot serializes this
				}
			}()

			synctest.Wait()
		}

		wait("crowd", crowd)
		wait("crowd", crowd)
		wait("counter", counter)
		gone, leave := context.WithCancel(t.Context())
		go func() { _ = turns.Acquire(gone, counter) }()
		synctest.Wait()
		leave() // a cancelled request must not delay others
		synctest.Wait()
		for range 3 {
			turns.Release()
			synctest.Wait()
		}

		if !slices.Equal(served, []string{"crowd", "counter", "crowd"}) {
			t.Errorf("places went to %v, want the counter second", served)
		}

		turns.Release()
		if turns.freeSlots != 1 || len(turns.waiters) != 0 || len(turns.waitingClients) != 0 {
			t.Errorf("%d places free, %d addresses wait, want 1 and none", turns.freeSlots, len(turns.waiters))
		}
	})
}
