// Package peers knows the other nodes of a cluster for one of them: which they are, where they are reached, and whether each is
// still the node, the data directory and the only process that the cluster knows under its id. It also tells whether the others say
// so of this node: until they do, nothing of Raft and no call goes through.
//
// Who belongs to the cluster is agreed in Raft; this package asks for it and changes nothing there but the address of a node that
// has moved. docs/cluster.md describes the greeting and what follows from it.
package peers

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// Config says which node this is, and what it needs to know of Raft and the state. Its functions are called by many goroutines.
type Config struct {
	ID              string
	Own             trust.Province
	Bind, Advertise string                // as transport.Config has them
	TLS             transport.Credentials // nil: all nodes are on this machine
	Configured      []raft.Server         // the nodes that the configuration names, this one included
	Founders        []raft.Server         // those of them that make a new cluster
	Dir             *datadir.Dir
	Logger          *slog.Logger
	RollCall        time.Duration // how often the node looks whether it is still the one that its cluster knows
	Patience        time.Duration // how long the node waits for the cluster to agree on something

	Raft      func() *raft.Raft // nil: it does not run
	Idle      []raft.Server     // the members, where Raft never runs
	Standings func() map[string]state.Registration
	Removed   func() map[string]bool // the ids of the nodes that were removed
	// Usable returns why this node answers nobody; nil: it does.
	Usable func() error
	// Register has the cluster agree on the data directory of a node.
	Register func(ctx context.Context, id string, i state.Incarnation) error
}

// A Node is this node among its peers. Its methods may be called by many goroutines.
type Node struct {
	cfg     Config
	run     process         // of this process
	port    *transport.Port // nil: the nodes do not greet each other
	serve   func(conn net.Conn, from string) error
	knocked chan struct{} // a founding node was noted that may note this one now

	addresses  addressBook
	processes  processes
	ungreeted  ungreeted // connections to the port
	unreached  unreached
	objections atomic.Pointer[objections] // by the last roll call; nil: there was none
}

// Open returns the node, and reads which members have moved. It is reached from Listen on.
func Open(c Config) *Node {
	n := &Node{cfg: c, run: newNonce(), knocked: make(chan struct{}, 1)}
	n.addresses.load(c.Dir, c.Logger)
	return n
}

// agreed returns the servers of Raft's newest configuration, committed or not. Before Raft runs there are none.
func (n *Node) agreed() []raft.Server {
	if node := n.cfg.Raft(); node != nil {
		return node.GetConfiguration().Configuration().Servers
	}
	return n.cfg.Idle
}

// agreedIndex returns the index of Raft's newest configuration.
func (n *Node) agreedIndex() uint64 {
	if node := n.cfg.Raft(); node != nil {
		return node.GetConfiguration().Index()
	}
	return 0
}

// Voters returns the ids of the nodes with a vote, by Raft's newest configuration.
func (n *Node) Voters() (ids []string) {
	for _, s := range n.agreed() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// Servers returns the members as this node knows them: those of Raft's newest configuration, committed or not, and
// those of its own configuration file that were not removed since. The latter are all that a node knows which has yet
// to hear from its leader, and the way in for members that joined while it was away.
func (n *Node) Servers() []raft.Server {
	known := slices.Clone(n.agreed())
	for i, s := range known {
		known[i].Address = n.addresses.of(s)
	}
	removed := n.cfg.Removed()
	for _, s := range n.cfg.Configured {
		same := func(k raft.Server) bool { return k.ID == s.ID || k.Address == s.Address }
		if !removed[string(s.ID)] && !slices.ContainsFunc(known, same) {
			known = append(known, s)
		}
	}
	return known
}

// founders returns the ids of the nodes that have to meet before a new or restored cluster begins. Raft was told them when the
// directory was made, and they stay those until it begins.
func (n *Node) founders() (ids []string) {
	servers := n.agreed()
	if len(servers) == 0 {
		servers = n.cfg.Founders
	}
	for _, s := range servers {
		ids = append(ids, string(s.ID))
	}
	return ids
}

// nameStale tells the operator of a configuration that names nodes which are gone.
func (n *Node) nameStale() {
	removed := n.cfg.Removed()
	var stale []string
	for _, s := range n.cfg.Configured {
		if id := string(s.ID); removed[id] && id != n.cfg.ID {
			stale = append(stale, id)
		}
	}
	if len(stale) > 0 {
		n.cfg.Logger.Warn("the configuration names nodes that were removed from the cluster; they are passed over", "members", strings.Join(stale, ", "),
			"remedy", "`hutong cluster members --node URL --write FILE` writes the nodes of today into it")
	}
}

// left reports whether a node was removed.
func (n *Node) left(id string) bool { return n.cfg.Removed()[id] }
