//go:build release

package benchmarks

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A cluster is one province of three processes, with TLS and production settings.
type cluster struct {
	*nodetest.Federation
	signers           []*trusttest.Authority // sign their own batches
	operatedAuthority *trusttest.Authority   // the operator key signs its batches
	writer            writer
}

// useProductionSettings undoes the test bed's changes to a node's configuration.
func useProductionSettings(cfg *config.Config) {
	cfg.Cluster.RaftHeartbeat = config.Duration(time.Second)
	cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
	cfg.Disk = config.Disk{}
	cfg.Log.Level = "warn"
}

// startCluster starts a cluster and waits until it is ready. configure edits the configuration of
// each node, and should call useProductionSettings.
func startCluster(b *testing.B, signerCount int, configure func(*config.Config)) *cluster {
	useProductionKeyFiles(b)
	grants := newGrants("issuer-", signerCount+1)
	grants[signerCount].Operated = true
	f := startFederation(b, nodetest.Plan{
		Binary: hutongBinary(b),
		Clusters: []nodetest.ClusterPlan{{
			Province:    sample.Code,
			NodeCount:   3,
			TLS:         true,
			Authorities: grants,
			Configure:   configure,
		}},
	})
	publishLists(b, f)
	for _, n := range f.Nodes() {
		waitForReady(b, n)
	}

	authorities := f.Provinces[sample.Code].Authorities
	return &cluster{Federation: f, signers: authorities[:signerCount], operatedAuthority: authorities[signerCount]}
}

func (c *cluster) waitForLeader(b *testing.B) *localnet.Node {
	leader, err := c.Clusters[0].WaitForLeader(b.Context())
	if err != nil {
		b.Fatal(err)
	}

	return leader
}

// waitForReplication waits until the log of every node has exactly the acknowledged leaves.
func (c *cluster) waitForReplication(b *testing.B) {
	want := c.writer.leafCount()
	hasLeaves := func(n *localnet.Node, ctx context.Context) error {
		p, _, err := n.ProvinceState(ctx, sample.Code)
		if err != nil {
			return err
		}

		if p.Log.Size != want || p.Log.IgnoredLeaves > 0 {
			return fmt.Errorf("log = %+v, want %d leaves that all count", p.Log, want)
		}

		return nil
	}

	if err := c.WaitForAllNodes(b.Context(), "to have the log", localnet.Timeout, hasLeaves); err != nil {
		b.Fatal(err)
	}
}
