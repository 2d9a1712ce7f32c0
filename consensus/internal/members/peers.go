package members

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
)

// PeersConfig configures a Peers.
type PeersConfig struct {
	replica.Config
	Data    *datadir.Dir
	Offline []raft.Server // the members, for a node that never starts Raft

	// Register commits the data directory of a member. It must be safe for concurrent use.
	Register func(context.Context, Register) error
}

// Peers is this node's end of the cluster network. After Listen it is safe for concurrent use.
type Peers struct {
	cfg     PeersConfig
	core    *replica.Replica
	records Records
	process process
	wake    chan struct{} // signals that a founder was noted and may now note this node

	// Set by Listen, unless the configuration supplies a transport. There are no handshakes then.
	port    *transport.Port
	calls   *transport.CallPort
	traffic transport.Traffic

	addresses  addressBook
	processes  processes
	pending    pendingConns
	unreached  unreached
	objections atomic.Pointer[objections] // from the last membership check
}

// OpenPeers returns the Peers of a replica and loads the stored addresses.
func OpenPeers(core *replica.Replica, c PeersConfig) *Peers {
	n := &Peers{
		cfg:     c,
		core:    core,
		records: NewRecords(core.Source(), c.Logger),
		process: newNonce(),
		wake:    make(chan struct{}, 1),
	}
	n.objections.Store(&objections{})
	n.addresses.load(c.Data, c.Logger)
	transport.Handle(
		n.core.Calls().Table(),
		callElectable,
		func(ctx context.Context, _ string, try bool) (bool, error) {
			return try && n.reachesMajority(ctx), nil
		},
	)

	return n
}

// Listen opens the node's port, connects the replica's calls to it, and returns the transport for Raft.
func (n *Peers) Listen() (_ raft.Transport, err error) {
	c := &n.cfg
	if c.Transport != nil {
		return c.Transport, nil
	}

	n.port, err = transport.Listen(transport.Config{
		Bind:        c.Bind,
		Advertise:   c.Advertise,
		Own:         c.Own,
		Credentials: c.TLS,
		Channel:     c.TLCP,
		Members:     n.Servers,
		Removed:     n.records.Removed,
		Network:     c.Network,
	})
	if err != nil {
		return nil, err
	}

	n.core.Calls().Table().Exclude(n.records.Removed)
	n.calls = transport.OpenCalls(n.core.Calls().Table(), n.Connect, c.Logger)
	n.core.Calls().SetLink(n.calls)
	n.traffic = transport.NewTraffic(streamLayer{n.port, n}, transport.Members(n.Servers), c.Logger)
	return n.traffic, nil
}

// Disconnect closes the port and all connections, so that no peer delays the shutdown. Pending
// calls get their responses first.
func (n *Peers) Disconnect() {
	if n.port != nil {
		n.calls.Close(n.cfg.Timeout())
		_ = n.traffic.Close()
		n.port.Disconnect()
	}
}

// agreed returns the servers of Raft's latest configuration, committed or not.
func (n *Peers) agreed() []raft.Server { return slices.Concat(n.core.Servers(), n.cfg.Offline) }

// agreedIndex returns the index of that configuration.
func (n *Peers) agreedIndex() uint64 {
	if running := n.core.Raft(); running != nil {
		return running.GetConfiguration().Index()
	}

	return 0
}

// Servers returns the members in Raft's latest configuration, and the configured members that were
// not removed. The latter are all that a node knows before it hears from a leader, and they let it
// accept members that joined while it was down.
func (n *Peers) Servers() []raft.Server {
	known := n.agreed()
	for i, s := range known {
		known[i].Address = n.addresses.of(s)
	}

	for _, s := range n.cfg.Servers() {
		same := func(k raft.Server) bool { return k.ID == s.ID || k.Address == s.Address }
		if !slices.ContainsFunc(known, same) && !n.records.Removed(string(s.ID)) {
			known = append(known, s)
		}
	}

	return known
}

// founders returns the ids of the nodes that must meet before a new or restored cluster starts.
// Afterwards it returns Raft's members.
func (n *Peers) founders() []string {
	if servers := n.agreed(); len(servers) > 0 {
		return replica.IDs(servers)
	}

	return replica.IDs(n.cfg.Founders())
}

// Records reads the state's records about members. Its methods return empty results after the
// registry is closed.
type Records struct {
	source *state.Source
	log    *slog.Logger
}

// NewRecords returns Records that read the latest state of source and log errors.
func NewRecords(source *state.Source, log *slog.Logger) Records { return Records{source, log} }

// Members returns the nodes that joined the running cluster or were removed, by id.
func (r Records) Members() map[string]state.Member {
	return byID(r, state.Members, func(m state.Member) string { return m.ID })
}

// Removed reports whether a node was removed.
func (r Records) Removed(id string) bool { return r.Members()[id].Removed }

// Registrations returns the data directories and read-only marks of the members, by id.
func (r Records) Registrations() map[string]state.Registration {
	return byID(r, state.Registrations, func(m state.Registration) string { return m.ID })
}

func byID[T any](r Records, load func(store.Reader) ([]T, error), id func(T) string) map[string]T {
	tx := r.source.ReadTx()
	defer tx.Close()

	v, err := tx.Database()
	if err != nil {
		return nil
	}

	all, err := load(v)
	if err != nil {
		r.log.Error("the records of the members cannot be read", "error", err)
	}

	found := map[string]T{}
	for _, record := range all {
		found[id(record)] = record
	}

	return found
}
