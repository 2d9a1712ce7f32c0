package raftlog

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// Appending a large entry does not make bbolt rewrite earlier ones. The end record, which follows
// all entries, can be neither overwritten nor deleted.
func TestLargeEntriesAreWrittenOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	data := bytes.Repeat([]byte{7}, 200<<10)
	l := mustOpen(t, path)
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
	s, err := Compact(path)
	if err != nil {
		t.Fatalf("Compact() = %v, want nil", err)
	}

	if s.Summary.FirstIndex != 4 {
		t.Errorf("FirstIndex = %d, want 4", s.Summary.FirstIndex)
	}

	if s.Summary.LastIndex != 7 {
		t.Errorf("LastIndex = %d, want 7", s.Summary.LastIndex)
	}

	if s.Summary.RecordCount != 5 {
		t.Errorf("RecordCount, including the end record = %d, want 5", s.Summary.RecordCount)
	}
}
