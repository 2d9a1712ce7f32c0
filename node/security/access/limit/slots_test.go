package limit

import (
	"testing"
	"testing/synctest"
	"time"
)

// A batch request holds the only slot. A second address cannot take it while the batch reports
// 1,000 lines a second, but can after the batch pauses for maxCreditBalance. Acquire takes a
// callback for eviction, and returns nil if it grants no slot.
func TestFastBatchKeepsSlot(t *testing.T) {
	const totalSlots, slotsPerAddress = 1, 1
	const linesPerSecond = 1000
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(totalSlots, slotsPerAddress)
		fast := s.Acquire("10.0.0.1:1", func() {})
		for range 60 {
			s.RecordProgress(fast, linesPerSecond)
			time.Sleep(time.Second)
			if s.Acquire("10.0.0.2:1", nil) != nil {
				t.Fatal("a batch of 1,000 lines a second was evicted")
			}
		}

		time.Sleep(maxCreditBalance)
		if s.Acquire("10.0.0.2:1", nil) == nil {
			t.Errorf("a batch kept its slot after a pause of more than %s", maxCreditBalance)
		}
	})
}

// TestFairShares checks the limits in total and per address, and who is evicted.
func TestFairShares(t *testing.T) {
	// The clock is stopped, so no batch is slow.
	synctest.Test(t, func(t *testing.T) {
		const totalSlots, slotsPerAddress = 4, 2
		slots := NewSlots(totalSlots, slotsPerAddress)
		evicted := ""
		var first *Slot
		for i, c := range []struct {
			from     string
			wantSlot bool
			evicted  string // the batches evicted so far
		}{
			{"10.0.0.1:1", true, ""},
			{"10.0.0.1:2", true, ""},
			{"10.0.0.1:3", false, ""}, // above the limit per address
			{"10.0.0.2:1", true, ""},
			{"10.0.0.3:1", true, ""},
			{"10.0.0.2:2", false, ""},           // all slots are in use
			{"10.0.0.4:1", true, "10.0.0.1:1"},  // evicts the oldest batch of the address that has two
			{"10.0.0.5:1", false, "10.0.0.1:1"}, // no address has more than its share
		} {
			got := slots.Acquire(c.from, func() { evicted += c.from })
			if (got != nil) != c.wantSlot || evicted != c.evicted {
				t.Errorf("Acquire %d = %t, and %q evicted, want %t, %q", i, got != nil, evicted, c.wantSlot, c.evicted)
			}

			if i == 0 {
				first = got
			}
		}

		slots.Release(first)
		if slots.Acquire("10.0.0.5:2", nil) != nil {
			t.Error("a place that another address got is given again when its first batch ends")
		}

		slots.Release(slots.activeSlots[0])
		if slots.Acquire("10.0.0.5:3", nil) == nil {
			t.Error("a place that was left is not given again")
		}

		slots = NewSlots(totalSlots, slotsPerAddress)
		for i, c := range []struct {
			from     string
			wantSlot bool
		}{
			{"[2001:db8::1]:1", true},
			{"[2001:db8::2]:1", true},
			{"[2001:db8::3]:1", false}, // one network counts as one address
			{"[2001:db8:0:100::1]:1", true},
		} {
			if got := slots.Acquire(c.from, nil); (got != nil) != c.wantSlot {
				t.Errorf("Acquire %d over IPv6 = %t, want %t", i, got != nil, c.wantSlot)
			}
		}
	})
}
