package federation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// fakeRecords stores records in memory.
type fakeRecords struct {
	mu    sync.Mutex
	taken []wire.UsageRecord
	err   error // returned by the next Receive
}

func (f *fakeRecords) Receive(_ context.Context, told []wire.UsageRecord) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if err := f.err; err != nil {
		f.err = nil
		return 0, err
	}

	f.taken = append(f.taken, told...)
	return len(told), nil
}

func (f *fakeRecords) Held(context.Context, wire.UsageQuery) ([]wire.UsageRecord, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.taken), nil
}

func (f *fakeRecords) count() int {
	held, _ := f.Held(context.Background(), wire.UsageQuery{})
	return len(held)
}

// Records go only to their home province and can be sent again after a failure.
func TestUsesAreSent(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := new(fakeRecords)
		other := new(fakeRecords)
		w := newWorld(t, sh, zj, gd)
		w.at[sh].records = home
		w.at[gd].records = other
		w.startAll()
		later(2 * time.Second)

		home.err = errors.New("the disk is full")
		if kept, err := w.at[zj].node.SendUsageRecords(t.Context(), sh, []wire.UsageRecord{sampleUse}); err == nil {
			t.Errorf("SendUsageRecords to a full disk = %d, nil, want an error", kept)
		}

		if kept, err := w.at[zj].node.SendUsageRecords(
			t.Context(),
			sh,
			[]wire.UsageRecord{sampleUse},
		); kept != 1 ||
			err != nil {
			t.Errorf("SendUsageRecords = %d, %v, want 1", kept, err)
		}

		if home.count() != 1 || other.count() != 0 {
			t.Errorf("%d records at home and %d elsewhere, want 1 and 0", home.count(), other.count())
		}

		ofZhejiang := changedUse(func(u *wire.UsageRecord) {
			u.VerifierProvince = sh
			u.HomeProvince = zj
		})

		if kept, err := w.at[sh].node.SendUsageRecords(
			t.Context(),
			zj,
			[]wire.UsageRecord{ofZhejiang},
		); kept != 0 ||
			err != nil {
			t.Errorf("SendUsageRecords to a province that keeps none = %d, %v, want 0 and no error", kept, err)
		}

		if _, err := w.at[zj].node.SendUsageRecords(t.Context(), "650000", []wire.UsageRecord{sampleUse}); err == nil {
			t.Error("SendUsageRecords to a province that is in no list = no error")
		}
	})
}

// One record with a wrong verifier or home province makes the receiver reject the whole message.
func TestUsesOfOthersAreRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := new(fakeRecords)
		w := newWorld(t, sh, zj, gd)
		w.at[sh].records = home
		w.startAll()
		later(2 * time.Second)
		for name, change := range map[string]func(*wire.UsageRecord){
			"judged in another province": func(u *wire.UsageRecord) { u.VerifierProvince = gd },
			"judged at home":             func(u *wire.UsageRecord) { u.VerifierProvince = sh },
			"of another home":            func(u *wire.UsageRecord) { u.HomeProvince = gd },
			"of no home":                 func(u *wire.UsageRecord) { u.HomeProvince = "650000" },
		} {
			kept, err := w.at[zj].node.SendUsageRecords(
				t.Context(),
				sh,
				[]wire.UsageRecord{sampleUse, changedUse(change)},
			)
			if err == nil {
				t.Errorf("a record %s: %d kept, want an error", name, kept)
			}
		}

		if got := home.count(); got != 0 {
			t.Errorf("%d records were kept, want none", got)
		}

		if got := w.at[sh].counted("rejected_total", "reason=malformed"); got != 4 {
			t.Errorf("rejected = %d, want 4", got)
		}
	})
}

// sampleUse is the record that the page shows: 330000 found a credential of 310000 revoked.
var sampleUse = wire.UsageRecord{
	ID:               [16]byte{7},
	Time:             1800000000,
	VerifierProvince: "330000",
	Requester:        "11330000002482365A",
	HomeProvince:     "310000",
	Authority:        "11310000002420084Y",
	Subject:          trust.Subject{9},
	Result:           wire.UsageInvalid,
	Reasons:          []string{"credential-revoked"},
}

func changedUse(change func(*wire.UsageRecord)) wire.UsageRecord {
	u := sampleUse
	change(&u)
	return u
}
