// Package nodetest runs a federation of real nodes, with Raft, libp2p and state on disk, for tests
// and benchmarks. A Plan describes the provinces. The package takes keys and lists from a
// trusttest.World, writes each node's files, and starts the nodes with package localnet.
//
// A test calls Run. Its nodes then run in fake time on a network in memory, so that neither the load of
// the machine nor the hour can change a result. Plan.Sockets is for what only real sockets can show.
package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A Plan describes a federation.
type Plan struct {
	// absolute path of an empty directory
	Dir string
	// at least one
	Clusters []ClusterPlan
	// program that runs the nodes; empty means that they run in this process
	Binary string
	// DER of the national roots; nil means the world's root, with a CA below it for each cluster
	Roots [][]byte
	// zero means the default policy with a head every 2 s
	Policy national.Policy
	// for in-process nodes; nil discards their logs
	Logger *slog.Logger
	// StandIns are further members, without clusters. The test signs their heads with SignHead, and
	// Publish signs one with each list.
	StandIns []trust.Province
	// Queries gives each cluster an encryption key, which Publish adds to its trust lists, a
	// requester and the sharing interface.
	Queries bool
	// Sockets puts the nodes on the loopback interface, where other programs can reach them. They
	// cannot run in a Bubble then. Binary implies it.
	Sockets bool
	// Network is for a test whose own servers must exist before the nodes. Nil means a new one,
	// unless Sockets is set.
	Network *memnet.Network
}

// A ClusterPlan describes a province that has nodes.
type ClusterPlan struct {
	Province trust.Province
	// 0 means 1
	Nodes int
	// of each node, for Raft and libp2p; nil means 127.0.0.1
	IPs []string
	// use mutual TLS between the nodes
	TLS bool
	// use TLCP instead, and also towards other provinces
	TLCP bool
	// credential type patterns that it may grant; nil means all
	Types []string
	// requires Plan.Roots to be nil
	Authorities []trusttest.AuthorityConfig
	// dialect of its licence store: gbt36906, certshare, or empty for none
	Store string
	// grant it the starts of Patterns, which Publish lists and its Store resolves
	Codes bool
	// give it a subject key, which Publish names in its trust lists; a Store has its own
	SubjectKey bool
	// edits each node's configuration; may be nil
	Configure func(*config.Config)
}

// Default intervals. They are short, but long enough to avoid spurious elections with many nodes on
// few cores.
const (
	DefaultRaftHeartbeat = 400 * time.Millisecond
	DefaultExchange      = 500 * time.Millisecond
)

// A Node is a node of a Federation.
type Node = localnet.Node

// A Federation is a world and its clusters. The clusters are in the order of the plan.
type Federation struct {
	*trusttest.World
	localnet.Federation
	Network    *memnet.Network // nil with Plan.Sockets
	HTTP       *http.Client    // reaches every address of the nodes' network
	Stores     map[trust.Province]*Store
	Requesters map[trust.Province]Requester // with Plan.Queries

	SubjectKeys map[trust.Province]*statuslog.SubjectKey // with ClusterPlan.SubjectKey

	standIns  *standIns
	queries   bool
	withCodes map[trust.Province]bool
}

// New writes all files and signs the first national list. It starts no node.
func New(plan Plan) (*Federation, error) {
	if plan.Policy == (national.Policy{}) {
		plan.Policy = national.DefaultPolicy()
		plan.Policy.Clocks.HeadInterval = 2
	}

	if plan.Network == nil && !plan.Sockets && plan.Binary == "" {
		plan.Network = memnet.New()
	}

	f := &Federation{
		queries: plan.Queries,
		World:   trusttest.NewWorld(trusttest.Config{Policy: plan.Policy, Roots: plan.Roots}),
	}
	f.useNetwork(plan.Network)
	f.Stores = map[trust.Province]*Store{}
	f.Requesters = map[trust.Province]Requester{}
	f.SubjectKeys = map[trust.Province]*statuslog.SubjectKey{}
	f.withCodes = map[trust.Province]bool{}
	if err := f.addStandIns(plan); err != nil {
		return nil, err
	}

	for _, c := range plan.Clusters {
		if err := f.addCluster(plan, c); err != nil {
			return nil, fmt.Errorf("building the cluster of %s: %w", c.Province, errors.Join(err, f.Close()))
		}
	}

	pin := f.NextNational(nil).Digest.String()
	f.standIns.offerNational(f.World)
	if err := f.standIns.listen(); err != nil {
		return nil, errors.Join(err, f.Close())
	}

	return f, localnet.Parallel(f.Nodes(), func(n *Node) error {
		n.Config.NationalPin = pin
		return n.Configure()
	})
}

