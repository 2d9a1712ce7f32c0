package limit

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestFastBatchKeepsSlot checks that a batch is safe from eviction while it keeps pace, and for at
// most maxCreditBalance afterwards.
func TestFastBatchKeepsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(1, 1)
		fast := s.Acquire("10.0.0.1:1", func() {})
		for range 60 {
			s.RecordProgress(fast, 1000)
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
	synctest.Test(t, testFairShares) // the clock is stopped, so no batch is slow
}

func testFairShares(t *testing.T) {
	slots := NewSlots(4, 2)
	evicted := ""
	var first *Slot
	for i, c := range []struct {
		from    string
		want    bool
		evicted string // the batches evicted so far
	}{
		{"10.0.0.1:1", true, ""},
		{"10.0.0.1:2", true, ""},
		{"10.0.0.1:3", false, ""},
		{"10.0.0.2:1", true, ""},
		{"10.0.0.3:1", true, ""},
		{"10.0.0.2:2", false, ""},
		{"10.0.0.4:1", true, "10.0.0.1:1"},
		{"10.0.0.5:1", false, "10.0.0.1:1"},
	} {
		got := slots.Acquire(c.from, func() { evicted += c.from })
		if (got != nil) != c.want || evicted != c.evicted {
			t.Errorf("Acquire %d = %t, and %q evicted, want %t, %q", i, got != nil, evicted, c.want, c.evicted)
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

	slots = NewSlots(4, 2)
	for i, c := range []struct {
		from string
		want bool
	}{
		{"[2001:db8::1]:1", true},
		{"[2001:db8::2]:1", true},
		{"[2001:db8::3]:1", false},
		{"[2001:db8:0:100::1]:1", true},
	} {
		if got := slots.Acquire(c.from, nil); (got != nil) != c.want {
			t.Errorf("Acquire %d over IPv6 = %t, want %t", i, got != nil, c.want)
		}
	}
}
