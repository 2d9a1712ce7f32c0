package state

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func keyWithByte(b byte) rules.RowKey {
	return rules.NewRowKey(statuslog.KindCredential, trust.Subject{b})
}

func openJournalStore(t *testing.T) *Store {
	db := trusttest.Must(Open(t.TempDir()))
	t.Cleanup(func() { db.Close() })
	return trusttest.Must(db.OpenStore("code", statuslog.DefaultSource))
}

// readJournal returns the first byte of each subject that has been written since the entry first.
func readJournal(s *Store, first uint64) (written []byte, isComplete bool) {
	v := s.NewView()
	defer v.Close()

	isComplete = v.ReadJournal(first, v.JournalNumber(), func(subject ShortSubject) {
		written = append(written, byte(subject>>56))
	})
	return written, isComplete
}

func TestJournalHasEveryWrite(t *testing.T) {
	s := openJournalStore(t)
	first := s.JournalNumber
	w := s.NewBatch()
	w.SetRow(TablePending, &rules.Row{Key: keyWithByte(1)})
	w.Delete(TableReconciled, keyWithByte(1))
	w.Delete(TableBacklog, keyWithByte(2))
	trusttest.Must(0, w.Commit(false))
	trusttest.Must(0, w.Commit(false))
	trusttest.Must(0, w.PutEntry(&statuslog.Entry{Event: statuslog.Event{Subject: trust.Subject{3}}}))
	trusttest.Must(0, w.Commit(false))

	written, isComplete := readJournal(s, first)
	if want := []byte{1, 2, 3}; !slices.Equal(written, want) || !isComplete || s.JournalNumber != first+2 {
		t.Errorf("the journal has %v in %d entries, complete: %t, want %v in 2",
			written, s.JournalNumber-first, isComplete, want)
	}
}

func TestJournalSurvivesRestartButNotDowngrade(t *testing.T) {
	s := openJournalStore(t)
	first := s.JournalNumber
	s = trusttest.Must(s.db.OpenStore("code", statuslog.DefaultSource))
	if _, isComplete := readJournal(s, first); !isComplete {
		t.Error("the journal has a gap after a restart")
	}

	s.JournalNumber = 0 // as release 1.3 stores the Record
	trusttest.Must(0, s.SaveRecord())
	s = trusttest.Must(s.db.OpenStore("code", statuslog.DefaultSource))
	if _, isComplete := readJournal(s, first); isComplete {
		t.Error("the journal has no gap after a downgrade")
	}
}

func TestJournalWithMisplacedEntryIsIncomplete(t *testing.T) {
	s := openJournalStore(t)
	first := s.JournalNumber
	w := s.NewBatch()
	w.set(tableJournal, numberKey(first+2), make([]byte, shortSubjectBytes))
	s.JournalNumber++
	trusttest.Must(0, w.Commit(false))
	if _, isComplete := readJournal(s, first); isComplete {
		t.Error("the journal counts as complete, although its entry has the wrong number")
	}
}

func TestSideBatchCommitsOnlyWhenLargeOrFlushed(t *testing.T) {
	s := openJournalStore(t)
	w := s.NewMemoWriter()
	trusttest.Must(0, w.Flush()) // with nothing to write
	for _, step := range []struct{ size, wantBlocks int }{{1, 0}, {maxBatchBytes, 2}} {
		trusttest.Must(0, w.SetBlock(uint64(step.size), make([]byte, step.size)))
		v := s.NewView()
		if got := v.CountRows(tableMemoBlocks, 10); got != step.wantBlocks {
			t.Errorf("after a block of %d bytes, %d are stored, want %d", step.size, got, step.wantBlocks)
		}

		trusttest.Must(0, v.Close())
	}
}

func TestScopeSelectsRowsAndEvents(t *testing.T) {
	s := openJournalStore(t)
	w := s.NewBatch()
	for _, b := range []byte{2, 4, 6, 8} {
		w.SetRow(TableReconciled, &rules.Row{Key: keyWithByte(b)})
		trusttest.Must(0, w.PutEntry(&statuslog.Entry{Event: statuslog.Event{Subject: trust.Subject{b}}}))
	}

	trusttest.Must(0, w.Commit(false))
	v := s.NewView()
	defer v.Close()

	for _, test := range []struct{ scope, want []byte }{
		{nil, nil},
		{[]byte{1, 2, 3, 6}, []byte{2, 6}},
		{[]byte{4, 8, 9}, []byte{4, 8}},
	} {
		var scope Scope
		for _, b := range test.scope {
			scope.Subjects = append(scope.Subjects, Shorten(trust.Subject{b}))
		}

		var rows, events []byte
		for r := range v.RowsIn(TableReconciled, scope) {
			rows = append(rows, r.Key[0])
		}

		log := v.ScanLog(scope)
		for ; log.IsValid(); log.Next() {
			events = append(events, log.Key()[0])
		}

		log.Close()
		if !slices.Equal(rows, test.want) || !slices.Equal(events, test.want) {
			t.Errorf("the scope %v has the rows %v and the events %v, want %v", test.scope, rows, events, test.want)
		}
	}
}
