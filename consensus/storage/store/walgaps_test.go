package store

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An attacker needs no key to delete the checksums and remove a flush from the manifest. Open
// detects the resulting gap in the entries.
func TestAnEncryptedStateSkipsNoEntry(t *testing.T) {
	assertNoErrors := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	fs := vfs.NewMem()
	cfg := Config{
		FS:     fs,
		Dir:    "state",
		Logger: slog.New(slog.DiscardHandler),
		Keys:   trusttest.Must(atrest.NewKeys(trusttest.Must(sm2sig.Generate(nil)))),
	}
	s := trusttest.Must(Open(cfg))
	const whileDBIsOpen = false // selects only the newest manifest
	manifest := fs.PathJoin(
		s.dbPath(firstDBNumber),
		slices.Max(checksummedFiles(trusttest.Must(fs.List(s.dbPath(firstDBNumber))), whileDBIsOpen)),
	)
	short := trusttest.Must(ReadFile(fs, manifest, 1<<20))
	commitEntry(t, s, 1, MetaKey("revocation"))
	assertNoErrors(dbOf(s.db).Flush())
	commitEntry(t, s, 3, MetaKey("later"))
	commitEntry(t, s, 4, MetaKey("last"))
	assertNoErrors(s.Close(), fs.Remove("state/"+checksumFile))
	whole := trusttest.Must(ReadFile(fs, manifest, 1<<20))

	assertNoErrors(disk.WriteSynced(fs, manifest, bytes.NewReader(short)))
	_, err := Open(cfg)
	if !disk.IsCorrupt(err) ||
		!strings.Contains(err.Error(),
			"the write-ahead log continues from entry 1, but the earlier files end at entry 0") {
		t.Fatalf("Open with a shortened manifest = %v, want a gap", err)
	}

	assertNoErrors(disk.WriteSynced(fs, manifest, bytes.NewReader(whole)))
	s = trusttest.Must(Open(cfg))
	defer s.Close()

	if got := appliedIndex(t, s); got != 4 {
		t.Errorf("applied index with the whole manifest = %d, want 4", got)
	}
}
