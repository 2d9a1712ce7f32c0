package publish_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestChangesPassAlongAChain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		city := w.site()
		county := w.site()
		link := new(tap)
		f := city.follow(w.origin.publisher)
		county.follow(link.set(city.publisher, nil))
		w.await("the base", 10*time.Second, county.has(w.a, w.b))
		pass(time.Second)

		link.set(city.publisher, nil)
		for _, handle := range []string{"a", "b", "c"} {
			w.revoke(w.a, handle)
			w.await("a revocation", time.Second, county.has(w.a))
			county.wantStatus(w.a, handle, statuslog.StatusRevoked)
		}

		if got := link.count(""); got != link.count(".delta") {
			t.Errorf("three revocations took %v, want only deltas", link.fetched)
		}

		w.nextEntry(w.a, func(*national.Province) {})
		w.a.NextList(nil)
		w.revoke(w.a)
		w.await("a trust list", time.Second, county.has(w.a))
		s := f.Status()
		if county.View().National.Sequence != 2 ||
			!s.IsInitialLoadDone ||
			s.SyncedAt.IsZero() ||
			s.Error != "" ||
			s.Upstreams[0].RemoteTime.IsZero() ||
			!s.Upstreams[0].RemoteTime.Equal(s.Upstreams[0].ObservedAt) {
			t.Errorf("national list %d, Status() = %+v; want 2, and all well", county.View().National.Sequence, s)
		}
	})
}

func TestHeadsThatPinNothingNewShareADelta(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.site()
		link := new(tap).set(w.origin.publisher, nil)
		m.follow(link)
		w.await("the base", 5*time.Second, m.has(w.a, w.b))
		for range 10 {
			w.revoke(w.a)
			w.revoke(w.b)
			pass(time.Second)
		}

		w.await("the last heads", 3*time.Second, m.has(w.a, w.b))
		if got := link.count(".delta"); got > 5 {
			t.Errorf("20 heads in 10 s took %d deltas, want at most 5", got)
		}
	})
}

func TestOnceRightAfterAChangeHasIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.site()
		for _, handle := range []string{"a", "b", "c"} {
			w.revoke(w.a, handle)
			w.check(m.follower(w.origin.publisher).SyncOnce(t.Context()))
			m.wantStatus(w.a, handle, statuslog.StatusRevoked)
		}
	})
}

func TestRequestsForThePointerCauseNoDelta(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		base := func() uint64 {
			return must(
				mirrorfile.ReadPointer(must(w.origin.publisher.Fetch(t.Context(), mirrorfile.PointerName))),
			).BaseNumber
		}

		first := base()
		for range 10 { // about one second
			w.revoke(w.a) // a head that pins nothing new
			if got := base(); got != first {
				t.Fatalf("the pointer names base %d, want still %d", got, first)
			}
		}
	})
}

func TestEverySizeContinuesEveryOther(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		sites := []*site{w.site(), w.site(), w.site()}
		for i := range 18 {
			w.revoke(w.a, string(rune('a'+i)))
			for n, m := range sites {
				if i%(2*n+1) == 0 {
					w.check(m.once(w.origin.publisher))
					m.wantStatus(w.a, string(rune('a'+i)), statuslog.StatusRevoked)
				}
			}
		}
	})
}

// The subtrees of a base may arrive after deltas whose own subtrees never will.
func TestDeltasWaitForThePartsOfTheirBase(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		m := w.site()
		dir.put(w, true)
		link := new(tap).set(dir, func(_ context.Context, name string, raw []byte) ([]byte, error) {
			if strings.HasSuffix(name, ".log") {
				return nil, files.ErrMissing
			}

			return raw, nil
		})

		m.follow(link)
		for _, change := range []func(){
			func() { w.revoke(w.a, "a") },
			func() { w.revoke(w.a, "b") },
			func() { w.grow(w.a, 1) },
			func() { w.revoke(w.a, "c") },
		} {
			change()
			dir.put(w, false)
		}

		pass(time.Second)
		link.set(dir, nil)
		w.await("all deltas", 3*time.Second, m.has(w.a, w.b))
	})
}

