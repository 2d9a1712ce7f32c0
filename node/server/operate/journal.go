package operate

import (
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
)

// backupInterval is the time from one backup until the next is due.
const backupInterval = 48 * time.Hour

// A BackupState is what one node knows of the backups of its cluster.
type BackupState struct {
	Last    trust.Time `json:"last,omitzero"`         // when a member last sent a whole backup
	Bytes   int64      `json:"bytes,omitzero"`        // size of that backup
	Sending int64      `json:"sendingBytes,omitzero"` // progress of a backup that this node is sending
}

// A backupWriter writes backups and remembers the last complete one in a file.
type backupWriter struct {
	path  string
	write func(io.Writer) (backup.Label, error)
	now   func() trust.Time
	log   *slog.Logger

	mu    sync.Mutex
	state BackupState
}

// openJournal reads the journal at path. A missing or damaged file counts as no backup.
func openJournal(
	path string,
	write func(io.Writer) (backup.Label, error),
	now func() trust.Time,
	log *slog.Logger,
) *backupWriter {
	j := &backupWriter{path: path, write: write, now: now, log: log}
	if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &j.state) != nil {
		j.state = BackupState{}
	}

	return j
}

// State returns the current state.
func (j *backupWriter) State() BackupState {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state
}

// WriteBackup writes a backup to w and records it if it is complete. Calls must not overlap.
func (j *backupWriter) WriteBackup(w io.Writer) (backup.Label, error) {
	label, err := j.write(progress{w, j})

	j.mu.Lock()
	size := j.state.Sending
	j.state.Sending = 0
	j.mu.Unlock()

	if err == nil {
		j.record(size)
	}

	return label, err
}

// record notes that a member has just sent a whole backup of size bytes.
func (j *backupWriter) record(size int64) {
	last := BackupState{Last: j.now(), Bytes: size}

	j.mu.Lock()
	j.state.Last = last.Last
	j.state.Bytes = last.Bytes
	j.mu.Unlock()

	data, _ := json.Marshal(last) // cannot fail
	if err := atomicfile.Replace(j.path, data, func(string) error { return nil }); err != nil {
		j.log.Warn("recording a backup", "error", err) // the backup itself is good
	}
}

type progress struct {
	w io.Writer
	j *backupWriter
}

func (p progress) Write(b []byte) (int, error) {
	n, err := p.w.Write(b)
	p.j.mu.Lock()
	defer p.j.mu.Unlock()

	p.j.state.Sending += int64(n)
	return n, err
}
