//go:build release

package nodetest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestRollingUpgrade upgrades from this build to a made-up next release, and from the last release to this build. See
// docs/operate/nodes.md.
func TestRollingUpgrade(t *testing.T) {
	this := tier.Program(t)
	t.Run("to the next release", func(t *testing.T) { rollUpgrade(t, this, buildNextRelease(t), true) })
	t.Run("from the last release", func(t *testing.T) { rollUpgrade(t, buildLastRelease(t), this, false) })
}

// rollUpgrade upgrades three nodes under load, goes back, upgrades again and finalizes. A second province keeps the old release.
// newRule says that the new cluster version rejects long-lived join tokens.
func rollUpgrade(t *testing.T, oldBinary, newBinary string, newRule bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	grants := []trusttest.Grant{{ID: "police", Types: []string{nodetest.LicenceType}}}
	f, err := nodetest.Start(ctx, nodetest.Plan{Dir: t.TempDir(), Binary: oldBinary, Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Nodes: 3, TLS: true, Authorities: grants, Configure: func(c *config.Config) {
			c.Cluster.RaftHeartbeat, c.API.Drain = config.Duration(time.Second), config.Duration(2*probeEvery*probeFailures)
		}},
		{Province: "330000", Authorities: grants},
	}})
	ok(err)
	defer f.Close()
	ok(f.PublishAll(ctx))
	ok(localnet.Parallel(f.Nodes(), func(n *nodetest.Node) error { return f.WaitLists(ctx, n) }))
	nodes := f.Clusters[0].Nodes
	first := nodes[0]
	token := trusttest.Must(first.AddOperator("operator"))
	eventually := func(what string, try func(context.Context) error) {
		t.Helper()
		ok(localnet.Retry(ctx, what, time.Minute, try, f.Nodes()...))
	}
	finalize := func(ctx context.Context) error {
		cmd := exec.CommandContext(ctx, newBinary, "cluster", "upgrade", "--finalize", "--node", first.Client.Base())
		cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+token)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	longToken := func(ctx context.Context) error {
		_, err := first.Client.NewJoinToken(ctx, token, 2*time.Hour)
		return err
	}
	refused := func(code string, try func(context.Context) error) {
		t.Helper()
		eventually("the refusal "+code, func(ctx context.Context) error {
			if err := try(ctx); err == nil {
				return localnet.Permanent(errors.New("success, want " + code))
			} else if !strings.Contains(err.Error(), code) {
				return err
			}
			return nil
		})
	}
	inForce := func() uint64 { return trusttest.Must(first.Client.Upgrade(ctx, token, false)).InForce }
	eventually("the old release's version", finalize)
	before := inForce()

	load := startUpgradeLoad(ctx, t, f)
	defer load.stop()
	for _, binary := range []string{newBinary, oldBinary, newBinary} {
		for i, n := range nodes {
			ok(n.Stop())
			n.Binary = binary
			ok(n.Start())
			eventually("readiness", n.Ready)
			eventually("a command under the old rule", longToken)
			if newRule && i < len(nodes)-1 {
				refused("behind", finalize)
			}
			if got := inForce(); got != before {
				t.Fatalf("a restart changed the cluster version from %d to %d", before, got)
			}
		}
	}
	eventually("the new release's version", finalize)
	if newRule {
		refused("bad-token", longToken)
	}
	load.stop()
	load.report(t)

	if inForce() > before {
		ok(first.Stop())
		files := fingerprints(t, first.DataDir())
		old := exec.CommandContext(ctx, oldBinary, "node", "run", "--config", first.ConfigFile)
		if out, err := old.CombinedOutput(); old.ProcessState.ExitCode() != consensus.ExitNewer {
			t.Errorf("the old release on newer data: %v, want exit code %d\n%s", err, consensus.ExitNewer, out)
		}
		if !maps.Equal(files, fingerprints(t, first.DataDir())) {
			t.Error("the old release changed the data directory")
		}
		ok(first.Start())
	}
	ok(f.Await(ctx, "readiness", time.Minute, (*nodetest.Node).Ready))
	ok(f.Await(ctx, "all revocations", time.Minute, load.hasRevocations))
}

// fingerprints returns the mode, time and digest of everything below dir.
func fingerprints(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			content, _ := os.ReadFile(path) // a directory has none
			all[path] = fmt.Sprint(info.Mode(), info.ModTime(), sha256.Sum256(content))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
