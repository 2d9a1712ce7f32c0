//go:build integration

package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A corrupt file is either refused or returns only correct data. The test flips bits in many bytes
// of a small file, including all of bbolt's structures, and truncates it at many sizes.
func TestCorruptLog(t *testing.T) {
	path, content := createSampleLog(t, 5)
	const lastIndex = 6 // the sample has one more entry, of a later term
	refused := 0
	tried := 0
	random := rand.New(rand.NewPCG(7, 7))
	page := os.Getpagesize()
	for at := range content {
		if !tier.Long && at%page >= 32 && at%197 != 0 {
			continue
		}

		bad := bytes.Clone(content)
		bad[at] ^= 1 << random.IntN(8)
		tried++
		if assertRefusedOrIntact(t, fmt.Sprintf("a bit flipped in byte %d", at), path, bad, lastIndex) {
			refused++
		}
	}

	if refused < 100 {
		t.Errorf("%d of %d flipped bits were noticed: the test shows nothing", refused, tried)
	}

	for size := 1; size < len(content); size += 4093 {
		what := fmt.Sprintf("%d of %d bytes", size, len(content))
		if !assertRefusedOrIntact(t, what, path, content[:size], lastIndex) && size < len(content)/2 {
			t.Errorf("a file cut to %d of %d bytes was taken", size, len(content))
		}
	}
}

// assertRefusedOrIntact checks that a corrupt file is either rejected by name or returns only
// correct data. It reports whether the corruption was detected.
func assertRefusedOrIntact(t *testing.T, what, path string, content []byte, lastIndex uint64) (refused bool) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}

	l, err := openLog(path, withoutSync)
	if err != nil {
		if !disk.IsCorrupt(err) || !strings.Contains(err.Error(), path) {
			t.Errorf("Open(%s) = %v, want a corrupt file with its name", what, err)
		}

		return true
	}
	defer l.Close()

	if last, err := l.LastIndex(); last != lastIndex || err != nil {
		t.Errorf("LastIndex() with %s = %d, %v, want %d or a refusal", what, last, err, lastIndex)
	}

	for key, want := range map[string]string{
		"CurrentTerm":  "\x00\x00\x00\x00\x00\x00\x00\x03",
		"LastVoteTerm": "\x00\x00\x00\x00\x00\x00\x00\x03",
		"LastVoteCand": "n1",
	} {
		if got, err := l.Get([]byte(key)); err != nil || string(got) != want {
			t.Errorf("Get(%s) with %s = %q, %v, want %q or a refusal", key, what, got, err, want)
		}
	}

	for index := uint64(1); index <= lastIndex; index++ {
		var got raft.Log
		err := l.GetLog(index, &got)
		if err == nil {
			want := newEntry(index, got.Term)
			if !bytes.Equal(got.Data, want.Data) {
				t.Fatalf("GetLog(%d) with %s: the data differs from what was stored", index, what)
			}

			if got.Index != index {
				t.Fatalf("GetLog(%d) with %s: Index = %v, want %v", index, what, got.Index, index)
			}

			if got.Type != want.Type {
				t.Fatalf("GetLog(%d) with %s: Type = %v, want %v", index, what, got.Type, want.Type)
			}

			if got.Term != 1 && index < lastIndex {
				t.Fatalf("GetLog(%d) with %s: Term = %d, want 1", index, what, got.Term)
			}
		} else if disk.IsCorrupt(err) {
			refused = true
		} else if !errors.Is(err, raft.ErrLogNotFound) {
			// a leader then sends a snapshot, and a node that needs the entry reports an error
			t.Errorf("GetLog(%d) with %s = %v, want the entry or a corrupt file", index, what, err)
		}
	}

	return refused
}

// Compact keeps every record, frees space and survives a crash at each step.
func TestCompact(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	l := mustOpen(t, path)
	storeEntryRange(t, l, 1, 300, inTerm(1))
	if err := l.DeleteRange(1, 290); err != nil {
		t.Fatal(err)
	}

	if _, err := Compact(path); !errors.Is(err, ErrInUse) {
		t.Errorf("Compact(a log that is open) = %v, want ErrInUse", err)
	}

	if err := l.Close(); err != nil {
		t.Fatal(err)
	}

	defer func(f func(string) error) { beforeCompactStep = f }(beforeCompactStep)

	crash := errors.New("the power is gone")
	for _, at := range []string{"copy", "verify", "rename", "sync"} {
		beforeCompactStep = func(name string) error {
			if name == at {
				return crash
			}

			return nil
		}

		if _, err := Compact(path); !errors.Is(err, crash) {
			t.Fatalf("Compact(cut off before %s) = %v, want that", at, err)
		}

		l := mustOpen(t, path)
		assertEntryRange(t, l, 291, 300)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}

		if _, err := os.Stat(compactionPath(path)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("after a start there is still %s: %v", compactionPath(path), err)
		}
	}

	beforeCompactStep = func(string) error { return nil }
	l = mustOpen(t, path)
	storeEntryRange(t, l, 301, 600, inTerm(1))
	if err := l.DeleteRange(1, 590); err != nil {
		t.Fatal(err)
	}

	l.Close()
	s, err := Compact(path)
	if err != nil {
		t.Fatalf("Compact() = %v, want nil", err)
	}

	if s.Summary.FirstIndex != 591 {
		t.Errorf("FirstIndex = %d, want 591", s.Summary.FirstIndex)
	}

	if s.Summary.LastIndex != 600 {
		t.Errorf("LastIndex = %d, want 600", s.Summary.LastIndex)
	}

	if s.Summary.RecordCount != 11 {
		t.Errorf("RecordCount, including the end record = %d, want 11", s.Summary.RecordCount)
	}

	info, err := os.Stat(path)
	if err != nil {
		t.Fatalf("Stat() = %v, want nil", err)
	}

	if got := info.Size(); got != s.BytesAfter {
		t.Errorf("file size = %v, want %v", got, s.BytesAfter)
	}

	if s.BytesAfter*2 > s.BytesBefore {
		t.Errorf("Compact() left %d of %d bytes, want at most half", s.BytesAfter, s.BytesBefore)
	}

	if info.Mode().Perm() != 0o600 {
		t.Errorf("file mode = %04o, want 0600", info.Mode().Perm())
	}

	assertEntryRange(t, mustOpen(t, path), 591, 600)
}
