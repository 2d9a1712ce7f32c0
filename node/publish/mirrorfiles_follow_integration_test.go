//go:build integration

package publish_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/federation/files"
)

func TestADownloadResumesFromAnotherSource(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.grow(w.a, 16) // with the first leaf: one subtree of 16 leaves in four runs, and one leaf
		m := w.site()
		link := new(tap)
		f := m.follower(link)
		runs := 0
		link.set(w.origin.publisher, func(_ context.Context, name string, raw []byte) ([]byte, error) {
			if strings.HasPrefix(name, string(w.a.Code)+"-2-") {
				runs++
				if runs > 2 {
					got := f.Status().Progress
					if runs == 3 &&
						!slices.Contains(got, files.Progress{Province: w.a.Code, FetchedLeaves: 8, TotalLeaves: 17}) {
						t.Errorf("Progress = %v, want 8 of 17 leaves", got)
					}

					return raw[:len(raw)/2], nil
				}
			}

			return raw, nil
		})

		if err := f.SyncOnce(
			t.Context(),
		); err == nil || !m.has(w.b)() ||
			m.View().Provinces[w.a.Code].StagedLog.Size != 8 {
			t.Fatalf("SyncOnce() = %v with %+v staged; want an error, 8 leaves, and the other province",
				err, m.View().Provinces[w.a.Code].StagedLog)
		}

		s := f.Status()
		if !s.IsInitialLoadDone || !s.SyncedAt.IsZero() || len(s.ProvinceErrors) != 1 ||
			!strings.Contains(s.ProvinceErrors[w.a.Code], "corrupt") {
			t.Errorf("Status() = %+v, want one corrupt province", s)
		}

		w.origin.restartPublisher()
		w.check(m.once(link.set(w.origin.publisher, nil)))
		if !m.has(w.a)() || link.count(".log") != 4 || link.count(".doc") != 1 {
			t.Errorf("the second attempt fetched %v, want one list, the roots and the three missing runs", link.fetched)
		}

		w.check(m.once(link.set(w.origin.publisher, nil)))
		if got := link.count(".log") + link.count(".doc"); got != 0 {
			t.Errorf("a restart fetched %v, want no part", link.fetched)
		}
	})
}
