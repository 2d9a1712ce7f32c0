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
	Last         trust.Time `json:"last,omitzero"`         // when this node saved, or a member sent, a whole backup
	Bytes        int64      `json:"bytes,omitzero"`        // size of that backup
	SendingBytes int64      `json:"sendingBytes,omitzero"` // progress of a backup that this node is sending
}

// A backupWriter writes backups and remembers the last complete one in a file.
type backupWriter struct {
	statePath   string
	writeBackup func(io.Writer) (backup.Label, error)
	now         func() trust.Time
	log         *slog.Logger

	mu    sync.Mutex
	state BackupState
}

// newBackupWriter returns a backupWriter whose state is read from statePath. A missing or corrupt
// file counts as no backup.
func newBackupWriter(
	statePath string,
	writeBackup func(io.Writer) (backup.Label, error),
	now func() trust.Time,
	log *slog.Logger,
) *backupWriter {
	writer := &backupWriter{statePath: statePath, writeBackup: writeBackup, now: now, log: log}
	if data, err := os.ReadFile(statePath); err != nil || json.Unmarshal(data, &writer.state) != nil {
		writer.state = BackupState{}
	}

	return writer
}

// State returns the current state.
func (b *backupWriter) State() BackupState {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state
}

// WriteBackup writes a backup to w and records it if it is complete. Calls must not overlap.
func (b *backupWriter) WriteBackup(w io.Writer) (backup.Label, error) {
	label, err := b.writeBackup(progressWriter{w, b})

	b.mu.Lock()
	size := b.state.SendingBytes
	b.state.SendingBytes = 0
	b.mu.Unlock()

	if err == nil {
		b.recordBackup(size)
	}

	return label, err
}

// recordBackup notes that a whole backup of size bytes has just been saved or sent.
func (b *backupWriter) recordBackup(size int64) {
	newState := BackupState{Last: b.now(), Bytes: size}

	b.mu.Lock()
	b.state.Last = newState.Last
	b.state.Bytes = newState.Bytes
	b.mu.Unlock()

	data, _ := json.Marshal(newState) // cannot fail
	if err := atomicfile.Replace(b.statePath, data, func(string) error { return nil }); err != nil {
		b.log.Warn("recording a backup", "error", err) // the backup itself is good
	}
}

type progressWriter struct {
	w            io.Writer
	backupWriter *backupWriter
}

func (p progressWriter) Write(b []byte) (int, error) {
	n, err := p.w.Write(b)
	p.backupWriter.mu.Lock()
	defer p.backupWriter.mu.Unlock()

	p.backupWriter.state.SendingBytes += int64(n)
	return n, err
}
