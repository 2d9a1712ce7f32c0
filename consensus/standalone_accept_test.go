package consensus_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestALyingUpstreamChangesNothing(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	r := w.open()
	old := w.revoke()
	w.check(r.AcceptUpdate(ctx, w.revoke("a")))
	next := w.revoke("b")

	changed := next
	short := next
	forged := next
	changed.Leaves = [][]byte{next.Leaves[0], slices.Clone(next.Leaves[1])}
	changed.Leaves[1][len(changed.Leaves[1])-1] ^= 1
	short.Leaves = next.Leaves[:1]
	forged.Head = must(w.p.Heads[2].Sign(consensustest.Key("stranger")))
	w.wantRefusal("an older head", r.AcceptUpdate(ctx, old), trust.Rollback)
	w.wantRefusal("a changed byte", r.AcceptUpdate(ctx, changed), trust.RootMismatch)
	w.wantRefusal("a missing leaf", r.AcceptUpdate(ctx, short), trust.RootMismatch)
	if err := r.AcceptUpdate(ctx, forged); err == nil {
		t.Error("a stranger's head is accepted")
	}

	wantStatus(t, r, "a", statuslog.StatusRevoked)
	wantStatus(t, r, "b", 0)

	w.check(r.StageLeaves(ctx, next))
	wantStatus(t, r, "b", 0)
	w.check(r.AcceptUpdate(ctx, registry.Update{Province: code, Head: next.Head, FirstLeafIndex: 2}))
	wantStatus(t, r, "b", statuslog.StatusRevoked)
	if got := r.View().Age(code, start); got.Freshness != registry.Fresh {
		t.Errorf("Age() = %+v, want fresh", got)
	}
}

func TestMirrorFinishesALongCount(t *testing.T) {
	defer func(n uint64) { state.MaxLeavesPerCount = n }(state.MaxLeavesPerCount)
	state.MaxLeavesPerCount = 1

	w := newWorld(t)
	r := w.open()
	w.revoke("a")
	w.check(r.AcceptUpdate(t.Context(), w.revoke("b")))

	next := w.p.NextList(nil)
	u := w.revoke("c")
	u.List = next.Raw
	w.check(r.AcceptUpdate(t.Context(), u))
	wantStatus(t, r, "c", statuslog.StatusRevoked)
}

func TestADifferentFederationIsRefused(t *testing.T) {
	w := newWorld(t)
	w.cfg.Pin[0] ^= 1
	r := must(standalone.Open(w.cfg))
	defer r.Close()

	w.wantRefusal("its national list", r.AcceptNationalLists(t.Context(), w.RawNationalLists()), trust.NotPinned)
	w.wantRefusal("its head", r.AcceptUpdate(t.Context(), w.revoke()), trust.NotReady)
}

func TestContradictionsAreKept(t *testing.T) {
	for name, present := range map[string]func(w *world, r *standalone.Registry, a, b []byte){
		"a second head": func(w *world, r *standalone.Registry, _, b []byte) {
			w.wantRefusal("it",
				r.AcceptUpdate(w.t.Context(), registry.Update{Province: code, Head: b}), trust.Equivocation)
		},
		"a proof": func(w *world, r *standalone.Registry, a, b []byte) {
			w.check(r.AcceptProof(w.t.Context(), evidence.Proof{Kind: evidence.KindHeads, Province: code, A: a, B: b}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.NextNational(nil)
			r := w.open()
			first := w.revoke("a")
			w.check(r.AcceptUpdate(t.Context(), first))
			present(w, r, first.Head, w.p.ResetLog().NextHead(start, func(h *head.Head) { h.Sequence = 1 }).Raw)
			rival := w.ConflictingNational(func(l *national.List) { l.NextUpdate++ })
			w.wantRefusal("a rival national list",
				r.AcceptNationalLists(t.Context(), [][]byte{rival.Raw}), trust.Equivocation)
			w.check(r.Close())
			v := w.open().View()
			if v.Provinces[code].Equivocation == nil {
				t.Error("after a restart: Equivocation is nil")
			}

			if !v.IsContested {
				t.Error("after a restart: IsContested = false, want true")
			}
		})
	}
}

func TestNothingIsAcceptedUnderAnUnknownFormat(t *testing.T) {
	w := newWorld(t)
	w.NextNational(func(l *national.List) { l.Policy.FormatVersion = national.NewestFormatVersion + 1 })
	r := w.open()
	w.wantRefusal("a head", r.AcceptUpdate(t.Context(), w.revoke("a")), trust.NotReady)
	w.wantRefusal("the log", r.View().CheckLogComplete(code, start), trust.NotReady)
}

func TestAWrongClockLeavesNoTrace(t *testing.T) {
	w := newWorld(t)
	w.ahead.Store(day)
	r := w.open()
	w.check(r.AcceptUpdate(t.Context(), w.revoke("a")))
	if got := r.View().LatestCommandTime; got != start {
		t.Errorf("with a clock that is a day ahead, Newest = %s, want %s", got, start)
	}

	w.ahead.Store(-day)
	next := w.revoke("b")
	w.wantRefusal("a head, with a clock that is a day behind", r.AcceptUpdate(t.Context(), next), trust.FromFuture)
	w.check(r.Close())
	r = w.open()
	if got := r.View().LatestCommandTime; got != start {
		t.Errorf("with a clock that is a day behind, Newest = %s, want %s, which shows the error", got, start)
	}

	w.ahead.Store(0)
	w.check(r.AcceptUpdate(t.Context(), next))
	wantStatus(t, r, "b", statuslog.StatusRevoked)
}

// A head may be dated a little ahead. That must not move the time of all verdicts.
func TestOneProvinceCannotAdvanceTheTime(t *testing.T) {
	w := newWorld(t)
	r := w.open()
	h := w.p.NextHead(start+trust.Time(w.National().Policy.Skew), nil)
	w.check(r.AcceptUpdate(t.Context(), registry.Update{Province: code, Head: h.Raw, List: w.p.Lists[0].Raw}))
	if got := r.View().LatestCommandTime; got != start {
		t.Errorf("LatestCommandTime = %s, want %s", got, start)
	}
}
