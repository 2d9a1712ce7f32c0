package consensus

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/calls"
	"github.com/hutong-project/hutong/consensus/peers"
	"github.com/hutong-project/hutong/consensus/state"
)

// Remedies of a node that must not run on as what it is.
const (
	RemedyWiped = "a node whose data was lost has forgotten whom it voted for and must not come back under its id: remove it " +
		"(`hutong cluster remove`) and add a new node (`hutong province add-node`, `hutong cluster join`); after a restore, stop every " +
		"node that still has its old data"
	RemedyRemoved = "look at `hutong cluster members` on a node that runs; an id never comes back: to have a node here again, add a new one " +
		"with `hutong province add-node`. Keep this node's data until you are sure that nobody needs it"
	RemedyTwin = "a data directory was copied, or its configuration names another address: let one of them run at the address " +
		"that `hutong cluster members` shows; a node that has moved is moved in its cluster, too (`hutong cluster move`); when both ran for long, remove the node and add a new one under a new id"
)

// exclusions say how a node ends that must not run on as what it is.
var exclusions = map[peers.Exclusion]StopError{
	peers.Removed: {Code: ExitRemoved, Remedy: RemedyRemoved},
	peers.Twin:    {Code: ExitTwin, Remedy: RemedyTwin},
	peers.Wiped:   {Code: ExitWiped, Remedy: RemedyWiped},
}

// openPeers returns this node among its peers. idle are the members where Raft never runs.
func (r *Registry) openPeers(idle []raft.Server) *peers.Node {
	c := &r.cfg
	var configured []raft.Server
	for _, m := range c.Members {
		configured = append(configured, raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)})
	}
	return peers.Open(peers.Config{
		ID: c.NodeID, Own: c.Own, Bind: c.Bind, Advertise: c.Advertise, TLS: c.TLS,
		Configured: configured, Founders: r.members().Servers, Dir: r.dir, Logger: c.Logger, RollCall: c.RollCall, Patience: r.patience(),
		Raft: r.running.Load, Idle: idle, Standings: r.standings, Removed: r.removed, Usable: r.usable, Register: r.register,
	})
}

// listen opens the port of the cluster's traffic. hangUp ends what is under way in either direction: who waits for an answer
// of this node, or lets it wait for one, must not keep it from stopping.
func (r *Registry) listen() (_ raft.Transport, hangUp func(), err error) {
	port := calls.Open(&r.calls, r.peers.Connect, r.cfg.Logger)
	traffic, end, err := r.peers.Listen(port.Take)
	if err != nil {
		port.Close(0)
		return nil, nil, err
	}
	r.link = port
	return traffic, func() {
		port.Close(r.patience()) // first: who called is told what became of it
		_ = traffic.Close()      // the port; connections that came in are dropped
		end()
	}, nil
}

// watchPeers has this node admitted, and stops it when the others say that it must not run on. A transport of the caller's has no
// greetings.
func (r *Registry) watchPeers() {
	if r.cfg.Transport != nil {
		return
	}
	ctx := r.lifetime()
	r.waiting.Go(func() {
		err := r.peers.Run(ctx)
		var excluded *peers.ExcludedError
		if errors.As(err, &excluded) {
			stop := exclusions[excluded.Why]
			stop.Err = err
			r.fail(&stop)
		} else if err != nil {
			r.diskFailed(err)
		}
	})
}

// standings returns what the cluster keeps of its nodes, by id.
func (r *Registry) standings() map[string]state.Registration {
	byID := map[string]state.Registration{}
	d := r.Reading()
	defer d.Close()
	v, err := d.Database()
	if err != nil {
		return byID // the registry is being closed
	}
	all, err := state.Registrations(v)
	if err != nil {
		r.cfg.Logger.Error("what the cluster keeps of its nodes cannot be read", "error", err)
	}
	for _, s := range all {
		byID[s.ID] = s
	}
	return byID
}

// Registered reports whether the cluster knows a node by its data folder: it has been greeted, and proved by its certificate that
// it is the one.
func (r *Registry) Registered(id string) bool { return !r.standings()[id].Incarnation.IsZero() }

// register has the cluster agree on a node's directory.
func (r *Registry) register(ctx context.Context, id string, i state.Incarnation) error {
	_, err := r.submit(ctx, request{Directory: &directory{ID: id, Incarnation: i}})
	return err
}
