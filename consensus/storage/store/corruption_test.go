//go:build integration

package store

import (
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust"
)

// A corrupt table block never reads as "absent". The read fails, and Config.OnCorruption receives
// the file name.
func TestCorruptBlock(t *testing.T) {
	fs := vfs.NewMem()
	s := openStore(t, fs)
	random := rand.New(rand.NewPCG(1, 1))
	b := s.NewBatch()
	for i := range uint64(2000) {
		v := make([]byte, 100)
		for j := range v {
			v[j] = byte(random.Uint32())
		}

		b.Set(NationalListKey(i), v)
	}

	b.SetLastApplied(1, 1)
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	if err := dbOf(s.db).Flush(); err != nil {
		t.Fatal(err)
	}

	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	table := ""
	names, err := fs.List("state/000001")
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			table = "state/000001/" + name
		}
	}

	content, err := ReadFile(fs, table, 1<<30)
	if err != nil {
		t.Fatal(err)
	}

	content[len(content)/2] ^= 1
	f, err := fs.Create(table, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := f.Write(content); err != nil {
		t.Fatal(err)
	}

	f.Close()
	reported := make(chan error, 100)
	s, err = Open(Config{
		FS:      fs,
		Dir:     "state",
		Cluster: trust.Digest{7},
		Logger:  slog.New(slog.DiscardHandler),
		OnCorruption: func(err error) {
			select {
			case reported <- err:
			default:
			}
		},
	})
	if err != nil {
		t.Fatalf("Open(a table with a corrupt block) = %v, want it open until the block is read", err)
	}
	defer s.Close()

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	failed := 0
	for i := range uint64(2000) {
		value, err := v.Load(NationalListKey(i))
		if err == nil && value == nil {
			t.Errorf("Load(%d) = absent, want the value or an error", i)
		}

		if err != nil {
			failed++
			if !disk.IsCorrupt(err) || !strings.Contains(err.Error(), table) {
				t.Errorf("Load(%d) = %v, want a corrupt file with the name %s", i, err, table)
			}
		}
	}

	if failed == 0 {
		t.Error("no read failed: the test shows nothing")
	}

	if err := v.Scan(nil, nil, func(_, _ []byte) error { return nil }); !disk.IsCorrupt(err) {
		t.Errorf("Scan() = %v, want a corrupt file", err)
	}

	if err := <-reported; !strings.Contains(err.Error(), table) {
		t.Errorf("OnCorruption was called with %v, want the name %s", err, table)
	}
}
