package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/store"
)

// SnapshotFigures say what Raft's snapshots of the state cost, on the folder of a node that was stopped.
type SnapshotFigures struct {
	Take      float64 `json:"snapshot_s"`             // what a node does every 8,192 entries: make the state durable
	Send      float64 `json:"snapshot_send_s"`        // reading all of the state as the archive that a node far behind gets
	SentBytes uint64  `json:"snapshot_bytes"`         // of that archive
	RSS       float64 `json:"snapshot_extra_rss_mib"` // by which memory grew meanwhile; 0: the system does not say
}

// takeSnapshot measures on the state in dataDir, which nobody has open.
func takeSnapshot(dataDir string) (f SnapshotFigures, err error) {
	s, err := store.Open(store.Config{Dir: filepath.Join(dataDir, "state"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	before, _ := memory(os.Getpid())
	begin := time.Now()
	if err := s.Sync(); err != nil {
		return f, err
	}
	f.Take = time.Since(begin).Seconds()
	begin = time.Now()
	c, err := s.Checkpoint()
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, c.Remove()) }()
	if _, err := c.WriteTo(io.Discard); err != nil {
		return f, err
	}
	f.Send, f.SentBytes = time.Since(begin).Seconds(), c.Header().Size
	now, _ := memory(os.Getpid())
	f.RSS = tenths(max(0, float64(now-before)) / (1 << 20))
	return f, nil
}

// weighSnapshot comes after the look-ups, which leave all nodes stopped.
func (m *registryRun) weighSnapshot(context.Context) (err error) {
	if m.report.Figures.SnapshotFigures, err = takeSnapshot(m.dataDir(0)); err != nil {
		return fmt.Errorf("measuring a snapshot of the state: %w", err)
	}
	return nil
}