func TestAGapEndsWithTheNextBase(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		m := w.site()
		dir.put(w, true)
		m.follow(dir)
		w.revoke(w.a, "lost")
		pass(time.Second)
		w.revoke(w.a, "later")
		dir.put(w, false)
		pass(time.Minute)
		m.wantStatus(w.a, "later", 0)
		dir.put(w, true)
		w.await("the next base", time.Second, m.has(w.a))
		m.wantStatus(w.a, "lost", statuslog.StatusRevoked)

		w.origin.restartPublisher()
		w.revoke(w.a, "another series")
		dir.put(w, true)
		w.await("the base of another series", time.Second, m.has(w.a))
	})
}

func TestTheLogGrowsWhileAway(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		month := w.site()
		hour := w.site()
		present := w.site()
		interrupted := w.site()
		w.check(month.once(w.origin.publisher))
		w.check(interrupted.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		w.check(interrupted.StageLeaves(t.Context(), w.a.sign()))
		for _, handle := range []string{"x", "y", "z"} {
			lifted := consensustest.Revocation(handle)
			lifted.Status = statuslog.StatusValid
			w.a.log(lifted)
		}

		w.revoke(w.a)
		w.skipped.Add(29 * day)
		w.revoke(w.a, "kept")
		w.check(hour.once(w.origin.publisher))
		present.follow(w.origin.publisher)
		for _, handle := range []string{"a", "b", "c"} {
			w.revoke(w.a, handle)
			w.skipped.Add(3600)
			w.await("a revocation", 2*time.Second, present.has(w.a))
		}

		w.revoke(w.a, "last")
		for name, m := range map[string]*site{
			"a month":                 month,
			"an hour":                 hour,
			"an interrupted download": interrupted,
			"nothing":                 w.site(),
		} {
			if err := m.once(w.origin.publisher); err != nil || !m.has(w.a)() {
				t.Errorf("after %s: SyncOnce() = %v, want the newest head", name, err)
			}

			for _, handle := range []string{"first", "kept", "b", "last"} {
				m.wantStatus(w.a, handle, statuslog.StatusRevoked)
			}
		}
	})
}

func TestANewEpochWhileAway(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		away := w.site()
		w.check(away.once(w.origin.publisher))
		w.revoke(w.a, "again", "lost")
		w.skipped.Add(29 * day)
		w.a.ResetLog()
		w.a.position = 0
		w.nextEntry(w.a, func(e *national.Province) {
			e.Epoch = 2
			e.LogState = &national.LogState{Root: w.a.Tree.Root()}
		})

		w.a.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		w.revoke(w.a, "again")

		withoutTruncated := new(tap).set(
			w.origin.publisher,
			func(_ context.Context, _ string, raw []byte) ([]byte, error) {
				if m, err := mirrorfile.ReadManifest(raw); err == nil {
					m.Provinces[0].TruncatedDocuments[0][0]++
					return m.Marshal(), nil
				}

				return raw, nil
			},
		)

		if err := away.once(withoutTruncated); err == nil || away.has(w.a)() {
			t.Errorf("SyncOnce() = %v without the truncated events, want an error and no head", err)
		}

		behind := w.site()
		w.check(away.once(w.origin.publisher))
		w.check(behind.once(away.publisher))
		for _, m := range []*site{away, behind} {
			m.wantStatus(w.a, "again", statuslog.StatusRevoked)
			m.wantStatus(w.a, "lost", statuslog.StatusInDoubt)
		}

		// A source that omits the events does not end the doubt while another has reported them, or
		// has yet to answer.
		omitting := new(
			tap,
		).set(w.origin.publisher, forging(func(p *mirrorfile.Province) { p.TruncatedDocuments = nil }))
		witness := new(tap).set(new(memoryDir), nil)
		away.follow(witness, omitting)
		for _, answer := range []files.Source{new(memoryDir), w.origin.publisher} {
			witness.set(answer, nil)
			w.revoke(w.a, fmt.Sprint(w.a.position))
			pass(5 * time.Second)
			away.wantStatus(w.a, "lost", statuslog.StatusInDoubt)
		}

		// A report may omit what its log restates, so it replaces the earlier one only with the
		// leaves of that log.
		withoutLeaves := new(tap).set(omitting, flipping(".log"))
		if err := behind.once(withoutLeaves); err == nil || behind.has(w.a)() {
			t.Errorf("SyncOnce() = %v without the leaves, want an error and no new head", err)
		}

		behind.wantStatus(w.a, "lost", statuslog.StatusInDoubt)
		w.check(behind.once(omitting))
		behind.wantStatus(w.a, "lost", 0)
	})
}
