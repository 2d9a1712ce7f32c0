package consensus_test

import (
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

func cutOf(r *standalone.Registry) ([]statuslog.Entry, state.CutVersion) {
	d := r.Reading()
	defer d.Close()
	return must(d.CutEvents(code)), must(d.CutVersion(code))
}

func invented(handle string) statuslog.Entry {
	return statuslog.Entry{Authority: consensustest.Police, Recorded: start, Event: consensustest.Revoked(handle)}
}

func TestCutEventsReachAMirrorThatNeverHadThem(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	witness := w.open()
	w.check(witness.AcceptUpdate(ctx, w.revoke("again", "lost")))
	w.p.Restart()
	w.nextEntry(func(e *national.Province) { e.Epoch, e.LogState = 2, &national.LogState{Root: w.p.Tree.Root()} })
	w.p.NextList(func(l *list.List) { l.Epoch, l.Number, l.Previous = 2, 1, trust.Digest{} })
	next := w.revoke("again")
	w.check(witness.AcceptNational(ctx, w.Raws()))
	w.check(witness.AcceptUpdate(ctx, next))
	honest, _ := cutOf(witness)

	w.cfg.FS = vfs.NewMem()
	late := w.open()
	w.check(late.ImportCut(ctx, code, honest))
	w.check(late.AcceptUpdate(ctx, next))
	w.check(late.Close())
	late = w.open()

	for name, r := range map[string]*standalone.Registry{"witness": witness, "late": late} {
		t.Run(name, func(t *testing.T) {
			wantStatus(t, r, "lost", statuslog.StatusInDoubt)
			wantStatus(t, r, "again", statuslog.StatusRevoked)

			_, before := cutOf(r)
			w.check(r.ImportCut(ctx, code, []statuslog.Entry{invented("again"), invented("innocent")}))
			wantStatus(t, r, "again", statuslog.StatusRevoked)
			wantStatus(t, r, "innocent", statuslog.StatusInDoubt)
			if _, after := cutOf(r); after == before {
				t.Error("CutVersion() is unchanged after another report")
			}
			if r == witness {
				wantStatus(t, r, "lost", statuslog.StatusInDoubt)
			}

			w.check(r.ImportCut(ctx, code, honest))
			wantStatus(t, r, "innocent", 0)
			if got, _ := cutOf(r); !slices.Equal(got, honest) {
				t.Errorf("CutEvents() = %+v, want %+v", got, honest)
			}
			applied := r.View().Applied
			if w.check(r.ImportCut(ctx, code, honest)); r.View().Applied != applied {
				t.Error("an unchanged report is written again")
			}
		})
	}
}

func TestMalformedCutEvents(t *testing.T) {
	w := newWorld(t)
	r := w.open()
	for name, change := range map[string]func(*statuslog.Entry){
		"the status valid":  func(e *statuslog.Entry) { e.Status = statuslog.StatusValid },
		"an unknown status": func(e *statuslog.Entry) { e.Status = 200 },
		"an issuance":       func(e *statuslog.Entry) { e.Kind = statuslog.KindIssuance },
		"no authority":      func(e *statuslog.Entry) { e.Authority = "" },
		"a long authority":  func(e *statuslog.Entry) { e.Authority = strings.Repeat("A", 1000) },
		"no UTF-8":          func(e *statuslog.Entry) { e.Authority = "\xff" },
		"the year 300,000":  func(e *statuslog.Entry) { e.Effective = 1 << 43 },
	} {
		e := invented("a")
		change(&e)
		w.wantRefusal(name, r.ImportCut(t.Context(), code, []statuslog.Entry{e}), trust.Malformed)
	}
	w.wantRefusal("too many", r.ImportCut(t.Context(), code, make([]statuslog.Entry, state.MaxReportedCut+1)), trust.TooLarge)
	w.wantRefusal("another province", r.ImportCut(t.Context(), "110000", []statuslog.Entry{invented("a")}), trust.UnknownProvince)
}