// Start calls New, starts all nodes and publishes the national list. The caller publishes the trust
// lists. On failure no node is left running.
func Start(ctx context.Context, plan Plan) (*Federation, error) {
	f, err := New(plan)
	if err != nil {
		return nil, err
	}

	if err = f.Start(); err == nil {
		err = f.PublishNational(ctx)
	}

	if err != nil {
		return nil, errors.Join(err, f.Close())
	}

	return f, nil
}

// PublishNational publishes the latest national list at every cluster.
func (f *Federation) PublishNational(ctx context.Context) error {
	f.standIns.offerNational(f.World)
	return localnet.Parallel(f.Clusters, func(c *localnet.Cluster) error {
		return c.PublishNational(ctx, f.National().Raw)
	})
}

// Publish signs a draft trust list and publishes it at the cluster of its province or of that
// province's host. If the cluster accepts the list, the next draft follows it.
func (f *Federation) Publish(ctx context.Context, l *list.List) error {
	p := f.Provinces[l.Province]
	if f.queries && l.EncryptionKey == nil {
		l.EncryptionKey = p.EncryptionKey().Public()
	}

	if s := f.Stores[p.Code]; s != nil && l.SubjectKeyDigest.IsZero() {
		l.SubjectKeyDigest = s.subjectKey
	}

	if key := f.SubjectKeys[p.Code]; key != nil && l.SubjectKeyDigest.IsZero() {
		l.SubjectKeyDigest = key.Digest()
	}

	if f.withCodes[p.Code] && l.Codes == nil {
		l.Codes = Patterns(p.Code)
	}

	raw, err := l.Sign(p.ListKey())
	if err != nil {
		return fmt.Errorf("signing a trust list of %s: %w", p.Code, err)
	}

	i := slices.IndexFunc(f.Clusters, func(c *localnet.Cluster) bool { return c.Province == p.Code })
	if i < 0 {
		p.RecordList(raw)
		f.SignHead(p, nil)
		return nil
	}

	if err := f.Clusters[i].PublishList(ctx, raw); err != nil {
		return fmt.Errorf("publishing a trust list of %s: %w", p.Code, err)
	}

	p.RecordList(raw)
	return nil
}

// PublishAll publishes the next trust list of every province.
func (f *Federation) PublishAll(ctx context.Context) error {
	return localnet.Parallel(slices.Collect(maps.Values(f.Provinces)), func(p *trusttest.Province) error {
		return f.Publish(ctx, p.DraftList())
	})
}

// WaitLists waits until n has the latest trust list and a fresh head of every province that has
// published a list.
func (f *Federation) WaitLists(ctx context.Context, n *Node) error {
	return Until(ctx, n.Name+" has all trust lists", func() (bool, error) {
		state, err := n.Client.Node(ctx)
		for _, p := range f.Provinces {
			current := func(s api.ProvinceState) bool {
				return s.TrustListDigest == p.Lists[len(p.Lists)-1].Digest && s.Sequence > 0 && s.Freshness == "fresh"
			}
			if len(p.Lists) > 0 && !slices.ContainsFunc(state.Provinces, current) {
				return false, err
			}
		}

		return true, err
	})
}

// Until polls condition every 20 ms until it is true or ctx is done. Unlike localnet.Retry, it
// stops at the first error.
func Until(ctx context.Context, what string, condition func() (bool, error)) error {
	for tick := time.Tick(20 * time.Millisecond); ; {
		if done, err := condition(); err != nil || done {
			return err
		}

		select {
		case <-tick:
		case <-ctx.Done():
			return fmt.Errorf("waiting until %s: %w", what, ctx.Err())
		}
	}
}
