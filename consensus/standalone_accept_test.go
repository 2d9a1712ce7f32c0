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

// A mirror refuses an old head, altered or missing leaves, and a forged signature. Genuine leaves
// take effect only with their head. Each update has a new head and the whole log.
func TestALyingUpstreamChangesNothing(t *testing.T) {
	f := newMirrorFixture(t)
	ctx := t.Context()
	r := f.openMirror()
	old := f.updateWithEmptyLog()
	f.assertNoError(r.AcceptUpdate(ctx, f.updateRevokingHandles("a")))
	next := f.updateRevokingHandles("b")

	changed := next
	short := next
	forged := next
	changed.Leaves = [][]byte{next.Leaves[0], slices.Clone(next.Leaves[1])}
	changed.Leaves[1][len(changed.Leaves[1])-1] ^= 1
	short.Leaves = next.Leaves[:1]
	forged.Head = must(f.province.Heads[2].Sign(consensustest.Key("stranger")))
	f.assertRefused("an older head", r.AcceptUpdate(ctx, old), trust.Rollback)
	f.assertRefused("a changed byte", r.AcceptUpdate(ctx, changed), trust.RootMismatch)
	f.assertRefused("a missing leaf", r.AcceptUpdate(ctx, short), trust.RootMismatch)
	if err := r.AcceptUpdate(ctx, forged); err == nil {
		t.Error("a stranger's head is accepted")
	}

	assertHandleStatus(t, r, "a", statuslog.StatusRevoked)
	assertHandleStatus(t, r, "b", noStatus)

	f.assertNoError(r.StageLeaves(ctx, next))
	assertHandleStatus(t, r, "b", noStatus)
	f.assertNoError(r.AcceptUpdate(ctx, registry.Update{Province: provinceCode, Head: next.Head, FirstLeafIndex: 2}))
	assertHandleStatus(t, r, "b", statuslog.StatusRevoked)
	if got := r.View().Age(provinceCode, startTime); got.Freshness != registry.Fresh {
		t.Errorf("Age() = %+v, want fresh", got)
	}
}

// A new trust list makes a mirror recheck (count) which leaves are valid under it, here one per
// round. One call of AcceptUpdate runs all rounds and succeeds.
func TestMirrorFinishesALongCount(t *testing.T) {
	defer func(n uint64) { state.MaxLeavesPerCount = n }(state.MaxLeavesPerCount)
	state.MaxLeavesPerCount = 1

	f := newMirrorFixture(t)
	r := f.openMirror()
	f.updateRevokingHandles("a")
	f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles("b")))

	next := f.province.NextList(nil)
	u := f.updateRevokingHandles("c")
	u.List = next.Raw
	f.assertNoError(r.AcceptUpdate(t.Context(), u))
	assertHandleStatus(t, r, "c", statuslog.StatusRevoked)
}

// A mirror that is pinned to a different national list accepts neither this federation's list nor
// its heads.
func TestADifferentFederationIsRefused(t *testing.T) {
	f := newMirrorFixture(t)
	f.cfg.Pin[0] ^= 1
	r := must(standalone.Open(f.cfg))
	defer r.Close()

	f.assertRefused("its national list", r.AcceptNationalLists(t.Context(), f.RawNationalLists()), trust.NotPinned)
	f.assertRefused("its head", r.AcceptUpdate(t.Context(), f.updateWithEmptyLog()), trust.NotReady)
}

// A mirror remembers contradictory heads and national lists across a restart.
func TestContradictionsAreKept(t *testing.T) {
	for name, present := range map[string]func(f *mirrorFixture, r *standalone.Registry, a, b []byte){
		"a second head": func(f *mirrorFixture, r *standalone.Registry, _, b []byte) {
			f.assertRefused("it",
				r.AcceptUpdate(f.t.Context(), registry.Update{Province: provinceCode, Head: b}), trust.Equivocation)
		},
		"a proof": func(f *mirrorFixture, r *standalone.Registry, a, b []byte) {
			proof := evidence.Proof{Kind: evidence.KindHeads, Province: provinceCode, A: a, B: b}
			f.assertNoError(r.AcceptProof(f.t.Context(), proof))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMirrorFixture(t)
			f.NextNational(nil)
			r := f.openMirror()
			first := f.updateRevokingHandles("a")
			f.assertNoError(r.AcceptUpdate(t.Context(), first))
			second := f.province.ResetLog().NextHead(startTime, func(h *head.Head) { h.Sequence = 1 })
			present(f, r, first.Head, second.Raw)
			rival := f.ConflictingNational(func(l *national.List) { l.NextUpdate++ })
			f.assertRefused("a rival national list",
				r.AcceptNationalLists(t.Context(), [][]byte{rival.Raw}), trust.Equivocation)
			f.assertNoError(r.Close())
			v := f.openMirror().View()
			if v.Provinces[provinceCode].Equivocation == nil {
				t.Error("after a restart: Equivocation is nil")
			}

			if !v.IsContested {
				t.Error("after a restart: IsContested = false, want true")
			}
		})
	}
}

func TestNothingIsAcceptedUnderAnUnknownFormat(t *testing.T) {
	f := newMirrorFixture(t)
	f.NextNational(func(l *national.List) { l.Policy.FormatVersion = national.NewestFormatVersion + 1 })
	r := f.openMirror()
	f.assertRefused("a head", r.AcceptUpdate(t.Context(), f.updateRevokingHandles("a")), trust.NotReady)
	f.assertRefused("the log", r.View().CheckLogComplete(provinceCode, startTime), trust.NotReady)
}

// A wrong clock does not affect the time that a mirror stores, so the mirror works again as soon as
// its clock is corrected. All documents are dated startTime.
func TestAWrongClockLeavesNoTrace(t *testing.T) {
	f := newMirrorFixture(t)
	f.clockOffset.Store(day)
	r := f.openMirror()
	f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles("a")))
	if got := r.View().LatestCommandTime; got != startTime {
		t.Errorf("with a clock that is a day ahead, LatestCommandTime = %s, want %s", got, startTime)
	}

	f.clockOffset.Store(-day)
	next := f.updateRevokingHandles("b")
	f.assertRefused("a head, with a clock that is a day behind", r.AcceptUpdate(t.Context(), next), trust.FromFuture)
	f.assertNoError(r.Close())
	r = f.openMirror()
	if got := r.View().LatestCommandTime; got != startTime {
		t.Errorf("with a clock that is a day behind, LatestCommandTime = %s, want %s, which shows the error", got, startTime)
	}

	f.clockOffset.Store(0)
	f.assertNoError(r.AcceptUpdate(t.Context(), next))
	assertHandleStatus(t, r, "b", statuslog.StatusRevoked)
}

// A head may be dated a little ahead. That must not move the time of all verdicts.
func TestOneProvinceCannotAdvanceTheTime(t *testing.T) {
	f := newMirrorFixture(t)
	r := f.openMirror()
	h := f.province.NextHead(startTime+trust.Time(f.National().Policy.Skew), nil)
	update := registry.Update{Province: provinceCode, Head: h.Raw, List: f.province.Lists[0].Raw}
	f.assertNoError(r.AcceptUpdate(t.Context(), update))
	if got := r.View().LatestCommandTime; got != startTime {
		t.Errorf("LatestCommandTime = %s, want %s", got, startTime)
	}
}
