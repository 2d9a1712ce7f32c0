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

// Revocations and lists travel from the origin through a city's mirror to a county's mirror. After
// the initial snapshot (base), the county fetches only update files (deltas) for the revocations.
func TestChangesPassAlongAChain(t *testing.T) {
	const anySuffix = ""

	withTwoProvinces(t, func(t *testing.T, w *world) {
		city := w.newMirror()
		county := w.newMirror()
		link := new(spySource)
		f := city.startFollowing(w.origin.publisher)
		county.startFollowing(link.resetTo(city.publisher, noTampering))
		county.waitForNewestHeads("the base", 10*time.Second, w.provinceA, w.provinceB)
		advanceClock(time.Second)

		link.resetTo(city.publisher, noTampering) // forgets the files fetched so far
		for _, handle := range []string{"a", "b", "c"} {
			w.revokeAndPublish(w.provinceA, handle)
			county.waitForNewestHeads("a revocation", time.Second, w.provinceA)
			county.assertStatus(w.provinceA, handle, statuslog.StatusRevoked)
		}

		if got := link.countFetched(anySuffix); got != link.countFetched(".delta") {
			t.Errorf("three revocations took %v, want only deltas", link.fetched)
		}

		w.publishNationalEntry(w.provinceA, func(*national.Province) {})
		w.provinceA.NextList(nil)
		w.publishHead(w.provinceA)
		county.waitForNewestHeads("a trust list", time.Second, w.provinceA)
		s := f.Status()
		if got := county.View().National.Sequence; got != 2 {
			t.Errorf("county.View().National.Sequence = %v, want 2", got)
		}

		if !s.IsInitialLoadDone {
			t.Error("IsInitialLoadDone = false, want true")
		}

		if s.SyncedAt.IsZero() {
			t.Error("SyncedAt is not set")
		}

		if s.Error != "" {
			t.Errorf("Error = %q, want none", s.Error)
		}

		if s.Upstreams[0].RemoteTime.IsZero() {
			t.Error("Upstreams[0].RemoteTime is not set")
		}

		if !s.Upstreams[0].RemoteTime.Equal(s.Upstreams[0].ObservedAt) {
			t.Errorf("RemoteTime = %v, want %v", s.Upstreams[0].RemoteTime, s.Upstreams[0].ObservedAt)
		}
	})
}

// Two provinces each sign a new head every second without changing their lists or logs. The
// publisher combines those 20 heads into at most five update files (deltas).
func TestHeadsThatPinNothingNewShareADelta(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirror := w.newMirror()
		link := newSpySource(w.origin.publisher, noTampering)
		mirror.startFollowing(link)
		mirror.waitForNewestHeads("the base", 5*time.Second, w.provinceA, w.provinceB)
		for range 10 {
			w.publishHead(w.provinceA)
			w.publishHead(w.provinceB)
			advanceClock(time.Second)
		}

		mirror.waitForNewestHeads("the last heads", 3*time.Second, w.provinceA, w.provinceB)
		if got := link.countFetched(".delta"); got > 5 {
			t.Errorf("20 heads in 10 s took %d deltas, want at most 5", got)
		}
	})
}

// TestSyncOnceFetchesTheLatestChange checks that SyncOnce fetches a revocation that the publisher
// has only just received.
func TestSyncOnceFetchesTheLatestChange(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirror := w.newMirror()
		for _, handle := range []string{"a", "b", "c"} {
			w.revokeAndPublish(w.provinceA, handle)
			w.assertNoError(mirror.newFollower(w.origin.publisher).SyncOnce(t.Context()))
			mirror.assertStatus(w.provinceA, handle, statuslog.StatusRevoked)
		}
	})
}

// The pointer file names the publisher's newest snapshot (base). Fetching it after each new head
// must not make the publisher advance that number, if the heads change no list or log.
func TestRequestsForThePointerCauseNoDelta(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		currentBaseNumber := func() uint64 {
			pointer := must(w.origin.publisher.Fetch(t.Context(), mirrorfile.PointerName))
			return must(mirrorfile.ReadPointer(pointer)).BaseNumber
		}

		first := currentBaseNumber()
		for range 10 { // about one second
			w.publishHead(w.provinceA) // a head that pins nothing new
			if got := currentBaseNumber(); got != first {
				t.Fatalf("the pointer names base %d, want still %d", got, first)
			}
		}
	})
}

