// Package state records the Raft logs that a release applies. .ci/record copies these files into
// that release's consensus/state; they do not compile here.
package state

import (
	"os"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

// A capturedEntry is an entry that some test applied. The digests before and after the entry link it
// to the rest of its log, across replicas, restarts and snapshots.
type capturedEntry struct {
	Before, After Digest
	Index, Term   uint64
	Kind          CommandKind
	Data          []byte
}

var captureFile = sync.OnceValues(func() (*os.File, error) {
	return os.OpenFile(os.Getenv("CAPTURE_FILE"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
})

// captureEntry appends an entry to $CAPTURE_FILE. A large entry is omitted, which ends its log.
func (m *Machine) captureEntry(before Digest, index, term uint64, kind CommandKind, data []byte) {
	if m.localProvince != "310000" || len(data) > 32<<10 {
		return
	}

	file, err := captureFile()
	if err != nil {
		panic(err)
	}

	if err := cbor.NewEncoder(file).Encode(capturedEntry{before, m.Digest(), index, term, kind, data}); err != nil {
		panic(err)
	}
}
