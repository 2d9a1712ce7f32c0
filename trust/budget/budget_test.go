package budget

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
)

// A budget allows work up to its size and stays exhausted after an overdraft.
func TestTake(t *testing.T) {
	b := New(3*CostPerSignature, nil)
	if err := b.Charge(2, CostPerSignature); err != nil || b.Remaining() != CostPerSignature {
		t.Fatalf("Charge(2) of 3 = %v, %d left", err, b.Remaining())
	}

	if err := b.Charge(2, CostPerSignature); err != ErrExhausted {
		t.Errorf("Charge(2) of 1 = %v, want ErrExhausted", err)
	}

	if err := b.Charge(1, CostPerByte); err != ErrExhausted || b.Err() != ErrExhausted || b.Remaining() != 0 {
		t.Errorf("after that Take = %v, Err = %v, %d left", err, b.Err(), b.Remaining())
	}

	if err := New(CostPerByte, nil).Charge(1<<32, CostPerSignature); err != ErrExhausted {
		t.Errorf("Take of the most = %v, want ErrExhausted", err)
	}
}

// A canceled budget allows no work, and its error matches ErrExhausted.
func TestEnded(t *testing.T) {
	ended := make(chan struct{})
	b := New(Second, ended)
	if err := b.Charge(1, CostPerElement); err != nil {
		t.Fatal(err)
	}

	close(ended)
	if err := b.Charge(0, CostPerElement); err != ErrCanceled || !errors.Is(err, ErrExhausted) {
		t.Errorf("Charge = %v, want ErrCanceled", err)
	}
}

// A nil budget is unlimited.
func TestNil(t *testing.T) {
	var b *Budget
	if b.Charge(1<<32, CostPerSignature) != nil || b.Err() != nil || b.Remaining() < Second {
		t.Error("a nil budget refuses work")
	}
}

// Concurrent callers cannot overdraw a budget.
func TestConcurrentTake(t *testing.T) {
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