// A mirror catches up whatever the size of its log. The three mirrors sync at intervals of one,
// three and five revocations.
func TestMirrorCatchesUpFromAnyLogSize(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirrors := []*testMirror{w.newMirror(), w.newMirror(), w.newMirror()}
		for i := range 18 {
			w.revokeAndPublish(w.provinceA, string(rune('a'+i)))
			for n, mirror := range mirrors {
				if i%(2*n+1) == 0 {
					w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))
					mirror.assertStatus(w.provinceA, string(rune('a'+i)), statuslog.StatusRevoked)
				}
			}
		}
	})
}

// A directory has a snapshot (base), but the log files to which it refers appear to be missing
// while four updates (deltas) arrive. Once those files are served, the mirror applies all four
// updates without needing a new snapshot.
func TestDeltasWaitForThePartsOfTheirBase(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		mirror := w.newMirror()
		dir.copyNewestBase(w)
		link := newSpySource(dir, func(_ context.Context, name string, raw []byte) ([]byte, error) {
			if strings.HasSuffix(name, ".log") {
				return nil, files.ErrMissing
			}

			return raw, nil
		})

		mirror.startFollowing(link)
		for _, change := range []func(){
			func() { w.revokeAndPublish(w.provinceA, "a") },
			func() { w.revokeAndPublish(w.provinceA, "b") },
			func() { w.appendLargeBatches(w.provinceA, 1) },
			func() { w.revokeAndPublish(w.provinceA, "c") },
		} {
			change()
			dir.copyNewestDelta(w)
		}

		advanceClock(time.Second)
		link.resetTo(dir, noTampering)
		mirror.waitForNewestHeads("all deltas", 3*time.Second, w.provinceA, w.provinceB)
	})
}

// A mirror reads from a directory to which the test copies files. After missing one update (delta)
// it applies no later one, and catches up with the next full snapshot (base). It also accepts the
// snapshot of a restarted publisher, which begins a new series of files.
func TestAGapEndsWithTheNextBase(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		mirror := w.newMirror()
		dir.copyNewestBase(w)
		mirror.startFollowing(dir)
		w.revokeAndPublish(w.provinceA, "lost") // its delta is never copied
		advanceClock(time.Second)
		w.revokeAndPublish(w.provinceA, "later")
		dir.copyNewestDelta(w)
		advanceClock(time.Minute)
		mirror.assertStatus(w.provinceA, "later", noStatus)
		dir.copyNewestBase(w)
		mirror.waitForNewestHeads("the next base", time.Second, w.provinceA)
		mirror.assertStatus(w.provinceA, "lost", statuslog.StatusRevoked)

		w.origin.restartPublisher()
		w.revokeAndPublish(w.provinceA, "another series")
		dir.copyNewestBase(w)
		mirror.waitForNewestHeads("the base of another series", time.Second, w.provinceA)
	})
}

