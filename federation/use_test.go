package federation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// fakeRecords stores records in memory.
type fakeRecords struct {
	mu     sync.Mutex
	stored []wire.UsageRecord
	err    error // returned by the next Receive
}

func (f *fakeRecords) Receive(_ context.Context, records []wire.UsageRecord) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if err := f.err; err != nil {
		f.err = nil
		return 0, err
	}

	f.stored = append(f.stored, records...)
	return len(records), nil
}

func (f *fakeRecords) Held(context.Context, wire.UsageQuery) ([]wire.UsageRecord, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.stored), nil
}

func (f *fakeRecords) count() int {
	held, _ := f.Held(context.Background(), wire.UsageQuery{})
	return len(held)
}

// Records go only to their home province and can be sent again after a failure. In sampleRecord,
// Zhejiang has verified a credential of Shanghai.
func TestUsageRecordsAreSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := new(fakeRecords)
		other := new(fakeRecords)
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.at[shanghai].usageRecords = home
		w.at[guangdong].usageRecords = other
		w.startAll()
		advanceClock(2 * time.Second)

		home.err = errors.New("the disk is full")
		count, err := w.at[zhejiang].node.SendUsageRecords(t.Context(), shanghai, []wire.UsageRecord{sampleRecord})
		if err == nil {
			t.Errorf("SendUsageRecords to a full disk = %d, nil, want an error", count)
		}

		count, err = w.at[zhejiang].node.SendUsageRecords(t.Context(), shanghai, []wire.UsageRecord{sampleRecord})
		if err != nil || count != 1 {
			t.Errorf("SendUsageRecords = %d, %v, want 1", count, err)
		}

		if got := home.count(); got != 1 {
			t.Errorf("records in the home province = %v, want 1", got)
		}

		if got := other.count(); got != 0 {
			t.Errorf("records in another province = %v, want 0", got)
		}

		ofZhejiang := sampleRecordWith(func(u *wire.UsageRecord) {
			u.VerifierProvince = shanghai
			u.HomeProvince = zhejiang
		})

		count, err = w.at[shanghai].node.SendUsageRecords(t.Context(), zhejiang, []wire.UsageRecord{ofZhejiang})
		if err != nil || count != 0 {
			t.Errorf("SendUsageRecords to a province that keeps none = %d, %v, want 0 and no error", count, err)
		}

		_, err = w.at[zhejiang].node.SendUsageRecords(t.Context(), "650000", []wire.UsageRecord{sampleRecord})
		if err == nil {
			t.Error("SendUsageRecords to a province that is in no list = no error")
		}
	})
}

// One record with a wrong verifier or home province makes the receiver reject the whole message. In
// sampleRecord, Zhejiang has verified a credential of Shanghai.
func TestUsageRecordsOfOthersAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := new(fakeRecords)
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.at[shanghai].usageRecords = home
		w.startAll()
		advanceClock(2 * time.Second)
		for name, change := range map[string]func(*wire.UsageRecord){
			"judged in another province": func(u *wire.UsageRecord) { u.VerifierProvince = guangdong },
			"judged at home":             func(u *wire.UsageRecord) { u.VerifierProvince = shanghai },
			"of another home":            func(u *wire.UsageRecord) { u.HomeProvince = guangdong },
			"of no home":                 func(u *wire.UsageRecord) { u.HomeProvince = "650000" },
		} {
			count, err := w.at[zhejiang].node.SendUsageRecords(
				t.Context(),
				shanghai,
				[]wire.UsageRecord{sampleRecord, sampleRecordWith(change)},
			)
			if err == nil {
				t.Errorf("a record %s: %d kept, want an error", name, count)
			}
		}

		if got := home.count(); got != 0 {
			t.Errorf("%d records were kept, want none", got)
		}

		if got := w.at[shanghai].counterValue("rejected_total", "reason=malformed"); got != 4 {
			t.Errorf("rejected = %d, want 4", got)
		}
	})
}

// sampleRecord says that Zhejiang found a credential of Shanghai revoked.
var sampleRecord = wire.UsageRecord{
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

func sampleRecordWith(change func(*wire.UsageRecord)) wire.UsageRecord {
	u := sampleRecord
	change(&u)
	return u
}
