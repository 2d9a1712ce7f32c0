package operate

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/server/route"
)

// BackupMediaType is the media type of a backup of the cluster's state.
const BackupMediaType = "application/vnd.hutong.backup"

// BackupProvider writes backups of the node's applied state.
type BackupProvider interface {
	WriteBackup(w io.Writer) (backup.Label, error)
}

// handleSnapshot sends a backup of the whole state. The digest at its end lets the client detect
// truncation.
func (h *Handler) handleSnapshot(c *route.Call) error {
	if err := refuseHeadMethod(c); err != nil {
		return err
	}

	if !h.backupMu.TryLock() {
		return fmt.Errorf("%w: another snapshot is being written", consensus.ErrBusy)
	}

	defer h.backupMu.Unlock()

	// A follower may be missing acknowledged writes. A cluster that has lost its majority needs a
	// backup most, so a leader is not required.
	if err := h.Registry.AwaitConsistency(c.R.Context(), route.Linearizable, 0); err != nil {
		if !h.Registry.HasCaughtUp() {
			return err
		}

		c.Log.Warn("the snapshot may be missing the newest writes", "error", err)
	}

	c.W.Header().Set("Content-Type", BackupMediaType)
	out := c.NewDownloadWriter()
	label, err := h.cfg.Backups.WriteBackup(out)
	switch {
	case err == nil:
		c.Log.Info("wrote a snapshot", "applied", label.Index, "bytes", out.BytesWritten)
	case out.BytesWritten == 0:
		return err
	default:
		c.Log.Warn("a snapshot was interrupted", "bytes", out.BytesWritten, "error", err)

		// Break the connection. A browser does not check the digest, and would report a complete
		// download.
		_ = http.NewResponseController(c.W).SetWriteDeadline(time.Unix(1, 0))
	}

	return nil
}

// refuseHeadMethod rejects HEAD, which matches every GET route. The server would discard the backup
// and still count it as sent.
func refuseHeadMethod(c *route.Call) error {
	if c.R.Method != http.MethodHead {
		return nil
	}

	c.W.Header().Set("Allow", http.MethodGet)
	return route.ErrMethodNotAllowed
}
