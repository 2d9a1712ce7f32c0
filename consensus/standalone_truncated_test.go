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
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func truncatedOf(r *standalone.Registry) ([]statuslog.Entry, state.TruncatedEventsVersion) {
	d := r.ReadTx()
	defer d.Close()
	return must(d.TruncatedEvents(code, math.MaxUint64)), must(d.TruncatedEventsVersion(code))
}

func invented(handle string) statuslog.Entry {
	return statuslog.Entry{Authority: consensustest.Police, Recorded: start, Event: consensustest.Revocation(handle)}
}

func TestTruncatedEventsReachAMirrorThatNeverHadThem(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	witness := w.open()
	w.check(witness.AcceptUpdate(ctx, w.revoke("again", "lost")))
	w.p.ResetLog()
	w.nextEntry(func(e *national.Province) {
		e.Epoch = 2
		e.LogState = &national.LogState{Root: w.p.Tree.Root()}
	})

	w.p.NextList(func(l *list.List) {
		l.Epoch = 2
		l.Number = 1
		l.Previous = trust.Digest{}
	})

	next := w.revoke("again")
	w.check(witness.AcceptNationalLists(ctx, w.RawNationalLists()))
	w.check(witness.AcceptUpdate(ctx, next))
	honest, _ := truncatedOf(witness)

	w.cfg.FS = vfs.NewMem()
	late := w.open()
	w.check(late.ImportTruncatedEvents(ctx, code, honest))
	w.check(late.AcceptUpdate(ctx, next))
	w.check(late.Close())
	late = w.open()

	for name, r := range map[string]*standalone.Registry{"witness": witness, "late": late} {
		t.Run(name, func(t *testing.T) {
			wantStatus(t, r, "lost", statuslog.StatusInDoubt)
			wantStatus(t, r, "again", statuslog.StatusRevoked)

			_, before := truncatedOf(r)
			harmless := invented("innocent") // another upstream names the same position
			harmless.Status = statuslog.StatusValid
			harmless.Expires = statuslog.NoExpiry - 1
			w.check(
				r.ImportTruncatedEvents(
					ctx,
					code,
					[]statuslog.Entry{invented("again"), invented("innocent"), harmless},
				),
			)
			wantStatus(t, r, "again", statuslog.StatusRevoked)
			wantStatus(t, r, "innocent", statuslog.StatusInDoubt)
			if _, after := truncatedOf(r); after == before {
				t.Error("TruncatedVersion() is unchanged after another report")
			}

			if r == witness {
				wantStatus(t, r, "lost", statuslog.StatusInDoubt)
			}

			w.check(r.ImportTruncatedEvents(ctx, code, honest))
			wantStatus(t, r, "innocent", 0)
			if got, _ := truncatedOf(r); !slices.Equal(got, honest) {
				t.Errorf("TruncatedEvents() = %+v, want %+v", got, honest)
			}

			applied := r.View().AppliedIndex
			w.check(r.ImportTruncatedEvents(ctx, code, honest))
			if r.View().AppliedIndex != applied {
				t.Error("an unchanged report is written again")
			}
		})
	}
}

func TestLongReportsAreWholeOrRefused(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	r := w.open()
	w.check(r.AcceptUpdate(ctx, w.revoke("lost", "lost too")))
	w.p.ResetLog()
	w.nextEntry(func(e *national.Province) {
		e.Epoch = 2
		e.LogState = &national.LogState{Root: w.p.Tree.Root()}
	})

	w.p.NextList(func(l *list.List) {
		l.Epoch = 2
		l.Number = 1
		l.Previous = trust.Digest{}
	})

	w.check(r.AcceptNationalLists(ctx, w.RawNationalLists()))
	w.check(r.AcceptUpdate(ctx, w.revoke()))
	ends := make([]statuslog.Entry, state.MaxReportedEvents-1)
	for i := range ends {
		ends[i] = statuslog.Entry{
			Authority: consensustest.Police,
			Recorded:  start,
			Ref:       statuslog.EventRef{Position: uint64(i)},
			Event: statuslog.Event{
				Kind:      statuslog.KindAffirmation,
				Subject:   trust.Subject{31: 1},
				Status:    statuslog.StatusValid,
				Effective: start,
				Expires:   start + 1,
				Licence:   &trust.Subject{2},
			},
		}
	}

	w.check(r.ImportTruncatedEvents(ctx, code, ends))
	before := r.View().Provinces[code].Log.Size
	w.check(r.AcceptUpdate(ctx, w.revoke("lost")))
	tx := r.ReadTx()
	_, err := tx.TruncatedEvents(code, before)
	tx.Close()
	w.wantRefusal("one event too many for a head that is missing the repetition", err, trust.TooLarge)

	got, _ := truncatedOf(r)
	documents := mirrorfile.MarshalTruncatedEvents(got)
	if len(got) != state.MaxReportedEvents {
		t.Fatalf("number of truncated events = %d, want %d", len(got), state.MaxReportedEvents)
	}

	if len(documents) != mirrorfile.MaxTruncatedDocuments {
		t.Fatalf("number of documents = %d, want %d", len(documents), mirrorfile.MaxTruncatedDocuments)
	}

	got, err = mirrorfile.ReadTruncatedEvents(documents[0])
	w.check(err)

	last := got[len(got)-1]
	if last.Expires != start+1 {
		t.Errorf("last event of the first document: Expires = %v, want %v", last.Expires, start+1)
	}

	if last.Licence == nil {
		t.Fatal("last event of the first document: Licence is nil")
	}

	if *last.Licence != (trust.Subject{2}) {
		t.Errorf("last event of the first document: Licence = %v, want %v", *last.Licence, trust.Subject{2})
	}
}

func TestMalformedTruncatedEvents(t *testing.T) {
	w := newWorld(t)
	r := w.open()
	for name, change := range map[string]func(*statuslog.Entry){
		"valid, and no end": func(e *statuslog.Entry) { e.Status = statuslog.StatusValid },
		"an unknown status": func(e *statuslog.Entry) { e.Status = 200 },
		"an issuance":       func(e *statuslog.Entry) { e.Kind = statuslog.KindIssuance },
		"no authority":      func(e *statuslog.Entry) { e.Authority = "" },
		"a long authority":  func(e *statuslog.Entry) { e.Authority = strings.Repeat("A", 1000) },
		"no UTF-8":          func(e *statuslog.Entry) { e.Authority = "\xff" },
		"the year 300,000":  func(e *statuslog.Entry) { e.Effective = 1 << 43 },
	} {
		e := invented("a")
		change(&e)
		w.wantRefusal(name, r.ImportTruncatedEvents(t.Context(), code, []statuslog.Entry{e}), trust.Malformed)
	}

	w.wantRefusal("too many",
		r.ImportTruncatedEvents(t.Context(), code, make([]statuslog.Entry, state.MaxReportedEvents+1)), trust.TooLarge)
	w.wantRefusal("another province",
		r.ImportTruncatedEvents(t.Context(), "110000", []statuslog.Entry{invented("a")}), trust.UnknownProvince)
}
