package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	clusterSize       = 3
	propertyTitleType = "11100000MB03271699001" // 不动产权证, the credential type of all authorities
)

func now() trust.Time { return trust.TimeOf(time.Now()) }

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// validateRange checks that the values of a command-line flag are between minValue and maxValue.
func validateRange(flag string, minValue, maxValue int, values ...int) error {
	for _, n := range values {
		if n < minValue || n > maxValue {
			return fmt.Errorf("--%s is %d, must be between %d and %d", flag, n, minValue, maxValue)
		}
	}

	return nil
}

// withTempDir calls use with a new directory and removes the directory afterwards.
func withTempDir(use func(dir string) error) error {
	dir, err := os.MkdirTemp("", "hutong-bench-")
	if err != nil {
		return err
	}

	return errors.Join(use(must(filepath.Abs(dir))), os.RemoveAll(dir))
}

// withFederation starts a federation, publishes its lists, calls use and stops the federation.
// Another program can take a port between its selection and its use, so the start is attempted up
// to five times.
func withFederation(ctx context.Context, plan nodetest.Plan, use func(*nodetest.Federation) error) error {
	plan.Policy = national.DefaultPolicy()
	plan.UseSockets = true
	return withTempDir(func(dir string) error {
		for attempt := 1; ; attempt++ {
			plan.Dir = filepath.Join(dir, strconv.Itoa(attempt))
			f, err := nodetest.Start(ctx, plan)
			if errors.Is(err, syscall.EADDRINUSE) && attempt < 5 {
				continue
			}

			if err != nil {
				return err
			}

			if err = f.PublishAll(ctx); err == nil {
				err = use(f)
			}

			return errors.Join(err, f.Close())
		}
	})
}

// newGrants describes n authorities that sign their own batches.
func newGrants(prefix string, n int) (grants []trusttest.AuthorityConfig) {
	for i := range n {
		grants = append(
			grants,
			trusttest.AuthorityConfig{ID: fmt.Sprint(prefix, i+1), Types: []string{propertyTitleType}},
		)
	}

	return grants
}

// A cluster is one province of three nodes with production settings.
type cluster struct {
	*nodetest.Federation
	localCluster      *localnet.Cluster
	signers           []*trusttest.Authority // sign their own batches
	operatedAuthority *trusttest.Authority   // the operator key signs its batches
	writer            writer
}

// withCluster calls use with a ready cluster whose nodes are processes of binary.
func withCluster(
	ctx context.Context,
	binary string,
	signerCount int,
	use func(*cluster) error,
	configure ...func(*config.Config),
) error {
	plan := nodetest.ClusterPlan{
		Province:    sample.Code,
		NodeCount:   clusterSize,
		TLS:         true,
		Authorities: newGrants("issuer-", signerCount+1),
	}
	plan.Authorities[signerCount].Operated = true
	plan.Configure = func(cfg *config.Config) {
		cfg.Cluster.RaftHeartbeat = config.Duration(time.Second)
		cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
		cfg.Disk = config.Disk{}
		cfg.Log.Level = "warn"
		for _, change := range configure {
			change(cfg)
		}
	}

	return withFederation(
		ctx,
		nodetest.Plan{Binary: binary, Clusters: []nodetest.ClusterPlan{plan}},
		func(f *nodetest.Federation) error {
			authorities := f.Provinces[sample.Code].Authorities
			c := &cluster{
				Federation:        f,
				localCluster:      f.Clusters[0],
				signers:           authorities[:signerCount],
				operatedAuthority: authorities[signerCount],
			}
			if err := c.waitReplicated(ctx); err != nil {
				return err
			}

			return use(c)
		},
	)
}

// waitReplicated waits until every node is ready and has accepted the trust list and exactly the
// acknowledged leaves.
func (c *cluster) waitReplicated(ctx context.Context) error {
	leafCount := c.writer.leafCount()
	return c.WaitForAllNodes(
		ctx,
		fmt.Sprintf("to be ready with %d leaves", leafCount),
		localnet.Timeout,
		func(n *localnet.Node, ctx context.Context) error {
			p, _, err := n.ProvinceState(ctx, sample.Code)
			isReady := err == nil && p.Log.Size == leafCount && p.Log.IgnoredLeaves == 0 && p.TrustList != 0 &&
				len(p.RefusedAnchors) == 0
			if err == nil && !isReady {
				err = fmt.Errorf("the province's state is %+v", p)
			}

			return errors.Join(err, n.CheckReady(ctx))
		},
	)
}

// readMetrics returns the values of the named metrics at all nodes, node by node.
func readMetrics(ctx context.Context, nodes []*localnet.Node, names ...string) (values []float64, err error) {
	for _, n := range nodes {
		text, err := n.Client.FetchRaw(ctx, "/metrics")
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			value, err := parseMetric(string(text), name)
			if err != nil {
				return nil, err
			}

			values = append(values, value)
		}
	}

	return values, nil
}

// parseMetric finds one value in the Prometheus text format.
func parseMetric(text, name string) (float64, error) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(rest), 64)
		}
	}

	return 0, fmt.Errorf("the node has no metric %s", name)
}
