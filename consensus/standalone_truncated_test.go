package consensus_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func truncatedEventsOf(r *standalone.Registry) ([]statuslog.Entry, state.TruncatedEventsVersion) {
	tx := r.ReadTx()
	defer tx.Close()
	return must(tx.TruncatedEvents(provinceCode, math.MaxUint64)), must(tx.TruncatedEventsVersion(provinceCode))
}

func newRevocationEntry(handle string) statuslog.Entry {
	return statuslog.Entry{
		Authority: consensustest.Police,
		Recorded:  startTime,
		Event:     consensustest.Revocation(handle),
	}
}

// startEmptyEpoch moves the province to epoch 2, with an empty log and a first trust list.
func (f *mirrorFixture) startEmptyEpoch() {
	f.province.ResetLog()
	f.changeNationalEntry(func(e *national.Province) {
		e.Epoch = 2
		e.LogState = &national.LogState{Root: f.province.Tree.Root()}
	})

	f.province.NextList(func(l *list.List) {
		l.Epoch = 2
		l.Number = 1
		l.Previous = trust.Digest{}
	})
}

// A mirror that starts after a new epoch imports the truncated events, and then gives the same
// statuses as one that saw them. An honest report replaces an invented one.
func TestTruncatedEventsReachAMirrorThatNeverHadThem(t *testing.T) {
	f := newMirrorFixture(t)
	ctx := t.Context()
	witness := f.openMirror()
	f.assertNoError(witness.AcceptUpdate(ctx, f.updateRevokingHandles("again", "lost")))

	// Epoch 2 starts with an empty log, and repeats only one of the two revocations.
	f.startEmptyEpoch()
	next := f.updateRevokingHandles("again")
	f.assertNoError(witness.AcceptNationalLists(ctx, f.RawNationalLists()))
	f.assertNoError(witness.AcceptUpdate(ctx, next))
	honest, _ := truncatedEventsOf(witness)

	f.cfg.FS = vfs.NewMem()
	late := f.openMirror()
	f.assertNoError(late.ImportTruncatedEvents(ctx, provinceCode, honest))
	f.assertNoError(late.AcceptUpdate(ctx, next))
	f.assertNoError(late.Close())
	late = f.openMirror()

	for name, r := range map[string]*standalone.Registry{"witness": witness, "late": late} {
		t.Run(name, func(t *testing.T) {
			assertHandleStatus(t, r, "lost", statuslog.StatusInDoubt)
			assertHandleStatus(t, r, "again", statuslog.StatusRevoked)

			_, before := truncatedEventsOf(r)
			harmless := newRevocationEntry("innocent") // another upstream names the same position
			harmless.Status = statuslog.StatusValid
			harmless.Expires = statuslog.NoExpiry - 1
			report := []statuslog.Entry{newRevocationEntry("again"), newRevocationEntry("innocent"), harmless}
			f.assertNoError(r.ImportTruncatedEvents(ctx, provinceCode, report))
			assertHandleStatus(t, r, "again", statuslog.StatusRevoked)
			assertHandleStatus(t, r, "innocent", statuslog.StatusInDoubt)
			if _, after := truncatedEventsOf(r); after == before {
				t.Error("TruncatedEventsVersion() is unchanged after another report")
			}

			if r == witness {
				assertHandleStatus(t, r, "lost", statuslog.StatusInDoubt)
			}

			f.assertNoError(r.ImportTruncatedEvents(ctx, provinceCode, honest))
			assertHandleStatus(t, r, "innocent", noStatus)
			if got, _ := truncatedEventsOf(r); !slices.Equal(got, honest) {
				t.Errorf("TruncatedEvents() = %+v, want %+v", got, honest)
			}

			applied := r.View().AppliedIndex
			f.assertNoError(r.ImportTruncatedEvents(ctx, provinceCode, honest))
			if r.View().AppliedIndex != applied {
				t.Error("an unchanged report is written again")
			}
		})
	}
}

// A mirror refuses an upstream's report of the events that a new epoch has cut from a log if an
// event is invalid, there are too many, or the province is unknown.
func TestMalformedTruncatedEvents(t *testing.T) {
	f := newMirrorFixture(t)
	r := f.openMirror()
	for name, change := range map[string]func(*statuslog.Entry){
		"valid, and no end": func(e *statuslog.Entry) { e.Status = statuslog.StatusValid },
		"an unknown status": func(e *statuslog.Entry) { e.Status = 200 },
		"an issuance":       func(e *statuslog.Entry) { e.Kind = statuslog.KindIssuance },
		"no authority":      func(e *statuslog.Entry) { e.Authority = "" },
		"a long authority":  func(e *statuslog.Entry) { e.Authority = strings.Repeat("A", 1000) },
		"no UTF-8":          func(e *statuslog.Entry) { e.Authority = "\xff" },
		"the year 300,000":  func(e *statuslog.Entry) { e.Effective = 1 << 43 },
	} {
		e := newRevocationEntry("a")
		change(&e)
		f.assertRefused(name, r.ImportTruncatedEvents(t.Context(), provinceCode, []statuslog.Entry{e}), trust.Malformed)
	}

	f.assertRefused("too many",
		r.ImportTruncatedEvents(t.Context(), provinceCode, make([]statuslog.Entry, state.MaxReportedEvents+1)),
		trust.TooLarge)
	f.assertRefused("another province",
		r.ImportTruncatedEvents(t.Context(), "110000", []statuslog.Entry{newRevocationEntry("a")}),
		trust.UnknownProvince)
}
