package raftlog

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

func TestLargeEntriesAreWrittenOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	data := bytes.Repeat([]byte{7}, 200<<10)
	l := open(t, path)
	const entries = 10
	for index := range uint64(entries) {
		if err := l.StoreLog(&raft.Log{Index: index + 1, Term: 1, Data: data}); err != nil {
			t.Fatal(err)
		}
	}

	stats := l.bolt.Stats()
	if ratio := float64(stats.TxStats.GetPageAlloc()) / float64(entries*len(data)); ratio > 1.2 {
		t.Errorf("bbolt wrote %.1f times the entries, must have at most 1.2", ratio)
	}

	if l.StoreLog(&raft.Log{Index: maxIndex + 1}) == nil {
		t.Error("an entry replaced the end record")
	}

	if err := errors.Join(l.DeleteRange(1, 3), l.DeleteRange(8, endRecordKey), l.Close()); err != nil {
		t.Fatal(err)
	}

	// Compact compares the bounds with the file and verifies every entry.
	if s, err := Compact(
		path,
	); err != nil || s.Summary.FirstIndex != 4 || s.Summary.LastIndex != 7 ||
		s.Summary.RecordCount != 5 {
		t.Errorf("Compact() = %+v, %v, want entries 4 to 7 and the end record", s, err)
	}
}
