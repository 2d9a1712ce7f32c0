package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
)

// SnapshotType is the media type of a backup of the cluster's state.
const SnapshotType = "application/vnd.hutong.backup"

// Backups writes backups of the node's applied state.
type Backups interface {
	WriteBackup(w io.Writer) (backup.Label, error)
}

// snapshotHandler serves backups, one at a time.
type snapshotHandler struct {
	backups    Backups
	operations Operations
	saving     sync.Mutex
}

// stream sends a backup of the whole state. The digest at its end lets the client detect truncation.
func (h *snapshotHandler) stream(c *call) error {
	if err := refuseHead(c); err != nil {
		return err
	}
	if !h.saving.TryLock() {
		return fmt.Errorf("%w: another snapshot is being written", consensus.ErrBusy)
	}
	defer h.saving.Unlock()
	c.w.Header().Set("Content-Type", SnapshotType)
	out := &downloadWriter{w: c.w}
	label, err := h.backups.WriteBackup(out)
	switch {
	case err == nil:
		c.log.Info("wrote a snapshot", "applied", label.Index, "bytes", out.n)
	case out.n == 0:
		return err
	default:
		c.log.Warn("a snapshot was interrupted", "bytes", out.n, "error", err)
		// Break the connection. A browser does not check the digest, and would report a complete download.
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Unix(1, 0))
	}
	return nil
}

// refuseHead rejects HEAD, which matches every GET route. The server would discard the backup and still count it as sent.
func refuseHead(c *call) error {
	if c.r.Method != http.MethodHead {
		return nil
	}
	c.w.Header().Set("Allow", http.MethodGet)
	return errMethod
}
