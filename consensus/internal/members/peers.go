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
	DataDir        *datadir.Dir
	OfflineServers []raft.Server // the members, for a node that never starts Raft

	// Register commits the data directory of a member. It must be safe for concurrent use.
	Register func(context.Context, RegisterRequest) error
}

// Peers is this node's end of the cluster network. After Listen it is safe for concurrent use.
type Peers struct {
	cfg       PeersConfig
	replica   *replica.Replica
	records   Records
	processID processID
	wake      chan struct{} // signals that a founder was recorded and may now record this node

	// Set by Listen, unless the configuration supplies a transport, in which case there are no
	// handshakes.
	port          *transport.Port
	callPort      *transport.CallPort
	raftTransport transport.RaftTransport

	addresses       addressBook
	processes       processTracker
	pendingConns    pendingConns
	handshakeErrors handshakeErrors
	objections      atomic.Pointer[objections] // from the last membership check
}

// OpenPeers returns the Peers of a replica and loads the stored addresses.
func OpenPeers(rep *replica.Replica, cfg PeersConfig) *Peers {
	peers := &Peers{
		cfg:       cfg,
		replica:   rep,
		records:   NewRecords(rep.Source(), cfg.Logger),
		processID: newNonce(),
		wake:      make(chan struct{}, 1),
	}
	peers.objections.Store(&objections{})
	peers.addresses.load(cfg.DataDir, cfg.Logger)
	transport.Handle(
		peers.replica.Endpoint().Handlers(),
		callElectable,
		func(ctx context.Context, _ string, shouldProbe bool) (bool, error) {
			return shouldProbe && peers.canReachMajority(ctx), nil
		},
	)

	return peers
}

// Listen opens the node's port, connects the replica's calls to it, and returns the transport for Raft.
func (p *Peers) Listen() (_ raft.Transport, err error) {
	cfg := &p.cfg
	if cfg.Transport != nil {
		return cfg.Transport, nil
	}

	p.port, err = transport.Listen(transport.Config{
		BindAddr:      cfg.Bind,
		AdvertiseAddr: cfg.Advertise,
		LocalProvince: cfg.LocalProvince,
		Credentials:   cfg.TLS,
		Channel:       cfg.TLCP,
		Members:       p.Servers,
		IsRemoved:     p.records.IsRemoved,
		Network:       cfg.Network,
	})
	if err != nil {
		return nil, err
	}

	p.replica.Endpoint().Handlers().RejectRemoved(p.records.IsRemoved)
	p.callPort = transport.NewCallPort(p.replica.Endpoint().Handlers(), p.Connect, cfg.Logger)
	p.replica.Endpoint().SetLink(p.callPort)
	p.raftTransport = transport.NewRaftTransport(streamLayer{p.port, p}, transport.MembersFunc(p.Servers), cfg.Logger)
	return p.raftTransport, nil
}

// Disconnect closes the port and all connections, so that no peer delays the shutdown. Pending
// calls get their responses first.
func (p *Peers) Disconnect() {
	if p.port != nil {
		p.callPort.Close(p.cfg.Timeout())
		_ = p.raftTransport.Close()
		p.port.Disconnect()
	}
}

// raftServers returns the servers of Raft's latest configuration, committed or not.
func (p *Peers) raftServers() []raft.Server {
	return slices.Concat(p.replica.Servers(), p.cfg.OfflineServers)
}

// raftConfigIndex returns the index of Raft's latest configuration.
func (p *Peers) raftConfigIndex() uint64 {
	if node := p.replica.Raft(); node != nil {
		return node.GetConfiguration().Index()
	}

	return 0
}

// Servers returns the members in Raft's latest configuration, and the configured members that were
// not removed. The latter are all that a node knows before it hears from a leader, and they let it
// accept members that joined while it was down.
func (p *Peers) Servers() []raft.Server {
	servers := p.raftServers()
	for i, s := range servers {
		servers[i].Address = p.addresses.resolve(s)
	}

	for _, s := range p.cfg.Servers() {
		conflicts := func(k raft.Server) bool { return k.ID == s.ID || k.Address == s.Address }
		if !slices.ContainsFunc(servers, conflicts) && !p.records.IsRemoved(string(s.ID)) {
			servers = append(servers, s)
		}
	}

	return servers
}

// founders returns the ids of the nodes that must meet before a new or restored cluster starts.
// Afterwards it returns Raft's members.
func (p *Peers) founders() []string {
	if servers := p.raftServers(); len(servers) > 0 {
		return replica.ServerIDs(servers)
	}

	return replica.ServerIDs(p.cfg.Founders())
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
	return loadByID(r, state.Members, func(m state.Member) string { return m.ID })
}

// IsRemoved reports whether a node was removed.
func (r Records) IsRemoved(id string) bool { return r.Members()[id].Removed }

// Registrations returns the data directories and read-only marks of the members, by id.
func (r Records) Registrations() map[string]state.Registration {
	return loadByID(r, state.Registrations, func(m state.Registration) string { return m.ID })
}

func loadByID[T any](r Records, load func(store.Reader) ([]T, error), idOf func(T) string) map[string]T {
	tx := r.source.ReadTx()
	defer tx.Close()

	db, err := tx.Database()
	if err != nil {
		return nil
	}

	records, err := load(db)
	if err != nil {
		r.log.Error("cannot read the member records", "error", err)
	}

	recordsByID := map[string]T{}
	for _, record := range records {
		recordsByID[idOf(record)] = record
	}

	return recordsByID
}