// TestTheLogGrowsWhileAway checks that a mirror catches up after an hour or a month offline, after
// an interrupted download, and from an empty state. Each province starts with the credential
// "first" revoked.
func TestTheLogGrowsWhileAway(t *testing.T) {
	const hour = 3600

	withTwoProvinces(t, func(t *testing.T, w *world) {
		monthBehind := w.newMirror()
		hourBehind := w.newMirror()
		present := w.newMirror()
		interrupted := w.newMirror()
		w.assertNoError(monthBehind.waitAndSyncOnce(w.origin.publisher))

		// An interrupted download has staged leaves, but no head.
		w.assertNoError(interrupted.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		w.assertNoError(interrupted.StageLeaves(t.Context(), w.provinceA.signUpdate()))
		for _, handle := range []string{"x", "y", "z"} {
			lifted := consensustest.Revocation(handle)
			lifted.Status = statuslog.StatusValid
			w.provinceA.appendBatch(lifted)
		}

		w.publishHead(w.provinceA)
		w.clockOffset.Add(29 * day)
		w.revokeAndPublish(w.provinceA, "kept")
		w.assertNoError(hourBehind.waitAndSyncOnce(w.origin.publisher))
		present.startFollowing(w.origin.publisher)
		for _, handle := range []string{"a", "b", "c"} {
			w.revokeAndPublish(w.provinceA, handle)
			w.clockOffset.Add(hour)
			present.waitForNewestHeads("a revocation", 2*time.Second, w.provinceA)
		}

		w.revokeAndPublish(w.provinceA, "last")
		for name, mirror := range map[string]*testMirror{
			"a month":                 monthBehind,
			"an hour":                 hourBehind,
			"an interrupted download": interrupted,
			"nothing":                 w.newMirror(),
		} {
			if err := mirror.waitAndSyncOnce(w.origin.publisher); err != nil || !mirror.hasNewestHeads(w.provinceA) {
				t.Errorf("after %s: SyncOnce() = %v, want the newest head", name, err)
			}

			for _, handle := range []string{"first", "kept", "b", "last"} {
				mirror.assertStatus(w.provinceA, handle, statuslog.StatusRevoked)
			}
		}
	})
}

// While a mirror is offline, a province revokes the credentials "again" and "lost", restarts its
// log in a new epoch, and revokes only "again" once more. Sources report the dropped revocations as
// truncated events. The mirror must fetch those before it accepts the new log, and then shows
// "lost" as in doubt. The doubt ends only after a complete sync in which no source reports them.
func TestANewEpochWhileAway(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		away := w.newMirror()
		w.assertNoError(away.waitAndSyncOnce(w.origin.publisher))
		w.revokeAndPublish(w.provinceA, "again", "lost")
		w.clockOffset.Add(29 * day)

		// Epoch 2 starts with an empty log, and restates only the revocation of "again".
		w.provinceA.ResetLog()
		w.provinceA.position = 0
		w.publishNationalEntry(w.provinceA, func(e *national.Province) {
			e.Epoch = 2
			e.LogState = &national.LogState{Root: w.provinceA.Tree.Root()}
		})

		w.provinceA.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		w.revokeAndPublish(w.provinceA, "again")

		withoutTruncated := newSpySource(
			w.origin.publisher,
			func(_ context.Context, _ string, raw []byte) ([]byte, error) {
				if manifest, err := mirrorfile.ReadManifest(raw); err == nil {
					manifest.Provinces[0].TruncatedDocuments[0][0]++ // now names a document that does not exist
					return manifest.Marshal(), nil
				}

				return raw, nil
			},
		)

		err := away.waitAndSyncOnce(withoutTruncated)
		if err == nil {
			t.Error("SyncOnce() without the truncated events succeeded, want an error")
		}

		if away.hasNewestHeads(w.provinceA) {
			t.Error("SyncOnce() without the truncated events: the mirror adopted the newest head")
		}

		behind := w.newMirror()
		w.assertNoError(away.waitAndSyncOnce(w.origin.publisher))
		w.assertNoError(behind.waitAndSyncOnce(away.publisher))
		for _, mirror := range []*testMirror{away, behind} {
			mirror.assertStatus(w.provinceA, "again", statuslog.StatusRevoked)
			mirror.assertStatus(w.provinceA, "lost", statuslog.StatusInDoubt)
		}

		// A source that omits the events does not end the doubt while another has reported them, or
		// has yet to answer.
		omitTruncated := forgeManifests(func(p *mirrorfile.Province) { p.TruncatedDocuments = nil })
		omitting := newSpySource(w.origin.publisher, omitTruncated)
		witness := newSpySource(new(memoryDir), noTampering)
		away.startFollowing(witness, omitting)
		for _, answer := range []files.Source{new(memoryDir), w.origin.publisher} {
			witness.resetTo(answer, noTampering)
			w.revokeAndPublish(w.provinceA, fmt.Sprint(w.provinceA.position))
			advanceClock(5 * time.Second)
			away.assertStatus(w.provinceA, "lost", statuslog.StatusInDoubt)
		}

		// A report may omit what its log restates, so it replaces the earlier one only with the
		// leaves of that log.
		withoutLeaves := newSpySource(omitting, flipBitInFiles(".log"))
		err = behind.waitAndSyncOnce(withoutLeaves)
		if err == nil {
			t.Error("SyncOnce() without the leaves succeeded, want an error")
		}

		if behind.hasNewestHeads(w.provinceA) {
			t.Error("SyncOnce() without the leaves: the mirror adopted the newest head")
		}

		behind.assertStatus(w.provinceA, "lost", statuslog.StatusInDoubt)
		w.assertNoError(behind.waitAndSyncOnce(omitting))
		behind.assertStatus(w.provinceA, "lost", noStatus)
	})
}
