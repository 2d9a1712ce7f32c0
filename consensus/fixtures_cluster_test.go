package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// node is a member of a test cluster. Its files and log survive a restart.
type node struct {
	*Registry
	id        string
	fs        *vfs.MemFS
	logs      *raft.InmemStore
	transport *raft.InmemTransport

	cancelRun    context.CancelFunc
	runErr       chan error
	disconnected bool
	members      []Member
}

type cluster struct {
	t         *testing.T
	world     *consensustest.World
	nodes     []*node
	configure func(*Config)
	reachable sync.Map // id → *Registry of each reachable node; nodes read it concurrently

	mu    sync.Mutex
	heads map[string]*head.Document // every signed head that any node ever showed
}

// startCluster starts n nodes on in-memory file systems. It must run in a synctest bubble. If
// configure is not nil, it adjusts the configuration each time a node starts.
func startCluster(t *testing.T, n int, configure func(*Config)) *cluster {
	return startClusterIn(t, consensustest.NewWorld(), n, configure)
}

func startClusterIn(t *testing.T, w *consensustest.World, n int, configure func(*Config)) *cluster {
	c := &cluster{t: t, world: w, configure: configure, heads: map[string]*head.Document{}}
	var members []Member
	for i := range n {
		id := fmt.Sprint("n", i+1)
		members = append(members, Member{ID: id, Address: id})
		c.nodes = append(c.nodes, &node{
			id:   id,
			fs:   vfs.NewCrashableMem(),
			logs: raft.NewInmemStore(),
		})
	}

	for _, m := range c.nodes {
		m.members = members
		c.start(m)
	}

	t.Cleanup(func() {
		for _, m := range c.nodes {
			c.stop(m)
		}

		time.Sleep(time.Minute) // Raft's own goroutines end by their timeouts
	})

	return c
}

func (c *cluster) config(m *node) Config {
	province := c.world.Provinces[local]
	cfg := Config{
		Dir:           "data",
		NodeID:        m.id,
		Members:       m.members,
		Bootstrap:     true,
		LocalProvince: local,
		Pin:           c.world.NationalLists[0].Digest,
		HeadKeys:      []*sm2sig.PrivateKey{province.HeadKey()},
		OperatorKey:   province.OperatorKey(),
		Authorize:     func(string, string) error { return nil },
		Logger:        slog.New(slog.DiscardHandler),
		FS:            m.fs,
		Transport:     m.transport,
		Link:          memoryLink{c, m.id},
		LogStore:      m.logs,
		StorageKeys:   storageKeys(),
		Exit:          func(int) { panic("the node ended the process") },
	}
	if c.configure != nil {
		c.configure(&cfg)
	}

	return cfg
}

// start opens a node and connects it.
func (c *cluster) start(m *node) {
	c.t.Helper()
	_, m.transport = raft.NewInmemTransport(m.address())
	r, err := Open(c.config(m))
	for range 60 { // the previous instance closes its files only after other nodes have stopped reading from it
		if err == nil || !strings.Contains(err.Error(), "is another process using the directory") {
			break
		}

		time.Sleep(time.Second)
		r, err = Open(c.config(m))
	}

	if err != nil {
		c.t.Fatal(err)
	}

	m.Registry = r
	if !m.disconnected {
		c.reachable.Store(m.id, r)
	}

	m.startRun()
	c.reconnect(m)
}

// startRun runs the registry in the background until m.cancelRun is called.
func (m *node) startRun() {
	ctx, cancel := context.WithCancel(context.Background())
	m.cancelRun = cancel
	m.runErr = make(chan error, 1)
	r := m.Registry
	go func() { m.runErr <- r.Run(ctx) }()
}

// address returns where the others find the node.
func (m *node) address() raft.ServerAddress {
	for _, known := range m.members {
		if known.ID == m.id {
			return raft.ServerAddress(known.Address)
		}
	}

	return ""
}

// stop closes a node. A second call does nothing.
func (c *cluster) stop(m *node) {
	if m.Registry == nil {
		return
	}

	m.cancelRun()
	<-m.runErr
	if err := m.Close(); err != nil {
		c.t.Errorf("Close(%s) = %v, want no error", m.id, err)
	}

	m.Registry = nil
	c.disconnect(m)
}

// restartEach restarts one node at a time, as in an upgrade.
func (c *cluster) restartEach() {
	for _, m := range c.nodes {
		c.stop(m)
		c.start(m)
		c.leader()
		c.waitForReplication()
	}
}

// reconnect connects a node to all running nodes that are not disconnected.
func (c *cluster) reconnect(m *node) {
	m.disconnected = false
	if m.Registry != nil {
		c.reachable.Store(m.id, m.Registry)
	}

	for _, other := range c.nodes {
		if other != m && other.Registry != nil && !other.disconnected {
			m.transport.Connect(other.transport.LocalAddr(), other.transport)
			other.transport.Connect(m.transport.LocalAddr(), m.transport)
		}
	}
}

