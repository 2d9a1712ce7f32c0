package scenarios_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A node and a mirror accept the pinned list from their directories, without any other source. A
// check refuses another list.
func TestPinnedListIsAccepted(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := trusttest.Must(nodetest.New(nodetest.Plan{
			Dir:      t.TempDir(),
			Clusters: []nodetest.ClusterPlan{{Province: home}},
		}))
		defer f.Close()

		writeNationalFile := func(n *nodetest.Node, list []byte) {
			dir := filepath.Dir(n.ConfigFile)
			trusttest.Must(0, os.MkdirAll(dir, 0o700))
			trusttest.Must(0, os.WriteFile(filepath.Join(dir, config.NationalFile), list, 0o600))
		}

		n := f.Nodes()[0]
		pinned := f.National().Raw
		writeNationalFile(n, f.NextNational(nil).Raw)
		_, err := node.Check(trusttest.Must(config.Load(n.ConfigFile)))
		if err == nil || !strings.Contains(err.Error(), "nationalPin") {
			t.Errorf("Check() with another list = %v, want an error about nationalPin", err)
		}

		writeNationalFile(n, pinned)
		trusttest.Must(0, n.Start())
		m := trusttest.Must(f.StartMirror("mirror", func(m *nodetest.Node) {
			writeNationalFile(m, pinned)
		}, t.TempDir()))
		defer m.Stop()

		for _, server := range []*nodetest.Node{n, m} {
			readState := func(ctx context.Context) error {
				_, _, err := server.ProvinceState(ctx, home)
				return err
			}
			what := "the national list at " + server.Name
			trusttest.Must(0, localnet.Retry(ctx, what, localnet.Timeout, readState, server))
		}
	})
}
