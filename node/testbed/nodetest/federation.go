// Package nodetest runs a federation of real nodes, with Raft, libp2p and state on disk, for tests
// and benchmarks. A Plan describes the provinces. The package takes keys and lists from a
// trusttest.World, writes each node's files, and starts the nodes with package localnet.
//
// A test calls Run. Its nodes then run in fake time on an in-memory network, so that neither the
// machine's load nor the time of day can change a result. Plan.UseSockets is for behaviour that
// only real sockets can show.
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
	// Dir is the absolute path of an empty directory.
	Dir string
	// Clusters must have at least one element.
	Clusters []ClusterPlan
	// Binary is the program that runs the nodes. If it is empty, they run in this process.
	Binary string
	// Roots are the national roots in DER. Nil means the world's root, with a CA below it for each
	// cluster.
	Roots [][]byte
	// Policy defaults to the default policy with a head every 2 s.
	Policy national.Policy
	// Logger is used by in-process nodes. Nil discards their logs.
	Logger *slog.Logger
	// FakeProvinces are additional members that have no cluster. The test signs their heads with
	// SignHead, and Publish signs a head with each list.
	FakeProvinces []trust.Province
	// EnableQueries gives each cluster an encryption key, which Publish adds to its trust lists, a
	// requester and the sharing interface.
	EnableQueries bool
	// UseSockets puts the nodes on the loopback interface, where other programs can reach them.
	// They then cannot run in a bubble. Binary implies UseSockets.
	UseSockets bool
	// Network is for a test whose own servers must exist before the nodes. Nil means a new one,
	// unless UseSockets is set.
	Network *memnet.Network
}

// A ClusterPlan describes a province that has nodes.
type ClusterPlan struct {
	Province trust.Province
	// NodeCount defaults to 1.
	NodeCount int
	// IPs holds each node's address for Raft and libp2p. Nil means 127.0.0.1.
	IPs []string
	// TLS enables mutual TLS between the nodes.
	TLS bool
	// TLCP enables TLCP instead of TLS, also for connections to other provinces.
	TLCP bool
	// Types are the credential type patterns that the province may grant. Nil means all.
	Types []string
	// Authorities requires Plan.Roots to be nil.
	Authorities []trusttest.AuthorityConfig
	// StoreDialect is the dialect of the province's licence store: gbt36906, certshare, or empty
	// for no store.
	StoreDialect string
	// LiveCodes grants the province the prefixes of CodePatterns. Publish lists the patterns, and
	// the province's store resolves them.
	LiveCodes bool
	// HasSubjectKey gives the province a subject key, which Publish names in its trust lists. A
	// licence store comes with its own subject key.
	HasSubjectKey bool
	// Configure edits each node's configuration. It may be nil.
	Configure func(*config.Config)
}

// Default intervals. They are short, but long enough to avoid spurious elections with many nodes on
// few cores.
const (
	DefaultRaftHeartbeat    = 400 * time.Millisecond
	DefaultExchangeInterval = 500 * time.Millisecond
)

// A Node is a node of a Federation.
type Node = localnet.Node

// A Federation is a world and its clusters. The clusters are in the order of the plan.
type Federation struct {
	*trusttest.World
	localnet.Federation
	Network    *memnet.Network // nil with Plan.UseSockets
	HTTP       *http.Client    // reaches every address of the nodes' network
	Stores     map[trust.Province]*Store
	Requesters map[trust.Province]Requester // with Plan.EnableQueries

	SubjectKeys map[trust.Province]*statuslog.SubjectKey // with ClusterPlan.HasSubjectKey

	fakeProvinces  *fakeProvinces
	queriesEnabled bool
	hasLiveCodes   map[trust.Province]bool
}

// New writes all files and signs the first national list. It starts no node.
func New(plan Plan) (*Federation, error) {
	if plan.Policy == (national.Policy{}) {
		plan.Policy = national.DefaultPolicy()
		plan.Policy.Clocks.HeadInterval = 2
	}

	if plan.Network == nil && !plan.UseSockets && plan.Binary == "" {
		plan.Network = memnet.New()
	}

	f := &Federation{
		queriesEnabled: plan.EnableQueries,
		World:          trusttest.NewWorld(trusttest.Config{Policy: plan.Policy, Roots: plan.Roots}),
	}
	f.useNetwork(plan.Network)
	f.Stores = map[trust.Province]*Store{}
	f.Requesters = map[trust.Province]Requester{}
	f.SubjectKeys = map[trust.Province]*statuslog.SubjectKey{}
	f.hasLiveCodes = map[trust.Province]bool{}
	if err := f.addFakeProvinces(plan); err != nil {
		return nil, err
	}

	for _, c := range plan.Clusters {
		if err := f.addCluster(plan, c); err != nil {
			return nil, fmt.Errorf("building the cluster of %s: %w", c.Province, errors.Join(err, f.Close()))
		}
	}

	pin := f.NextNational(nil).Digest.String()
	f.fakeProvinces.offerNational(f.World)
	if err := f.fakeProvinces.listen(); err != nil {
		return nil, errors.Join(err, f.Close())
	}

	return f, localnet.Parallel(f.Nodes(), func(n *Node) error {
		n.Config.NationalPin = pin
		return n.WriteConfig()
	})
}

