package budget

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
)

// A budget allows work up to its size and stays exhausted after an overdraft.
func TestTake(t *testing.T) {
	b := New(3*Signature, nil)
	if err := b.Take(2, Signature); err != nil || b.Left() != Signature {
		t.Fatalf("Take(2) of 3 = %v, %d left", err, b.Left())
	}

	if err := b.Take(2, Signature); err != ErrSpent {
		t.Errorf("Take(2) of 1 = %v, want ErrSpent", err)
	}

	if err := b.Take(1, Byte); err != ErrSpent || b.Err() != ErrSpent || b.Left() != 0 {
		t.Errorf("after that Take = %v, Err = %v, %d left", err, b.Err(), b.Left())
	}

	if err := New(Byte, nil).Take(1<<32, Signature); err != ErrSpent {
		t.Errorf("Take of the most = %v, want ErrSpent", err)
	}
}

// A canceled budget allows no work, and its error matches ErrSpent.
func TestEnded(t *testing.T) {
	ended := make(chan struct{})
	b := New(Second, ended)
	if err := b.Take(1, Element); err != nil {
		t.Fatal(err)
	}

	close(ended)
	if err := b.Take(0, Element); err != ErrEnded || !errors.Is(err, ErrSpent) {
		t.Errorf("Take = %v, want ErrEnded", err)
	}
}

// A nil budget is unlimited.
func TestNil(t *testing.T) {
	var b *Budget
	if b.Take(1<<32, Signature) != nil || b.Err() != nil || b.Left() < Second {
		t.Error("a nil budget refuses work")
	}
}

// Concurrent callers cannot overdraw a budget.
func TestConcurrentTake(t *testing.T) {
	b := New(100*Element, nil)
	var done atomic.Int64
	var wait sync.WaitGroup
	for range 8 {
		wait.Go(func() {
			for b.Take(1, Element) == nil {
				done.Add(1)
			}
		})
	}

	wait.Wait()
	if done.Load() != 100 {
		t.Errorf("%d elements were read, want 100", done.Load())
	}
}
