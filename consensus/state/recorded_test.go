package state

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

const changedRuleAdvice = "Nodes of both releases apply the same Raft log during an upgrade. " +
	"Undo the change, and make the check on the leader instead (consensus/internal/accept), " +
	"or apply it only under a new cluster version (docs/decisions/0042-the-cluster-version.md). " +
	"Never record a release's logs again."

// A recordedLog is a Raft log together with the results of applying it with a release.
type recordedLog struct {
	Name    string // of the test that wrote the log
	Entries []recordedEntry
}

type recordedEntry struct {
	Index, Term uint64
	Kind        CommandKind // 0 for a change of the Raft configuration
	Data        []byte
	Result      entryResult
}

// An entryResult has prefixes of two digests after an entry.
type entryResult struct {
	Decisions [4]byte // Machine.Digest, which replicas compare
	Database  [4]byte // what a node reads after a restart
}

// TestRecordedLogs applies the Raft logs that .ci/record recorded with each release, and expects the
// same decisions and the same database after every entry. .ci/builds repeats this test with other
// toolchains and settings.
func TestRecordedLogs(t *testing.T) {
	appliedKinds := map[CommandKind]bool{}
	lastRelease := ""
	for _, path := range consensustest.Must(filepath.Glob("testdata/recorded/*/*.zst")) {
		release := filepath.Base(filepath.Dir(path))
		lastRelease = release
		for _, log := range readRecordedLogs(path) {
			t.Run(release+"/"+log.Name, func(t *testing.T) {
				replayer := newLogReplayer(t)
				for _, entry := range log.Entries {
					reply, got, err := replayer.apply(entry)
					switch {
					case err != nil:
						t.Fatalf("entry %d (%s): %v\n%s", entry.Index, entry.Kind, err, changedRuleAdvice)
					case got.Decisions != entry.Result.Decisions:
						t.Fatalf("entry %d (%s) has a different result than in %s: %+v\n%s",
							entry.Index, entry.Kind, release, reply, changedRuleAdvice)
					case got.Database != entry.Result.Database:
						t.Fatalf("entry %d (%s) stores different data than in %s\n%s",
							entry.Index, entry.Kind, release, changedRuleAdvice)
					case reply.Outcome == Applied:
						appliedKinds[entry.Kind] = true
					}
				}
			})
		}
	}

	if t.Failed() {
		return
	}

	for _, definition := range commandDefinitions {
		isReleased := definition.minClusterVersion <= clusterVersionsByRelease[lastRelease]
		if isReleased && !appliedKinds[definition.kind] {
			t.Errorf("no release has applied the command %s\n%s", definition.kind, changedRuleAdvice)
		}
	}
}

func readRecordedLogs(path string) (logs []recordedLog) {
	reader := consensustest.Must(zstd.NewReader(bytes.NewReader(consensustest.Must(os.ReadFile(path)))))
	defer reader.Close()

	consensustest.Must(0, cbor.NewDecoder(reader).Decode(&logs))
	return logs
}

// A logReplayer applies entries to a registry that starts empty.
type logReplayer struct {
	db      *store.Store
	machine *Machine
}

func newLogReplayer(t testing.TB) *logReplayer {
	db := consensustest.Must(store.Open(store.Config{
		FS:      vfs.NewMem(),
		Dir:     "state",
		Cluster: trust.Digest{1},
		Logger:  slog.New(slog.DiscardHandler),
	}))
	t.Cleanup(func() { db.Close() })

	view := consensustest.Must(db.View())
	defer view.Close()

	return &logReplayer{db, consensustest.Must(Load(consensustest.LocalProvince, view))}
}

func (r *logReplayer) apply(entry recordedEntry) (reply Reply, result entryResult, err error) {
	batch := r.db.NewBatch()
	if entry.Kind == 0 {
		err = r.machine.ApplyNonCommand(batch, entry.Index, entry.Term, entry.Data)
	} else {
		reply, err = r.machine.Apply(batch, entry.Index, entry.Term, entry.Data)
	}

	if err != nil {
		batch.Discard()
		return reply, result, err
	}

	consensustest.Must(0, batch.Commit())
	decisions := r.machine.Digest()
	return reply, entryResult{Decisions: [4]byte(decisions[:]), Database: [4]byte(r.hashDatabase())}, nil
}

// hashDatabase hashes all keys and values, except the bytes of trust lists: those depend on the
// version of the compression library, and their keys contain their digests.
func (r *logReplayer) hashDatabase() []byte {
	view := consensustest.Must(r.db.View())
	defer view.Close()

	listTable := store.LegacyListKey(consensustest.LocalProvince, trust.Digest{})[0]
	hash := sha256.New()
	consensustest.Must(0, view.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) error {
		if key[0] == listTable {
			value = nil
		}

		fmt.Fprintf(hash, "%d %s %d %s", len(key), key, len(value), value)
		return nil
	}))

	return hash.Sum(nil)
}
