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

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/netlab"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	code          = trust.Province("310000")
	nodes         = 3
	raftHeartbeat = 300 * time.Millisecond // short, so that a run of seconds has many elections
)

// A cluster is the province under test.
type cluster struct {
	*nodetest.Federation
	options  Options
	nodes    []*node
	signer   *trusttest.Authority // signs its own batches
	operated *trusttest.Authority // the cluster signs its batches
	operator string               // access token
	lab      *netlab.Lab          // nil if the nodes run on loopback
	liar     *liar                // may be nil
	unmount  func() error         // removes the small disk
	saved    savedBackup
}

// A node is a member of the cluster, across restarts.
type node struct {
	*localnet.Node
	number int
	host   *netlab.Host
	starts atomic.Int64
	shown  maximum    // largest log size that it has shown or acknowledged
	busy   sync.Mutex // held while a fault controls the process
}

// start creates the province, starts its nodes and publishes the lists. The caller must call close,
// even if start fails.
func (c *cluster) start(ctx context.Context) (err error) {
	// 居民身份证
	o := c.options
	types := []string{"11100000000013127D001"}
	plan := nodetest.ClusterPlan{
		Province:    code,
		NodeCount:   nodes,
		TLS:         true,
		Authorities: []trusttest.AuthorityConfig{{ID: "issuer-1", Types: types}, {ID: "issuer-2", Types: types, Operated: true}},
		Configure: func(cfg *config.Config) {
			cfg.Cluster.RaftHeartbeat = config.Duration(raftHeartbeat)
			cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
			cfg.Disk = config.Disk{ReserveMiB: new(reserveMiB)}
		},
	}

	if o.Cuts {
		if c.lab, err = netlab.New(2 * nodes); err != nil { // the second half is for a restore
			return err
		}

		plan.IPs = []string{netlab.IP(1), netlab.IP(2), netlab.IP(3)}
	}

	c.Federation, err = nodetest.New(nodetest.Plan{
		Dir:      o.Dir,
		Binary:   cmp.Or(o.Clocks, o.Binary),
		Policy:   national.DefaultPolicy(),
		Clusters: []nodetest.ClusterPlan{plan},
	})
	if err != nil {
		return err
	}

	c.signer = c.Provinces[code].Authorities[0]
	c.operated = c.Provinces[code].Authorities[1]
	for i, n := range c.Nodes() {
		c.nodes = append(c.nodes, &node{Node: n, number: i})
		if o.Cuts {
			c.nodes[i].host = c.lab.Host(i + 1)
		}
	}

	if c.operator, err = c.nodes[0].AddOperator("operator"); err != nil {
		return err
	}

	if o.Liar {
		if c.liar, err = newLiar(c, c.nodes[(o.Seed+1)%nodes]); err != nil {
			return err
		}
	}

	if o.FullDisk {
		c.smallDisk().Config.DataDir = filepath.Join("disk", "data") // a node refuses a mount point
		if c.unmount, err = netlab.MountSmall(filepath.Dir(c.smallDisk().DataDir()), smallDiskBytes); err != nil {
			return err
		}
	}

	for _, n := range c.nodes {
		if err := errors.Join(n.configure(), n.start()); err != nil {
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

// smallDisk returns the node whose disk can be filled.
func (c *cluster) smallDisk() *node { return c.nodes[c.options.Seed%nodes] }

func (c *cluster) waitReady(ctx context.Context) error {
	return c.Await(ctx, "to be ready", localnet.Timeout, (*localnet.Node).CheckReady)
}

// command runs hutong with the configuration of n.
func (c *cluster) command(n *node, args ...string) error {
	out, err := exec.Command(c.options.Binary, append(args, "--config", n.ConfigFile)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("running hutong %s for node %s: %w: %s", strings.Join(args, " "), n.Name, err, out)
	}

	return nil
}

// leader returns the leader, or nil if no node claims to be the leader within 200 ms.
func (c *cluster) leader(ctx context.Context) *node {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()

	if n, err := c.Clusters[0].Leader(ctx); err == nil {
		return c.nodes[slices.Index(c.Nodes(), n)]
	}

	return nil
}

// An agreement is the state that all nodes share.
type agreement struct {
	applied  uint64
	sequence uint64 // of the head
	log      api.LogState
	digest   trust.Digest // of the trust list
}

// agree waits until all nodes are ready and have the same state.
func (c *cluster) agree(ctx context.Context) (a agreement, err error) {
	err = localnet.Retry(ctx, "all nodes to have the same state", healWithin, func(ctx context.Context) error {
		for i, n := range c.nodes {
			p, applied, err := n.ProvinceState(ctx, code)
			if err := errors.Join(err, n.CheckReady(ctx)); err != nil {
				return err
			}

			found := agreement{applied, p.Sequence, p.Log, p.TrustListDigest}
			if i > 0 && found != a {
				return fmt.Errorf("nodes differ: %+v and %+v", a, found)
			}

			a = found
		}

		return nil
	}, c.Nodes()...)

	return a, err
}

// configure writes the configuration. Clients connect over the host's loopback device, so network
// faults do not affect them.
func (n *node) configure() error {
	err := n.Configure()
	if err == nil {
		n.Client, err = connect.Open(n.Client.BaseURL(), connect.Config{Dial: n.host.Dial})
	}

	return err
}

func (n *node) start() error {
	n.starts.Add(1)
	return n.host.Do(n.Start)
}

func (n *node) boot() boot { return boot(n.starts.Load()) }

// member returns the node's ID and the address that the other nodes dial. All configurations share
// this value.
func (n *node) member() *config.Member { return &n.Config.Cluster.Members[n.number] }

// waitServing waits until the node responds over HTTP or ctx is done.
func (n *node) waitServing(ctx context.Context) error {
	err := localnet.Retry(ctx, "it to serve", localnet.Timeout, func(ctx context.Context) error {
		_, err := n.Client.Node(ctx)
		return err
	}, n.Node)

	if ctx.Err() != nil {
		return nil
	}

	return err
}

// A maximum is the largest value passed to raise. It is safe for concurrent use.
type maximum struct{ atomic.Uint64 }

func (m *maximum) raise(v uint64) {
	for old := m.Load(); v > old && !m.CompareAndSwap(old, v); {
		old = m.Load()
	}
}
