package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// withoutSync makes openLog skip syncing.
const withoutSync = false

// inTerm names the Raft term among the arguments of storeEntryRange.
type inTerm = uint64

func mustOpen(t testing.TB, path string) *Log {
	t.Helper()
	l, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { l.Close() })
	return l
}

// storeEntryRange stores entries, some of them of several pages.
func storeEntryRange(t testing.TB, l *Log, low, high uint64, term inTerm) {
	t.Helper()
	for index := low; index <= high; index++ {
		if err := l.StoreLogs([]*raft.Log{newEntry(index, term)}); err != nil {
			t.Fatal(err)
		}
	}
}

func newEntry(index, term uint64) *raft.Log {
	return &raft.Log{
		Index: index,
		Term:  term,
		Type:  raft.LogCommand,
		Data:  bytes.Repeat([]byte{byte(index)}, int(index%7)*700+1),
	}
}

func assertEntryRange(t *testing.T, l *Log, low, high uint64) {
	t.Helper()
	first, err := l.FirstIndex()
	if err != nil || first != low {
		t.Errorf("FirstIndex() = %d, %v, want %d", first, err, low)
	}

	last, err := l.LastIndex()
	if err != nil || last != high {
		t.Errorf("LastIndex() = %d, %v, want %d", last, err, high)
	}

	for index := max(low, 1); index <= high; index++ {
		var got raft.Log
		if err := l.GetLog(index, &got); err != nil {
			t.Errorf("GetLog(%d) = %v", index, err)
			continue
		}

		if want := newEntry(index, got.Term); !bytes.Equal(got.Data, want.Data) {
			t.Errorf("GetLog(%d) = %d bytes that differ from the %d stored", index, len(got.Data), len(want.Data))
		}

		if got.Index != index {
			t.Errorf("GetLog(%d).Index = %d, want %d", index, got.Index, index)
		}

		if got.Extensions != nil {
			t.Errorf("GetLog(%d).Extensions = %x, want nil", index, got.Extensions)
		}
	}

	var none raft.Log
	for _, index := range []uint64{0, high + 1, endRecordKey} {
		if err := l.GetLog(index, &none); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("GetLog(%d) = %v, want ErrLogNotFound", index, err)
		}
	}
}

// Appends, truncations at either end and votes survive reopening.
func TestLogSurvivesReopening(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	assertEntryRange(t, l, 0, 0)
	if _, err := l.GetUint64([]byte("CurrentTerm")); err == nil || err.Error() != "not found" {
		t.Errorf("GetUint64(a term never set) = %v, want what Raft takes for nothing", err)
	}

	steps := []struct {
		name                string
		do                  func(*Log) error
		wantFirst, wantLast uint64
	}{
		{
			name: "thirty entries",
			do: func(l *Log) error {
				storeEntryRange(t, l, 1, 30, inTerm(1))
				return nil
			},
			wantFirst: 1,
			wantLast:  30,
		},
		{
			name:      "cut at the beginning",
			do:        func(l *Log) error { return l.DeleteRange(1, 9) },
			wantFirst: 10,
			wantLast:  30,
		},
		{
			name:      "cut at the end",
			do:        func(l *Log) error { return l.DeleteRange(21, 30) },
			wantFirst: 10,
			wantLast:  20,
		},
		{
			name: "others in their place",
			do: func(l *Log) error {
				storeEntryRange(t, l, 21, 25, inTerm(2))
				return nil
			},
			wantFirst: 10,
			wantLast:  25,
		},
		{
			name: "term and vote",
			do: func(l *Log) error {
				return errors.Join(l.SetUint64([]byte("CurrentTerm"), 7), l.Set([]byte("LastVoteCand"), []byte("n2")))
			},
			wantFirst: 10,
			wantLast:  25,
		},
		{name: "emptied", do: func(l *Log) error { return l.DeleteRange(1, 25) }, wantFirst: 0, wantLast: 0},
		{
			name: "after a hole",
			do: func(l *Log) error {
				storeEntryRange(t, l, 1000, 1010, inTerm(3))
				return nil
			},
			wantFirst: 1000,
			wantLast:  1010,
		},
	}

	for _, step := range steps {
		if err := step.do(l); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}

		assertEntryRange(t, l, step.wantFirst, step.wantLast)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}

		l = mustOpen(t, path)
		assertEntryRange(t, l, step.wantFirst, step.wantLast)
	}

	if term, err := l.GetUint64([]byte("CurrentTerm")); err != nil || term != 7 {
		t.Errorf("CurrentTerm = %d, %v, want 7", term, err)
	}

	if vote, err := l.Get([]byte("LastVoteCand")); err != nil || string(vote) != "n2" {
		t.Errorf("LastVoteCand = %q, %v, want n2", vote, err)
	}

	if err := l.StoreLogs([]*raft.Log{{Index: 1011, Extensions: []byte("x")}}); err == nil {
		t.Error("StoreLogs(an entry with extensions) = nil, want an error: they would be lost")
	}
}

// Open completes a tail removal that was interrupted between its two transactions.
func TestCrashWhileTheEndIsRemoved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	storeEntryRange(t, l, 1, 20, inTerm(1))

	// Run only the first transaction of removing entries 11 to 20.
	if err := l.setEndBefore(11); err != nil {
		t.Fatal(err)
	}

	if err := l.Close(); err != nil {
		t.Fatal(err)
	}

	l = mustOpen(t, path)
	assertEntryRange(t, l, 1, 10)
	if last, _ := catchCorruptionValue(l, l.bolt.LastIndex); last != endRecordKey {
		t.Fatalf("the record of the last entry is gone")
	}

	var e raft.Log
	if err := l.bolt.GetLog(entryKey(11), &e); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("entry 11 below = %v, want none", err)
	}
}

