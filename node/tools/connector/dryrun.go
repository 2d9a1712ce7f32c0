package connector

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A dry run makes an ordinary pass on a copy of the state, and lists the events instead of sending
// them.

// switchToStateCopy makes c work on a checkpoint of its state. The original stays open, so that its
// lock also covers the copy.
func (c *Connector) switchToStateCopy() error {
	dir := filepath.Join(c.cfg.StateDir, TempPrefix+"dry-run")
	if err := c.db.Checkpoint(filepath.Join(dir, "db")); err != nil {
		return err
	}

	dbCopy, err := openDatabase(dir, c.db.failure)
	if err != nil {
		return err
	}

	c.originalDB = c.db
	c.db = dbCopy
	c.tempDir = dir
	return nil
}

// reportDryRunEvents counts the queued events by status, and adds them to the report. A valid row whose expiry date
// has passed is shown as expired, so that the totals match the authority's own.
func (o *outbox) reportDryRunEvents() {
	now := trust.TimeOf(time.Now())
	for i := range o.items {
		row := o.items[i].row
		for _, e := range o.items[i].decision.Events {
			status := e.Status
			expiresAt := cmp.Or(e.Expires, row.ExpiresAt)
			if status == statuslog.StatusValid && !expiresAt.IsZero() && expiresAt < now {
				status = statuslog.StatusExpired
			}

			o.reportRow(&rules.Row{Name: row.Name, Status: status}, 0)
			o.sentByStatus[status.String()]++
		}
	}
}