// Start calls New, starts all nodes and publishes the national list. The caller publishes the trust
// lists. On failure no node is left running.
func Start(ctx context.Context, plan Plan) (*Federation, error) {
	f, err := New(plan)
	if err != nil {
		return nil, err
	}

	if err := f.Start(); err != nil {
		return nil, errors.Join(err, f.Close())
	}

	if err := f.PublishNational(ctx); err != nil {
		return nil, errors.Join(err, f.Close())
	}

	return f, nil
}

// PublishNational publishes the latest national list at every cluster.
func (f *Federation) PublishNational(ctx context.Context) error {
	f.fakeProvinces.offerNational(f.World)
	return localnet.Parallel(f.Clusters, func(c *localnet.Cluster) error {
		return c.PublishNational(ctx, f.National().Raw)
	})
}

// Publish signs a draft trust list and publishes it at the cluster of its province or of that
// province's host. If the cluster accepts the list, the next draft follows it.
func (f *Federation) Publish(ctx context.Context, draft *list.List) error {
	province := f.Provinces[draft.Province]
	if f.queriesEnabled && draft.EncryptionKey == nil {
		draft.EncryptionKey = province.EncryptionKey().Public()
	}

	if s := f.Stores[province.Code]; s != nil && draft.SubjectKeyDigest.IsZero() {
		draft.SubjectKeyDigest = s.subjectKeyDigest
	}

	if key := f.SubjectKeys[province.Code]; key != nil && draft.SubjectKeyDigest.IsZero() {
		draft.SubjectKeyDigest = key.Digest()
	}

	if f.hasLiveCodes[province.Code] && draft.Codes == nil {
		draft.Codes = CodePatterns(province.Code)
	}

	raw, err := draft.Sign(province.ListKey())
	if err != nil {
		return fmt.Errorf("signing a trust list of %s: %w", province.Code, err)
	}

	i := slices.IndexFunc(f.Clusters, func(c *localnet.Cluster) bool { return c.Province == province.Code })
	if i < 0 {
		province.RecordList(raw)
		f.SignHead(province, nil)
		return nil
	}

	if err := f.Clusters[i].PublishList(ctx, raw); err != nil {
		return fmt.Errorf("publishing a trust list of %s: %w", province.Code, err)
	}

	province.RecordList(raw)
	return nil
}

// PublishAll publishes the next trust list of every province.
func (f *Federation) PublishAll(ctx context.Context) error {
	return localnet.Parallel(slices.Collect(maps.Values(f.Provinces)), func(p *trusttest.Province) error {
		return f.Publish(ctx, p.DraftList())
	})
}

// WaitForLists waits until n has the latest trust list and a fresh head of every province that has
// published a list.
func (f *Federation) WaitForLists(ctx context.Context, n *Node) error {
	return WaitFor(ctx, n.Name+" has all trust lists", func() (bool, error) {
		state, err := n.Client.Node(ctx)
		for _, p := range f.Provinces {
			isCurrent := func(s api.ProvinceState) bool {
				return s.TrustListDigest == p.Lists[len(p.Lists)-1].Digest && s.Sequence > 0 && s.Freshness == "fresh"
			}
			if len(p.Lists) > 0 && !slices.ContainsFunc(state.Provinces, isCurrent) {
				return false, err
			}
		}

		return true, err
	})
}

// WaitFor polls condition every 20 ms until it is true or ctx is done. Unlike localnet.Retry, it
// stops at the first error.
func WaitFor(ctx context.Context, description string, condition func() (bool, error)) error {
	for tick := time.Tick(20 * time.Millisecond); ; {
		done, err := condition()
		if err != nil {
			return err
		}

		if done {
			return nil
		}

		select {
		case <-tick:
		case <-ctx.Done():
			return fmt.Errorf("waiting until %s: %w", description, ctx.Err())
		}
	}
}
