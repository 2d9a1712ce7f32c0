package state

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// Only a higher number replaces a signer's settings document, and the number of signers is bounded.
func TestPutSettings(t *testing.T) {
	db := consensustest.Must(store.Open(store.Config{
		FS:      vfs.NewMem(),
		Dir:     "state",
		Cluster: trust.Digest{1},
		Logger:  slog.New(slog.DiscardHandler),
	}))
	defer db.Close()

	b := db.NewBatch()
	defer b.Discard()

	putDocument := func(signer byte, number uint64, digest byte) Settings {
		d := SettingsDocument{Signer: trust.Digest{signer}, Number: number, Digest: trust.Digest{digest}}
		if err := putSettings(nil, b, &PutSettings{Document: d}); err != nil {
			t.Fatal(err)
		}

		return consensustest.Must(LoadSettings(b))
	}

	putDocument(1, 5, 1)
	for _, number := range []uint64{4, 5} {
		if s := putDocument(1, number, 2); s.DocumentBy(trust.Digest{1}).Digest != (trust.Digest{1}) {
			t.Errorf("document %d has replaced document 5", number)
		}
	}

	for signer := range byte(2 * maxSettingsSigners) {
		s := putDocument(2+signer, 1, 3)
		if got := s.DocumentBy(trust.Digest{2 + signer}).Number; got != 1 {
			t.Errorf("after new signer %d: number of its document = %d, want 1", 2+signer, got)
		}

		if len(s.Documents) > maxSettingsSigners {
			t.Errorf("after new signer %d: number of documents = %d, want at most %d",
				2+signer, len(s.Documents), maxSettingsSigners)
		}
	}
}

// MergeRemovals keeps the newest MaxRemovals entries, each once, whatever the order of its
// arguments.
func TestMergeRemovals(t *testing.T) {
	var a []Removal
	for i := range MaxRemovals {
		a = append(a, Removal{Entry: fmt.Sprint(i), RemovedAt: trust.Time(i)})
	}

	b := []Removal{{Entry: "new", RemovedAt: MaxRemovals}, {Entry: "7", RemovedAt: MaxRemovals}}
	got := MergeRemovals(a, b)
	if !slices.Equal(got, append(a[1:], b[0])) {
		t.Errorf("MergeRemovals() has %d entries, from %v to %v; want the newest, each once",
			len(got), got[0], got[len(got)-1])
	}

	if !slices.Equal(got, MergeRemovals(b, a)) {
		t.Error("MergeRemovals(a, b) differs from MergeRemovals(b, a)")
	}
}
