package connector

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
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

	confirmedCode, err := os.ReadFile(filepath.Join(c.storeDir, confirmedCodeFile))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, confirmedCodeFile), confirmedCode, 0o600)
	}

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

// reportDryRunEvents counts events as if they were sent, and adds them to the report.
func (o *outbox) reportDryRunEvents(items []outboxItem) {
	for i := range items {
		status := items[i].event.Status
		o.reportRow(&row{name: items[i].row.name, status: status}, 0)
		o.sentByStatus[status.String()]++
	}

	o.totalSent += len(items)
}
