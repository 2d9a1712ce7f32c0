package connector

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// A dry run makes an ordinary pass on a copy of the state, and lists the events in place of sending
// them.

// useCopy makes c work on a checkpoint of its state. The original stays open, so that its lock also
// covers the copy.
func (c *Connector) useCopy() error {
	dir := filepath.Join(c.cfg.Dir, Temporary+"dry-run")
	if err := c.store.db.Checkpoint(filepath.Join(dir, "db")); err != nil {
		return err
	}

	code, err := os.ReadFile(filepath.Join(c.dir, confirmedFile))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, confirmedFile), code, 0o600)
	}

	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	copied, err := openStore(dir)
	if err != nil {
		return err
	}

	c.original = c.store
	c.store = copied
	c.dir = dir
	c.statuses = map[string]int{}
	return nil
}

// list counts events as if they were sent, and adds them to the report.
func (o *outbox) list(items []item) {
	for i := range items {
		status := items[i].event.Status
		o.report(&row{name: items[i].row.name, status: status}, 0)
		o.statuses[status.String()]++
	}

	o.total += len(items)
}
