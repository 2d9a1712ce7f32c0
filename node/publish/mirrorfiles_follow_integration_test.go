//go:build integration

package publish_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/federation/files"
)

// A source truncates province A's log files after the first two runs of four leaves. The mirror
// keeps those eight leaves, and fetches only the rest from a restarted publisher.
func TestADownloadResumesFromAnotherSource(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		// with the first leaf: one subtree of 16 leaves in four runs, and one leaf
		w.appendLargeBatches(w.provinceA, 16)
		mirror := w.newMirror()
		link := new(spySource)
		f := mirror.newFollower(link)
		runs := 0
		link.resetTo(w.origin.publisher, func(_ context.Context, name string, raw []byte) ([]byte, error) {
			if strings.HasPrefix(name, string(w.provinceA.Code)+"-2-") { // a run of 2^2 leaves
				runs++
				if runs > 2 {
					got := f.Status().Progress
					want := files.Progress{Province: w.provinceA.Code, FetchedLeaves: 8, TotalLeaves: 17}
					if runs == 3 && !slices.Contains(got, want) {
						t.Errorf("Progress = %v, want 8 of 17 leaves", got)
					}

					return raw[:len(raw)/2], nil
				}
			}

			return raw, nil
		})

		if err := f.SyncOnce(t.Context()); err == nil {
			t.Fatal("SyncOnce() = nil, want an error")
		}

		if !mirror.hasNewestHeads(w.provinceB) {
			t.Fatal("the mirror is missing the head of the intact province")
		}

		if got := mirror.View().Provinces[w.provinceA.Code].StagedLog.Size; got != 8 {
			t.Fatalf("StagedLog.Size = %d, want 8", got)
		}

		s := f.Status()
		if !s.IsInitialLoadDone {
			t.Error("IsInitialLoadDone = false, want true")
		}

		if !s.SyncedAt.IsZero() {
			t.Errorf("SyncedAt = %v, want zero", s.SyncedAt)
		}

		if len(s.ProvinceErrors) != 1 {
			t.Fatalf("len(ProvinceErrors) = %d, want 1", len(s.ProvinceErrors))
		}

		if !strings.Contains(s.ProvinceErrors[w.provinceA.Code], "corrupt") {
			t.Errorf("ProvinceErrors = %v, want province A corrupt", s.ProvinceErrors)
		}

		w.origin.restartPublisher()
		w.assertNoError(mirror.waitAndSyncOnce(link.resetTo(w.origin.publisher, noTampering)))
		if !mirror.hasNewestHeads(w.provinceA) {
			t.Error("second attempt: the mirror is missing the newest head")
		}

		if link.countFetched(".log") != 4 {
			t.Errorf("second attempt: fetched %v, want 4 log files: the roots and the three missing runs", link.fetched)
		}

		if link.countFetched(".doc") != 1 {
			t.Errorf("second attempt: fetched %v, want one document", link.fetched)
		}

		w.assertNoError(mirror.waitAndSyncOnce(link.resetTo(w.origin.publisher, noTampering)))
		if got := link.countFetched(".log") + link.countFetched(".doc"); got != 0 {
			t.Errorf("a restart fetched %v, want no part", link.fetched)
		}
	})
}
