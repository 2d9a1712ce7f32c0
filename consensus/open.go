package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/transport"
)

// Open opens or creates the node's data directory and starts Raft. The node participates in the
// cluster from then on, but the leader's duties require Run. The error wraps ErrWrongDir if the
// directory belongs to another node.
func Open(cfg Config) (*Registry, error) {
	if err := errors.Join(cfg.Fill(), cfg.CheckNetwork()); err != nil {
		return nil, err
	}

	r, err := assemble(cfg)
	if err == nil {
		if err = start(r); err == nil {
			return r, nil
		}

		r.Close()
	}

	return nil, fmt.Errorf("opening the registry of %s: %w", cfg.Own, replica.WithRemedy(err))
}

// assemble opens the files and connects the parts. It starts nothing.
func assemble(cfg Config) (*Registry, error) {
	dir, err := replica.Claim(cfg)
	if err != nil {
		return nil, err
	}

	core := replica.New(cfg)
	if err = core.Open(dir); err == nil {
		err = core.CheckLog()
	}

	if err != nil {
		core.Close(nil)
		return nil, err
	}

	r := &Registry{cfg: cfg, core: core, Source: core.Source(), relay: backlog.NewForwardLimiter()}
	transport.Handle(core.Calls().Table(), callForward, r.serve)

	// Parts that work on every node.
	r.peers = members.OpenPeers(core, members.PeersConfig{
		Config: cfg,
		Data:   dir,
		Register: func(ctx context.Context, q members.Register) error {
			return r.write(ctx, q)
		},
	})

	r.cluster = &Cluster{Monitor: members.NewMonitor(cfg, core, r.peers), of: r}

	// Parts that work on the leader.
	r.backlog = backlog.New(r.progress)
	r.leader = leader.New(cfg, core, r.backlog)
	r.manager = members.NewManager(cfg, core, r.leader.Proposer, r.cluster.Monitor)
	r.verifier = accept.New(accept.Config{
		Pin:        cfg.Pin,
		Now:        cfg.Now,
		Source:     r.Source,
		Proposer:   r.leader.Proposer,
		Own:        cfg.Own,
		Backlog:    r.backlog,
		NoticeLost: r.leader.Recoverer.NoticeLost,
	})

	stopServing := repair.ServeState(core, cfg.Logger)
	r.close = sync.OnceValue(func() error {
		core.Supervisor().Drain(cfg.Timeout())
		core.StepDown()
		return core.Close(func() {
			r.peers.Disconnect()
			stopServing()
		})
	})

	return r, nil
}

// progress returns the part of the own log that the other provinces have confirmed.
func (r *Registry) progress() (p backlog.Progress) {
	if own := r.View().Provinces[r.cfg.Own]; own != nil && r.cfg.PeerProgress != nil {
		p.Epoch = own.Entry.Epoch
		p.Size, p.Provinces = r.cfg.PeerProgress(p.Epoch)
	}

	return p
}

// start opens the port, and starts Raft and the background tasks that every node runs.
func start(r *Registry) error {
	traffic, err := r.peers.Listen()
	if err != nil {
		return err
	}

	if err := r.core.Start(traffic); err != nil {
		return err
	}

	if err := r.peers.FollowConfiguration(); err != nil {
		return err
	}

	r.watcher = startWatcher(r)
	supervisor := r.core.Supervisor()
	ctx := r.core.Supervisor().Context()
	supervisor.Go(func() error { return r.peers.Run(ctx) })
	supervisor.Go(func() error { return r.leader.Clocks.Run(ctx) })
	supervisor.Go(func() error { return r.core.Agreement().Run(ctx) })
	return nil
}
