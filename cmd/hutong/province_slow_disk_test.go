//go:build integration

package main

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// With slow disks, a restored cluster replicates the new settings before it clears its restore, and a
// node may not respond for seconds. Neither may end the wait of publish.
func TestPublishAfterARestoreWaitsForSlowDisks(t *testing.T) {
	f := newFakeCluster(t, oneOfficer)
	f.mustRun(publishDraft)
	f.withLock(func() {
		f.restoredAt = cli.Now()
		f.hasSlowDisk = true
	})

	f.assertCommand(cli.ExitOK, publishDraft+" --wait 5m", "The cluster was restored", "In force")
}