// disconnect takes a node off the network.
func (c *cluster) disconnect(m *node) {
	m.disconnected = true
	c.reachable.Delete(m.id)
	m.transport.DisconnectAll()
	for _, other := range c.nodes {
		if other != m && other.transport != nil {
			other.transport.Disconnect(m.transport.LocalAddr())
		}
	}
}

// A memoryLink delivers one node's calls in memory.
type memoryLink struct {
	c    *cluster
	from string
}

// Call implements transport.Link.
func (l memoryLink) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	_, isConnected := l.c.reachable.Load(l.from)
	if r, ok := l.c.reachable.Load(to); ok && isConnected {
		return r.(*Registry).replica.Endpoint().Handlers().Serve(ctx, l.from, kind, request)
	}

	return nil, fmt.Errorf("%w: there is no route to %s", transport.ErrNotReached, to)
}

// leader waits until exactly one connected node leads and returns it.
func (c *cluster) leader() *node {
	c.t.Helper()
	var found *node
	c.waitFor("one leader", func() bool {
		n := 0
		for _, m := range c.nodes {
			if m.Registry == nil || m.disconnected {
				continue
			}

			if _, _, self := m.Leader(); self {
				found = m
				n++
			}
		}

		return n == 1
	})

	return found
}

// follower returns a connected node that does not lead.
func (c *cluster) follower() *node {
	leader := c.leader()
	for _, m := range c.nodes {
		if m != leader && m.Registry != nil && !m.disconnected {
			return m
		}
	}

	c.t.Fatal("no follower")
	return nil
}

// waitFor polls ok, and fails the test after two minutes of fake time.
func (c *cluster) waitFor(what string, ok func() bool) {
	c.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for !ok() {
		if time.Now().After(deadline) {
			c.t.Fatalf("waited two minutes for %s", what)
		}

		time.Sleep(20 * time.Millisecond)
	}
}

// waitForReplication waits until all running, connected nodes have applied the same entry.
func (c *cluster) waitForReplication() {
	c.t.Helper()
	c.waitFor("equal nodes", func() bool {
		synctest.Wait()
		seen := map[uint64]bool{}
		for _, m := range c.nodes {
			if m.Registry != nil && !m.disconnected {
				seen[m.View().AppliedIndex] = true
			}
		}

		return len(seen) == 1 && !seen[0]
	})
}

// stateDigest returns a hash over all keys and values of a node's database.
func (m *node) stateDigest(t *testing.T) string {
	t.Helper()
	v, err := m.replica.Store().View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	d, err := v.Digest()
	if err != nil {
		t.Fatal(err)
	}

	return d.String()
}

// assertStatesEqual waits for replication, and checks that all connected nodes have identical
// databases.
func (c *cluster) assertStatesEqual() {
	c.t.Helper()
	c.waitForReplication()
	want := ""
	for _, m := range c.nodes {
		if m.Registry == nil || m.disconnected {
			continue
		}

		got := m.stateDigest(c.t)
		if want == "" {
			want = got
		} else if got != want {
			c.t.Errorf("state of %s = %s, want %s as on the others", m.id, got, want)
		}
	}
}

// recordHeads collects the heads that a node shows, until it is closed.
func (c *cluster) recordHeads(m *node) {
	r := m.Registry
	go func() {
		for {
			changed := r.Changed()
			tx := r.ReadTx()
			for _, p := range tx.View.Provinces {
				if p.IsLocal && p.Head != nil {
					c.mu.Lock()
					c.heads[p.Head.Digest.String()] = p.Head
					c.mu.Unlock()
				}
			}

			tx.Close()
			select {
			case <-changed:
			case <-r.replica.Supervisor().ContextUntilClosed().Done():
				return
			}
		}
	}()
}

// assertHeadsConsistent checks that no two recorded heads contradict each other, and returns their
// number.
func (c *cluster) assertHeadsConsistent() int {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, a := range c.heads {
		for _, b := range c.heads {
			if why, contradicts := head.Contradicts(a, b); contradicts {
				c.t.Fatalf("two heads of %s contradict each other: %s", a.Province, why)
			}
		}
	}

	return len(c.heads)
}

// publishInitialLists accepts the national lists and publishes the first local trust list.
func (c *cluster) publishInitialLists() {
	c.t.Helper()
	m := c.leader()
	if err := m.AcceptNationalLists(c.t.Context(), c.world.RawNationalLists()); err != nil {
		c.t.Fatal(err)
	}

	if err := m.PublishTrustList(c.t.Context(), c.world.Provinces[local].NextList(nil).Raw); err != nil {
		c.t.Fatal(err)
	}
}

// defaultConfig leaves the configuration of a test node unchanged.
func defaultConfig(*Config) {}
