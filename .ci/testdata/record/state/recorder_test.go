package state

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

const maxEntriesPerLog = 150

// The logs of these tests are kept whole, because they probe the limits of a rule. Of the other
// logs, only the part that executes additional statements is kept.
var keptWhole = regexp.MustCompile(`^state-|Heartbeat|Approv|Proposal|Allowance`)

// TestRecordLogs applies the logs in $CAPTURE_DIR, and writes a selection with its results to
// $RECORD_DIR. It needs -cover.
func TestRecordLogs(t *testing.T) {
	for _, source := range []string{"state", "consensus"} {
		var selected []recordedLog
		for _, path := range consensustest.Must(filepath.Glob(os.Getenv("CAPTURE_DIR") + "/" + source + "-*")) {
			for _, entries := range readCapturedLogs(path) {
				name := filepath.Base(path)
				t.Run(name, func(t *testing.T) {
					if kept := replayAndTrim(t, entries, keptWhole.MatchString(name)); len(kept) > 0 {
						selected = append(selected, recordedLog{name, kept})
					}
				})
			}
		}

		encoder := consensustest.Must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression)))
		data := encoder.EncodeAll(consensustest.Must(cbor.Marshal(selected)), nil)
		consensustest.Must(0, os.WriteFile(filepath.Join(os.Getenv("RECORD_DIR"), source+".zst"), data, 0o644))
	}
}

// replayAndTrim sets the result of each entry, and returns the entries that are worth keeping.
func replayAndTrim(t *testing.T, entries []recordedEntry, keepAll bool) (kept []recordedEntry) {
	replayer := newLogReplayer(t)
	for i := range entries {
		coverage := testing.Coverage()
		_, result, err := replayer.apply(entries[i])
		if err != nil {
			break // the test simulated a fault that stops a node
		}

		entries[i].Result = result
		if keepAll || testing.Coverage() > coverage {
			kept = entries[:i+1]
		}
	}

	return kept
}

// readCapturedLogs returns the logs in a file that are not a prefix of another.
func readCapturedLogs(path string) (logs [][]recordedEntry) {
	logsByDigest := map[Digest][]recordedEntry{{}: nil}
	isPrefix := map[Digest]bool{}
	var digests []Digest
	for data := consensustest.Must(os.ReadFile(path)); len(data) > 0; {
		var e capturedEntry
		data = consensustest.Must(cbor.UnmarshalFirst(data, &e))
		prefix, ok := logsByDigest[e.Before]
		if !ok || logsByDigest[e.After] != nil || len(prefix) == maxEntriesPerLog {
			continue
		}

		entry := recordedEntry{Index: e.Index, Term: e.Term, Kind: e.Kind, Data: e.Data}
		logsByDigest[e.After] = append(slices.Clip(prefix), entry)
		isPrefix[e.Before] = true
		digests = append(digests, e.After)
	}

	for _, digest := range digests {
		if !isPrefix[digest] {
			logs = append(logs, logsByDigest[digest])
		}
	}

	return logs
}

// TestRareCommands applies the commands that no other test of these packages leaves in a short log.
func TestRareCommands(t *testing.T) {
	r := newReplicas(t, 1, 0)
	r.apply(&RaiseClusterVersion{Version: 1})
	r.apply(&ResetTime{Now: later - 1})

	code := TTLKey{Space: NamespaceSpentCodes, ExpiresAt: later + maxTTL}
	r.try(&ClaimTTLKey{Now: later - 1, Key: code, Value: []byte("too early")})
	r.apply(&ClaimTTLKey{Now: later, Key: code, Value: []byte("first")})
	r.try(&ClaimTTLKey{Now: later, Key: code, Value: []byte("second")})

	command := consensustest.Must(EncodeCommand(&IncrementCounters{Now: later, Keys: []TTLKey{{ExpiresAt: later}}}))
	r.try(&CommandFragment{Index: 1, Count: 2, Data: command[5:]})
	r.apply(&CommandFragment{Index: 0, Count: 2, Data: command[:5]})
	r.apply(&CommandFragment{Index: 1, Count: 2, Data: command[5:]})
	r.apply(&IncrementCounters{Now: later + 120, Keys: []TTLKey{{ExpiresAt: later + 600}}})

	for _, objection := range []Objection{
		{Revision: 1, Value: []byte("new")},
		{Revision: 1, Value: []byte("conflicting")},
		{ID: [32]byte{1}, Revision: 1, Value: []byte("beyond the quota")},
		{Revision: 2, Value: []byte("refused"), Refused: true},
		{Revision: 3},
	} {
		objection.FilerProvince = consensustest.ForeignProvince
		objection.Filer = "hotel"
		r.try(&PutObjection{Objection: objection, Quota: 2})
	}
}

// TestRecoveryOfALostHead recovers through commands alone. Other tests start from a restored database.
func TestRecoveryOfALostHead(t *testing.T) {
	r := newReplicas(t, 2, 0)
	both := r.all
	r.all = both[:1]
	r.issueHead(later + 60)
	lostHead := r.own().Head.Raw

	const now = later + 120
	r.all = both[1:]
	r.apply(&StartRecovery{Now: now, Basis: r.basis(), Head: lostHead})
	basis := r.basis()
	basis.LogSize = r.own().Log.Size
	r.apply(&AcceptUpdate{Now: now, Basis: basis, Province: consensustest.LocalProvince, Head: lostHead})
	r.apply(&FinishRecovery{Now: now, Basis: r.basis()})
	r.apply(&AcknowledgeLoss{Now: now, FinishedAt: now, AcknowledgedBy: "li"})
}
