package store

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// With all events in the last level, looking up an absent subject reads no data block, except for
// rare false positives of the filter.
func TestAbsentSubjectsReadNoData(t *testing.T) {
	const (
		subjects = 20_000
		lookups  = 2_000
	)
	s, err := Open(Config{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	subject := func(kind string, i int) trust.Subject {
		return trust.Subject(sm3.Sum(fmt.Appendf(nil, "%s %d", kind, i)))
	}

	b := s.NewBatch()
	for i := range subjects {
		b.Set(EventKey("310000", someKind, subject("present", i), "police", uint64(i), 0), make([]byte, 100))
	}

	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	db := dbOf(s.db)
	if err := db.Compact(t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
		t.Fatal(err)
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	// lookUpSubjects looks subjects up and returns the number of events found, filter exclusions
	// and filter passes.
	lookUpSubjects := func(kind string) (found int, excluded, passed int64) {
		t.Helper()
		before := db.Metrics().Filter
		for i := range lookups {
			err := v.ScanPrefix(EventPrefix("310000", someKind, subject(kind, i)), func(_, _ []byte) error {
				found++
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}

		after := db.Metrics().Filter
		return found, after.Hits - before.Hits, after.Misses - before.Misses
	}

	for level, l := range db.Metrics().Levels {
		if last := level == len(db.Metrics().Levels)-1; last != (l.TablesCount > 0) {
			t.Fatalf("level %d has %d tables, want all in the last level", level, l.TablesCount)
		}
	}

	found, excluded, passed := lookUpSubjects("absent")
	if found != 0 {
		t.Errorf("absent subjects: events found = %d, want 0", found)
	}

	if excluded+passed != lookups {
		t.Errorf("absent subjects: filter lookups = %v, want %v", excluded+passed, lookups)
	}

	if passed > lookups/20 {
		t.Errorf("absent subjects: false positives = %v, want at most %v", passed, lookups/20)
	}

	found, excluded, passed = lookUpSubjects("present")
	if found != lookups {
		t.Errorf("present subjects: events found = %v, want %v", found, lookups)
	}

	if excluded != 0 {
		t.Errorf("present subjects: lookups that the filter excluded = %d, want 0", excluded)
	}

	if passed != lookups {
		t.Errorf("present subjects: lookups that passed the filter = %v, want %v", passed, lookups)
	}
}

// A state that outgrows its cache while it is open gives the same answers, and reads no filter.
func TestFiltersThatDoNotFitAreSkipped(t *testing.T) {
	const subjects = 3000
	subject := func(i int) trust.Subject { return trust.Subject(sm3.Sum(fmt.Append(nil, i))) }
	s := openStore(t, vfs.NewMem())
	s.db.filterCapacity = 1000

	// Subject i has i%3 events of the police, in different tables, and as many of another authority.
	for position := range 2 {
		b := s.NewBatch()
		for i := range subjects {
			if position < i%3 {
				b.Set(EventKey("310000", someKind, subject(i), "police", uint64(position), 0), nil)
				b.Set(EventKey("310000", someKind, subject(i), "tax", uint64(position), 0), nil)
				b.Set(LeafPartKey("310000", uint64(i), 0), []byte("part"))
			}
		}

		if err := errors.Join(b.Commit(), dbOf(s.db).Flush(), s.Sync()); err != nil {
			t.Fatal(err)
		}
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	countKeys := func(prefix []byte) (found int) {
		const allKeys = false
		err := v.scanWithPool(prefix, allKeys, func(_, _ []byte) error {
			found++
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}

		return found
	}

	before := dbOf(s.db).Metrics().Filter
	for i := range subjects {
		got := [3]int{
			countKeys(EventPrefix("310000", someKind, subject(i))),
			countKeys(AuthorityPrefix("310000", someKind, subject(i), "police")),
			countKeys(LeafPartKey("310000", uint64(i), 0)),
		}
		if want := [3]int{i % 3 * 2, i % 3, min(i%3, 1)}; got != want {
			t.Fatalf("events, events of the police and parts of subject %d = %v, want %v", i, got, want)
		}
	}

	if after := dbOf(s.db).Metrics().Filter; after != before {
		t.Errorf("uses of filters = %+v, want still %+v", after, before)
	}
}
