//go:build integration

package main

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// With slow disks, a restored cluster replicates the new settings before it clears its restore, and a
// node may not respond for seconds. Neither may end the wait of publish.
func TestPublishAfterARestoreWaitsForSlowDisks(t *testing.T) {
	f := newCluster(t, 1)
	f.run(0, publish)
	f.change(func() {
		f.restored = cli.Now()
		f.hasSlowDisk = true
	})

	f.run(0, publish+" --wait 5m", "The cluster was restored", "In force")
}
