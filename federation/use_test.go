package federation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"
)

// fakeRecords keep what they are told in memory.
type fakeRecords struct {
	mu    sync.Mutex
	taken []Use
	err   error // of the next Take
}

func (f *fakeRecords) Take(_ context.Context, told []Use) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.err; err != nil {
		f.err = nil
		return 0, err
	}
	f.taken = append(f.taken, told...)
	return len(told), nil
}

func (f *fakeRecords) Held(context.Context, UseQuestion) ([]Use, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.taken), nil
}

func (f *fakeRecords) count() int {
	held, _ := f.Held(context.Background(), UseQuestion{})
	return len(held)
}

// TestUsesAreHandedOver: to the home province alone, again after a failure, and to nobody who does not want them.
func TestUsesAreHandedOver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home, other := new(fakeRecords), new(fakeRecords)
		w := newWorld(t, sh, zj, gd)
		w.at[sh].records, w.at[gd].records = home, other
		w.startAll()
		later(2 * time.Second)

		home.err = errors.New("the disk is full")
		if kept, err := w.at[zj].node.HandOverUses(t.Context(), sh, []Use{sampleUse}); err == nil {
			t.Errorf("HandOverUses to a full disk = %d, nil, want an error", kept)
		}
		if kept, err := w.at[zj].node.HandOverUses(t.Context(), sh, []Use{sampleUse}); kept != 1 || err != nil {
			t.Errorf("HandOverUses = %d, %v, want 1", kept, err)
		}
		if home.count() != 1 || other.count() != 0 {
			t.Errorf("%d records at home and %d elsewhere, want 1 and 0", home.count(), other.count())
		}
		ofZhejiang := changedUse(func(u *Use) { u.Verifier, u.Home = sh, zj })
		if kept, err := w.at[sh].node.HandOverUses(t.Context(), zj, []Use{ofZhejiang}); kept != 0 || err != nil {
			t.Errorf("HandOverUses to a province that keeps none = %d, %v, want 0 and no error", kept, err)
		}
		if _, err := w.at[zj].node.HandOverUses(t.Context(), "650000", []Use{sampleUse}); err == nil {
			t.Error("HandOverUses to a province that is in no list = no error")
		}
	})
}

// TestUsesOfOthersAreRefused: a province speaks of what was judged in it, and to the home of the credential; one record
// that is neither and the whole message counts for nothing.
func TestUsesOfOthersAreRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := new(fakeRecords)
		w := newWorld(t, sh, zj, gd)
		w.at[sh].records = home
		w.startAll()
		later(2 * time.Second)
		for name, change := range map[string]func(*Use){
			"judged in another province": func(u *Use) { u.Verifier = gd },
			"judged at home":             func(u *Use) { u.Verifier = sh },
			"of another home":            func(u *Use) { u.Home = gd },
			"of no home":                 func(u *Use) { u.Home = "650000" },
		} {
			if kept, err := w.at[zj].node.HandOverUses(t.Context(), sh, []Use{sampleUse, changedUse(change)}); err == nil {
				t.Errorf("a record %s: %d kept, want an error", name, kept)
			}
		}
		if got := home.count(); got != 0 {
			t.Errorf("%d records were kept, want none", got)
		}
		if got := w.at[sh].counted("turned_away_total", "reason=malformed"); got != 4 {
			t.Errorf("turned away = %d, want 4", got)
		}
	})
}
