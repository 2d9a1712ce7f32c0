package budget

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
)

// A budget allows work up to its size and stays exhausted after an overdraft.
func TestChargeStopsAtTheBudget(t *testing.T) {
	b := New(3*CostPerSignature, nil)
	if err := b.Charge(2, CostPerSignature); err != nil || b.Remaining() != CostPerSignature {
		t.Fatalf("Charge(2) of 3 = %v, %d left", err, b.Remaining())
	}

	if err := b.Charge(2, CostPerSignature); err != ErrExhausted {
		t.Errorf("Charge(2) of 1 = %v, want ErrExhausted", err)
	}

	err := b.Charge(1, CostPerByte)
	if err != ErrExhausted {
		t.Errorf("after an overdraft: Charge() = %v, want ErrExhausted", err)
	}

	if got := b.Err(); got != ErrExhausted {
		t.Errorf("after an overdraft: Err() = %v, want ErrExhausted", got)
	}

	if got := b.Remaining(); got != 0 {
		t.Errorf("after an overdraft: Remaining() = %v, want 0", got)
	}

	if err := New(CostPerByte, nil).Charge(1<<32, CostPerSignature); err != ErrExhausted {
		t.Errorf("Charge(1<<32) = %v, want ErrExhausted", err)
	}
}

// A canceled budget allows no work, and its error matches ErrExhausted.
func TestCanceledBudget(t *testing.T) {
	done := make(chan struct{})
	b := New(Second, done)
	if err := b.Charge(1, CostPerElement); err != nil {
		t.Fatal(err)
	}

	close(done)
	if err := b.Charge(0, CostPerElement); err != ErrCanceled || !errors.Is(err, ErrExhausted) {
		t.Errorf("Charge = %v, want ErrCanceled", err)
	}
}

// A nil budget is unlimited.
func TestNilBudget(t *testing.T) {
	var b *Budget
	if err := b.Charge(1<<32, CostPerSignature); err != nil {
		t.Errorf("Charge() = %v, want nil", err)
	}

	if err := b.Err(); err != nil {
		t.Errorf("Err() = %v, want nil", err)
	}

	if got := b.Remaining(); got < Second {
		t.Errorf("Remaining() = %d, want at least %d", got, Second)
	}
}

// Concurrent callers cannot overdraw a budget.
func TestConcurrentCharge(t *testing.T) {
	b := New(100*CostPerElement, nil)
	var done atomic.Int64
	var wait sync.WaitGroup
	for range 8 {
		wait.Go(func() {
			for b.Charge(1, CostPerElement) == nil {
				done.Add(1)
			}
		})
	}

	wait.Wait()
	if done.Load() != 100 {
		t.Errorf("%d elements were read, want 100", done.Load())
	}
}
