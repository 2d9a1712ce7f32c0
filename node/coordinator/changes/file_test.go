package changes

import (
	"log/slog"
	"os"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const fileTestProvince trust.Province = "310000"

// restartWatcher returns a watcher that has loaded the file in dir, if there is one.
func restartWatcher(dir string) *Watcher {
	w := &Watcher{dir: dir, log: slog.New(slog.DiscardHandler), recordsByMember: map[trust.Province]*memberRecord{}}
	w.loadRecord(fileTestProvince)
	return w
}

// withNextList returns a copy of a summary with an unsaved entry that is too long for the overview.
func withNextList(summary *memberRecord) *memberRecord {
	r := summary.clone()
	r.Epoch = 1
	r.List++
	r.addUnsavedEntry(api.HistoryEntry{
		Province: fileTestProvince,
		Epoch:    r.Epoch,
		List:     r.List,
		Rows:     make([]api.ChangeRow, 2*maxSummaryRows),
	})

	return r
}

func saveLists(w *Watcher, count int) {
	for range count {
		next := withNextList(w.recordOf(fileTestProvince))
		w.recordsByMember[fileTestProvince] = trusttest.Must(w.saveRecord(fileTestProvince, next))
	}
}

func assertWholeHistory(t *testing.T, w *Watcher, wantCount int) {
	t.Helper()
	history := trusttest.Must(w.wholeRecordOf(fileTestProvince)).History
	if len(history) != wantCount {
		t.Fatalf("the history has %d entries, want %d", len(history), wantCount)
	}

	for i, e := range history {
		if e.List != uint64(i+1) || len(e.Rows) != 2*maxSummaryRows {
			t.Errorf("entry %d is list %d with %d rows, want the whole list %d", i, e.List, len(e.Rows), i+1)
		}
	}
}

func TestOnlyTheSummaryStaysInMemory(t *testing.T) {
	w := restartWatcher(t.TempDir())
	saveLists(w, 5)

	restarted := restartWatcher(w.dir)
	summary := restarted.recordOf(fileTestProvince)
	if len(summary.History) != overviewEntriesPerMember || len(summary.History[0].Rows) != maxSummaryRows {
		t.Errorf("the history in memory = %+v, want the starts of the last three entries", summary.History)
	}

	if before := w.recordOf(fileTestProvince); !reflect.DeepEqual(summary, before) {
		t.Errorf("the summary after a restart = %+v, want %+v", summary, before)
	}

	assertWholeHistory(t, restarted, 5)
}

// An entry is shown once, whether the disk is full or a save is under way.
func TestUnsavedEntriesAreShown(t *testing.T) {
	w := restartWatcher(t.TempDir())
	saveLists(w, 2)
	unsaved := withNextList(w.recordOf(fileTestProvince))
	w.recordsByMember[fileTestProvince] = unsaved
	assertWholeHistory(t, w, 3)

	trusttest.Must(w.saveRecord(fileTestProvince, unsaved))
	assertWholeHistory(t, w, 3)
}

// A new list is written to the file before its warnings reach the summary. Until they do, the history
// must not show the list, because it would appear to have no warnings.
func TestHistoryIsNotAheadOfTheWarnings(t *testing.T) {
	w := restartWatcher(t.TempDir())
	saveLists(w, 2)
	next := withNextList(w.recordOf(fileTestProvince))
	saved := trusttest.Must(w.saveRecord(fileTestProvince, next))
	assertWholeHistory(t, w, 2)

	w.recordsByMember[fileTestProvince] = saved
	assertWholeHistory(t, w, 3)
}

func TestLostHistoryIsRebuilt(t *testing.T) {
	for name, lose := range map[string]func(path string) error{
		"deleted": os.Remove,
		"corrupt": func(path string) error { return os.Truncate(path, 50) },
	} {
		t.Run(name, func(t *testing.T) {
			w := restartWatcher(t.TempDir())
			saveLists(w, 2)
			trusttest.Must(0, lose(w.pathOf(fileTestProvince)))
			if got := restartWatcher(w.dir).recordOf(fileTestProvince).List; got != 0 {
				t.Errorf("after a restart, the last examined list = %d, want 0", got)
			}

			assertWholeHistory(t, w, 0)
			saveLists(w, 1)
			assertWholeHistory(t, w, 1)
		})
	}
}
