package store

import (
	"errors"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// Concurrent and aborted scans share a view's iterators, and Close releases them all.
func TestIteratorsAreSharedAndClosed(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	subjects := make([]trust.Subject, 50)
	for i := range subjects {
		subjects[i] = trust.Subject{byte(i + 1)}
		if i%2 == 0 {
			write(t, s, uint64(i+1), EventKey("310000", 1, subjects[i], "police", uint64(i), 0))
		}
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}

	write(t, s, 99, EventKey("310000", 1, subjects[1], "police", 1, 0)) // which the view must not show
	scan := func(i int) {
		n := 0
		err := v.ScanPrefix(EventPrefix("310000", 1, subjects[i]), func(key, _ []byte) error {
			if position, _, err := EventPosition(key); err != nil || position != uint64(i) {
				t.Errorf("subject %d: event at %d, %v", i, position, err)
			}

			n++
			return nil
		})
		if want := 1 - i%2; err != nil || n != want {
			t.Errorf("subject %d: %d events, %v, want %d", i, n, err, want)
		}
	}

	stop := errors.New("enough")
	err = v.ScanPrefix(EventPrefix("310000", 1, subjects[0]), func(_, _ []byte) error { return stop })
	if !errors.Is(err, stop) {
		t.Errorf("ScanPrefix = %v, want what the callback returned", err)
	}

	var group sync.WaitGroup
	for range 3 * maxIdleIterators {
		group.Go(func() {
			for i := range subjects {
				scan(i)
			}
		})
	}

	group.Wait()

	// Nested scans take all slots, and then iterators that are not kept.
	var nest func(depth int) error
	nest = func(depth int) error {
		scan(2)
		if depth == 0 {
			return stop
		}

		return v.ScanPrefix(EventPrefix("310000", 1, subjects[0]), func(_, _ []byte) error { return nest(depth - 1) })
	}

	if err := nest(maxIdleIterators + 2); !errors.Is(err, stop) {
		t.Errorf("nested scans = %v, want what the innermost returned", err)
	}

	scan(0)
	if err := v.WithValue(LeafPartKey("310000", 0, 0), func([]byte) error { return stop }); err != nil {
		t.Errorf("Peek(an absent part) = %v, want nil", err)
	}

	if err := v.Close(); err != nil {
		t.Errorf("Close() = %v, want nil", err)
	}

	if err := v.WithValue(LeafPartKey("310000", 0, 0), nil); !errors.Is(err, ErrClosed) {
		t.Errorf("Peek after Close = %v, want ErrClosed", err)
	}

	// Pebble refuses to close while an iterator is open.
	if err := s.Close(); err != nil {
		t.Errorf("closing the state: %v, want nil", err)
	}
}
