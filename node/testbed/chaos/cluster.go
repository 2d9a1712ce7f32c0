package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	localProvince = trust.Province("310000")
	clusterSize   = 3
	raftHeartbeat = 300 * time.Millisecond // short, so that a run of seconds has many elections
)

// A cluster is the province under test.
type cluster struct {
	*nodetest.Federation
	options           Options
	nodes             []*node
	signingAuthority  *trusttest.Authority // signs its own batches
	operatedAuthority *trusttest.Authority // the cluster signs its batches
	operatorToken     string
	lab               *netlab.Lab  // nil if the nodes run on loopback
	liar              *liar        // may be nil
	unmount           func() error // removes the small disk
	backup            savedBackup
}

// A node is a member of the cluster, across restarts.
type node struct {
	*localnet.Node
	index        int
	host         *netlab.Host
	startCount   atomic.Int64
	maxShownSize atomicMax  // largest log size that the node has shown or acknowledged
	faultMu      sync.Mutex // held while a fault controls the process
}

// start creates the province, starts its nodes and publishes the lists. The caller must call close,
// even if start fails.
func (c *cluster) start(ctx context.Context) (err error) {
	// Both authorities issue resident identity cards (居民身份证).
	opts := c.options
	types := []string{"11100000000013127D001"}
	plan := nodetest.ClusterPlan{
		Province:  localProvince,
		NodeCount: clusterSize,
		TLS:       true,
		Authorities: []trusttest.AuthorityConfig{
			{ID: "issuer-1", Types: types},
			{ID: "issuer-2", Types: types, Operated: true},
		},
		Configure: func(cfg *config.Config) {
			cfg.Cluster.RaftHeartbeat = config.Duration(raftHeartbeat)
			cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
			cfg.Disk = config.Disk{ReserveMiB: new(reserveMiB)}
		},
	}

	if opts.NetworkFaults {
		if c.lab, err = netlab.New(2 * clusterSize); err != nil { // the second half is for a restore
			return err
		}

		plan.IPs = []string{netlab.IP(1), netlab.IP(2), netlab.IP(3)}
	}

	c.Federation, err = nodetest.New(nodetest.Plan{
		Dir:      opts.Dir,
		Binary:   cmp.Or(opts.ClockJumpBinary, opts.Binary),
		Policy:   national.DefaultPolicy(),
		Clusters: []nodetest.ClusterPlan{plan},
	})
	if err != nil {
		return err
	}

	c.signingAuthority = c.Provinces[localProvince].Authorities[0]
	c.operatedAuthority = c.Provinces[localProvince].Authorities[1]
	for i, n := range c.Nodes() {
		c.nodes = append(c.nodes, &node{Node: n, index: i})
		if opts.NetworkFaults {
			c.nodes[i].host = c.lab.Host(i + 1)
		}
	}

	if c.operatorToken, err = c.nodes[0].AddOperator("operator"); err != nil {
		return err
	}

	if opts.Liar {
		if c.liar, err = newLiar(c, c.nodes[(opts.Seed+1)%clusterSize]); err != nil {
			return err
		}
	}

	if opts.FullDisk {
		c.smallDiskNode().Config.DataDir = filepath.Join("disk", "data") // a node refuses a mount point
		c.unmount, err = netlab.MountSmallDisk(filepath.Dir(c.smallDiskNode().DataDir()), smallDiskBytes)
		if err != nil {
			return err
		}
	}

	for _, n := range c.nodes {
		if err := n.configure(); err != nil {
			return err
		}

		if err := n.start(); err != nil {
			return err
		}
	}

	for _, step := range []func(context.Context) error{c.PublishNational, c.PublishAll, c.waitReady} {
		if err := step(ctx); err != nil {
			return err
		}
	}

	return nil
}

// close stops the nodes and releases all resources.
func (c *cluster) close() (err error) {
	if c.Federation != nil {
		err = c.Close()
	}

	if c.unmount != nil {
		err = errors.Join(err, c.unmount())
	}

	if c.liar != nil {
		err = errors.Join(err, c.liar.close())
	}

	if c.lab != nil {
		err = errors.Join(err, c.lab.Close())
	}

	return err
}

// smallDiskNode returns the node whose disk can be filled.
func (c *cluster) smallDiskNode() *node { return c.nodes[c.options.Seed%clusterSize] }

func (c *cluster) waitReady(ctx context.Context) error {
	return c.WaitForAllNodes(ctx, "to be ready", localnet.Timeout, (*localnet.Node).CheckReady)
}

// runCommand runs hutong with the configuration of n.
func (c *cluster) runCommand(n *node, args ...string) error {
	out, err := exec.Command(c.options.Binary, append(args, "--config", n.ConfigFile)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("running hutong %s for node %s: %w: %s", strings.Join(args, " "), n.Name, err, out)
	}

	return nil
}

// findLeader returns the leader, or nil if no node claims to be the leader within 200 ms.
func (c *cluster) findLeader(ctx context.Context) *node {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()

	if n, err := c.Clusters[0].Leader(ctx); err == nil {
		return c.nodes[slices.Index(c.Nodes(), n)]
	}

	return nil
}

// An agreedState is the state that all nodes share.
type agreedState struct {
	appliedIndex    uint64
	headSequence    uint64
	log             api.LogState
	trustListDigest trust.Digest
}

// waitForAgreement waits until all nodes are ready and have the same state.
func (c *cluster) waitForAgreement(ctx context.Context) (agreed agreedState, err error) {
	err = localnet.Retry(ctx, "all nodes to have the same state", recoveryTimeout, func(ctx context.Context) error {
		for i, n := range c.nodes {
			p, appliedIndex, err := n.ProvinceState(ctx, localProvince)
			if err := errors.Join(err, n.CheckReady(ctx)); err != nil {
				return err
			}

			nodeState := agreedState{appliedIndex, p.Sequence, p.Log, p.TrustListDigest}
			if i > 0 && nodeState != agreed {
				return fmt.Errorf("the nodes' states differ: %+v and %+v", agreed, nodeState)
			}

			agreed = nodeState
		}

		return nil
	}, c.Nodes()...)

	return agreed, err
}

// configure writes the configuration. Clients connect over the host's loopback device, so network
// faults do not affect them.
func (n *node) configure() error {
	err := n.WriteConfig()
	if err != nil {
		return err
	}

	n.Client, err = connect.NewClient(n.Client.BaseURL(), connect.Config{Dial: n.host.Dial})
	return err
}

func (n *node) start() error {
	n.startCount.Add(1)
	return n.host.Do(n.Start)
}

func (n *node) bootID() bootID { return bootID(n.startCount.Load()) }

// member returns the node's ID and the address that the other nodes dial. All configurations share
// this value.
func (n *node) member() *config.Member { return &n.Config.Cluster.Members[n.index] }

// waitServing waits until the node responds over HTTP or ctx is done.
func (n *node) waitServing(ctx context.Context) error {
	err := localnet.Retry(ctx, "the node to serve requests", localnet.Timeout, func(ctx context.Context) error {
		_, err := n.Client.Node(ctx)
		return err
	}, n.Node)

	if ctx.Err() != nil {
		return nil
	}

	return err
}

// An atomicMax holds the largest value passed to raise. It is safe for concurrent use.
type atomicMax struct{ atomic.Uint64 }

func (m *atomicMax) raise(v uint64) {
	for old := m.Load(); v > old && !m.CompareAndSwap(old, v); {
		old = m.Load()
	}
}