// createSampleLog returns a log file of the given entries, closed.
func createSampleLog(t testing.TB, high uint64) (path string, content []byte) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	storeEntryRange(t, l, 1, high, inTerm(1))
	err := errors.Join(
		l.SetUint64([]byte("CurrentTerm"), 3),
		l.SetUint64([]byte("LastVoteTerm"), 3),
		l.Set([]byte("LastVoteCand"), []byte("n1")),
	)
	if err != nil {
		t.Fatal(err)
	}

	storeEntryRange(t, l, high+1, high+1, inTerm(3))
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}

	content, err = os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return path, content
}

// A file written by plain raft-boltdb has no checksums and is rejected.
func TestLogWithoutChecksumsIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	if err := l.bolt.DeleteRange(endRecordKey, endRecordKey); err != nil {
		t.Fatal(err)
	}

	if err := l.bolt.StoreLog(newEntry(1, 1)); err != nil {
		t.Fatal(err)
	}

	if err := l.Close(); err != nil {
		t.Fatal(err)
	}

	if _, err := Open(path); !disk.IsCorrupt(err) {
		t.Errorf("Open(a log without checksums) = %v, want a corrupt file", err)
	}
}

// One flipped bit in the count of the root page removes both buckets, and one in the length of a
// key hides the end record.
func TestLogWithHiddenRecordsIsRefused(t *testing.T) {
	end := binary.BigEndian.AppendUint64(nil, endRecordKey)
	for name, corrupt := range map[string]func(*bbolt.Tx) error{
		"no buckets": func(tx *bbolt.Tx) error {
			return errors.Join(tx.DeleteBucket([]byte("conf")), tx.DeleteBucket([]byte("logs")))
		},
		"a longer key": func(tx *bbolt.Tx) error {
			b := tx.Bucket([]byte("logs"))
			return errors.Join(b.Put(append(end, 0), bytes.Clone(b.Get(end))), b.Delete(end))
		},
	} {
		path, _ := createSampleLog(t, 1)
		db, err := bbolt.Open(path, 0o600, boltOptions())
		if err != nil {
			t.Fatal(err)
		}

		if err := errors.Join(db.Update(corrupt), db.Close()); err != nil {
			t.Fatal(err)
		}

		if _, err := Open(path); !disk.IsCorrupt(err) {
			t.Errorf("Open(%s) = %v, want a corrupt file", name, err)
		}
	}
}

// A crash may come after bbolt has created the file, and before its first transaction. Such a file
// opens without an error.
func TestLogWithoutTransactionsIsNew(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	db, err := bbolt.Open(path, 0o600, boltOptions())
	if err != nil {
		t.Fatal(err)
	}

	if err := db.Close(); err != nil {
		t.Fatal(err)
	}

	mustOpen(t, path)
}

// A crash may come after the empty record of term and vote, and before the end record. Such a file
// opens, but a missing end record is corruption once a term has been stored.
func TestLogWithoutTermAndEntriesIsNew(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	if err := errors.Join(l.bolt.DeleteRange(endRecordKey, endRecordKey), l.Close()); err != nil {
		t.Fatal(err)
	}

	l = mustOpen(t, path)
	err := errors.Join(l.SetUint64([]byte("CurrentTerm"), 1), l.bolt.DeleteRange(endRecordKey, endRecordKey), l.Close())
	if err != nil {
		t.Fatal(err)
	}

	if _, err := Open(path); !disk.IsCorrupt(err) {
		t.Errorf("Open(a term without an end record) = %v, want a corrupt file", err)
	}
}

func TestLogOfALaterFormatIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	record := []byte{formatVersion + 1}
	err := errors.Join(
		l.bolt.Set(stableKey, binary.BigEndian.AppendUint32(record, crc32.Checksum(record, castagnoli))),
		l.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}

	for range 2 { // the first attempt must not replace the record
		_, err := Open(path)
		want := "format version is 2, but this program reads only version 1"
		if err == nil {
			t.Fatal("Open() succeeded, want an error")
		}

		if disk.IsCorrupt(err) {
			t.Errorf("Open() = %v, want an error other than corruption", err)
		}

		if !strings.Contains(err.Error(), want) {
			t.Errorf("Open() = %q, want it to contain %q", err, want)
		}
	}
}

// Compact finds a corrupt entry before copying and leaves the file unchanged.
func TestCompactRefusesCorruption(t *testing.T) {
	path, content := createSampleLog(t, 12)
	bad := bytes.Clone(content)
	at := bytes.LastIndex(bad, bytes.Repeat([]byte{5}, 2000)) // inside of the data of entry 5
	bad[at+100] ^= 1
	if err := os.WriteFile(path, bad, 0o600); err != nil {
		t.Fatal(err)
	}

	if _, err := Compact(path); !disk.IsCorrupt(err) {
		t.Errorf("Compact(a corrupt log) = %v, want that", err)
	}

	if now, err := os.ReadFile(path); err != nil || len(now) != len(bad) {
		t.Errorf("the file has %d bytes after it, %v, want %d", len(now), err, len(bad))
	}
}
