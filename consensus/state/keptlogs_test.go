package state

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// TestKeptLogs replays recorded logs and compares the digest of every entry. Nodes run different
// builds during an upgrade, and a different decision would split the cluster. .ci/builds runs this
// test with other toolchains and settings.
//
// A changed decision needs a new cluster version. To record more logs, while this test passes:
// go test -tags integration ./consensus -run TestKeepLogs -keep
func TestKeptLogs(t *testing.T) {
	logs := consensustest.Must(consensustest.DecodeLogs(consensustest.Must(os.ReadFile("testdata/logs.gz"))))
	entries := 0
	for i, l := range logs {
		t.Run(fmt.Sprintf("%s %d", l.Name, i), func(t *testing.T) { applyKept(t, &l) })
		entries += len(l.Entries)
	}

	if len(logs) < 20 || entries < 300 {
		t.Errorf("%d logs of %d entries were kept, want at least 20 of 300", len(logs), entries)
	}
}

func applyKept(t *testing.T, l *consensustest.RecordedLog) {
	s, err := store.Open(store.Config{
		FS:      vfs.NewMem(),
		Dir:     "state",
		Cluster: trust.Digest{1},
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	v := consensustest.Must(s.View())
	m, err := Load(consensustest.LocalProvince, v)
	v.Close()
	if err != nil {
		t.Fatal(err)
	}

	for _, e := range l.Entries {
		b := s.NewBatch()
		if e.IsCommand {
			_, err = m.Apply(b, e.Index, e.Term, e.Data)
		} else {
			err = m.ApplyNonCommand(b, e.Index, e.Term, e.Data)
		}

		if err != nil {
			t.Fatalf("%s: entry %d: %v", l.Name, e.Index, err)
		}

		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}

		if got := m.Digest(); !bytes.Equal(got[:len(e.Digest)], e.Digest[:]) {
			kind, _ := DecodeCommand(e.Data)
			t.Errorf("%s: this build decides otherwise about entry %d, a %T", l.Name, e.Index, kind)
			return
		}
	}
}
