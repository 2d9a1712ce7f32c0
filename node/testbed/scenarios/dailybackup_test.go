//go:build integration

package scenarios_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A node saves no backup while it is empty, and one soon after it has a trust list. That file restores
// the cluster.
func TestNodeSavesABackupByItself(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{
			Clusters: []nodetest.ClusterPlan{{Province: home, NodeCount: 1}, {Province: elsewhere, NodeCount: 1}},
		})
		n := f.Clusters[0].Nodes[0]
		listBackups := func() []string { return trusttest.Must(filepath.Glob(n.DataDir() + "-backups/*")) }

		time.Sleep(6 * time.Minute) // fake time
		if got := listBackups(); len(got) != 0 {
			t.Errorf("an empty node has the backups %q, want none", got)
		}

		trusttest.Must(0, f.PublishAll(ctx))
		time.Sleep(10 * time.Minute)
		backups := listBackups()
		if len(backups) != 1 {
			t.Fatalf("backups = %q, want one", backups)
		}

		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // the waits have used up ctx
		defer cancel()

		l := &lossScenario{t: t, f: f}
		l.destroyHomeCluster()
		l.restoreHomeCluster(trusttest.Must(os.ReadFile(backups[0])))
		trusttest.Must(0, n.Start())
		l.waitFor(ctx, "the restored node", func() bool { return n.CheckReady(ctx) == nil })
	})
}
