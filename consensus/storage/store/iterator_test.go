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
	s := openStore(t, vfs.NewMem())
	subjects := make([]trust.Subject, 50)
	for i := range subjects {
		subjects[i] = trust.Subject{byte(i + 1)}
		if i%2 == 0 {
			commitEntry(t, s, uint64(i+1), EventKey("310000", someKind, subjects[i], "police", uint64(i), 0))
		}
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}

	commitEntry(t, s, 99, EventKey("310000", someKind, subjects[1], "police", 1, 0)) // which the view must not show
	assertScanOfSubject := func(i int) {
		n := 0
		err := v.ScanPrefix(EventPrefix("310000", someKind, subjects[i]), func(key, _ []byte) error {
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

	errStop := errors.New("enough")
	err = v.ScanPrefix(EventPrefix("310000", someKind, subjects[0]), func(_, _ []byte) error { return errStop })
	if !errors.Is(err, errStop) {
		t.Errorf("ScanPrefix = %v, want what the callback returned", err)
	}

	var group sync.WaitGroup
	for range 3 * maxIdleIterators {
		group.Go(func() {
			for i := range subjects {
				assertScanOfSubject(i)
			}
		})
	}

	group.Wait()

	// Nested scans take all slots, and then iterators that are not kept.
	var scanNested func(depth int) error
	scanNested = func(depth int) error {
		assertScanOfSubject(2)
		if depth == 0 {
			return errStop
		}

		return v.ScanPrefix(EventPrefix("310000", someKind, subjects[0]), func(_, _ []byte) error {
			return scanNested(depth - 1)
		})
	}

	if err := scanNested(maxIdleIterators + 2); !errors.Is(err, errStop) {
		t.Errorf("nested scans = %v, want what the innermost returned", err)
	}

	assertScanOfSubject(0)
	if err := v.WithValue(LeafPartKey("310000", 0, 0), func([]byte) error { return errStop }); err != nil {
		t.Errorf("WithValue(an absent part) = %v, want nil", err)
	}

	if err := v.Close(); err != nil {
		t.Errorf("Close() = %v, want nil", err)
	}

	if err := v.WithValue(LeafPartKey("310000", 0, 0), nil); !errors.Is(err, ErrClosed) {
		t.Errorf("WithValue after Close = %v, want ErrClosed", err)
	}

	// Pebble refuses to close while an iterator is open.
	if err := s.Close(); err != nil {
		t.Errorf("closing the state: %v, want nil", err)
	}
}
