package connector

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// A dry run makes an ordinary pass on a copy of the state, and lists the events instead of sending
// them.

// switchToStateCopy makes c work on a checkpoint of its state. The original stays open, so that its
// lock also covers the copy.
func (c *Connector) switchToStateCopy() error {
	dir := filepath.Join(c.cfg.StateDir, TempPrefix+"dry-run")
	if err := c.store.db.Checkpoint(filepath.Join(dir, "db")); err != nil {
		return err
	}

	// The file does not exist until somebody confirms a hold.
	err := copyConfirmedCode(c.storeDir, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	storeCopy, err := openStore(dir)
	if err != nil {
		return err
	}

	c.originalStore = c.store
	c.store = storeCopy
	c.storeDir = dir
	c.sentByStatus = map[string]int{}
	return nil
}

func copyConfirmedCode(srcDir, dstDir string) error {
	confirmedCode, err := os.ReadFile(filepath.Join(srcDir, confirmedCodeFile))
	if err != nil {
		return err
	}

	return os.WriteFile(filepath.Join(dstDir, confirmedCodeFile), confirmedCode, 0o600)
}

// reportDryRunEvents counts the queued events by status, and adds them to the report.
func (o *outbox) reportDryRunEvents() {
	for i := range o.items {
		for _, e := range o.items[i].decision.Events {
			o.reportRow(&rules.Row{Name: o.items[i].row.Name, Status: e.Status}, 0)
			o.sentByStatus[e.Status.String()]++
		}
	}
}
