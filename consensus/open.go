package consensus

import (
	"context"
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
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return nil, err
	}

	if err := cfg.CheckNetwork(); err != nil {
		return nil, err
	}

	fail := func(err error) (*Registry, error) {
		return nil, fmt.Errorf("opening the registry of %s: %w", cfg.LocalProvince, replica.WithRemedy(err))
	}

	r, err := newRegistry(cfg)
	if err != nil {
		return fail(err)
	}

	if err := startRegistry(r); err != nil {
		_ = r.Close()
		return fail(err)
	}

	return r, nil
}

// newRegistry opens the files and connects the parts. It starts nothing.
func newRegistry(cfg Config) (*Registry, error) {
	dir, err := replica.ClaimDataDir(cfg)
	if err != nil {
		return nil, err
	}

	rep := replica.New(cfg)
	if err := rep.Open(dir); err != nil {
		_ = rep.Close(nil)
		return nil, err
	}

	if err := rep.CheckLog(); err != nil {
		_ = rep.Close(nil)
		return nil, err
	}

	r := &Registry{cfg: cfg, replica: rep, ViewSource: rep.StateSource(), forwardLimiter: backlog.NewForwardLimiter()}
	transport.Handle(rep.Endpoint().Handlers(), callForward, r.handleForward)

	// Parts that work on every node.
	r.network = members.OpenNetwork(rep, members.NetworkConfig{
		Config:  cfg,
		DataDir: dir,
		RegisterDataDir: func(ctx context.Context, req members.RegisterDataDirRequest) error {
			return r.write(ctx, req)
		},
	})

	r.cluster = &Cluster{Monitor: members.NewMonitor(cfg, rep, r.network), registry: r}

	// Parts that work on the leader.
	r.backlogLimiter = backlog.New(r.peerProgress)
	r.leader = leader.New(cfg, rep, r.backlogLimiter)
	r.memberManager = members.NewManager(cfg, rep, r.leader.Proposer, r.cluster.Monitor)
	r.verifier = accept.New(accept.Config{
		Pin:               cfg.Pin,
		Now:               cfg.Now,
		Source:            r.ViewSource,
		Proposer:          r.leader.Proposer,
		RaiseToListBlocks: r.memberManager.RaiseToListBlocks,
		LocalProvince:     cfg.LocalProvince,
		BacklogLimiter:    r.backlogLimiter,
		RecoverIfHeadLost: r.leader.Recoverer.RecoverIfHeadLost,
	})

	stopServingState := repair.ServeState(rep, cfg.Logger)
	r.closeOnce = sync.OnceValue(func() error {
		r.verifier.Close()
		rep.Supervisor().Drain(cfg.Timeout())
		rep.StepDown()
		return rep.Close(func() {
			r.network.Disconnect()
			stopServingState()
		})
	})

	return r, nil
}

// peerProgress returns the part of the local log that the other provinces have confirmed.
func (r *Registry) peerProgress() (p backlog.Progress) {
	if local := r.View().Provinces[r.cfg.LocalProvince]; local != nil && r.cfg.PeerProgress != nil {
		p.Epoch = local.Entry.Epoch
		p.ConfirmedLogSize, p.ProvinceCount = r.cfg.PeerProgress(p.Epoch)
	}

	return p
}

// startRegistry opens the port, and starts Raft and the background tasks that every node runs.
func startRegistry(r *Registry) error {
	raftTransport, err := r.network.Listen()
	if err != nil {
		return err
	}

	if err := r.replica.Start(raftTransport); err != nil {
		return err
	}

	if err := r.network.ApplyConfiguredAddresses(); err != nil {
		return err
	}

	r.healthWatcher = startHealthWatcher(r)
	supervisor := r.replica.Supervisor()
	ctx := r.replica.Supervisor().Context()
	supervisor.Go(func() error { return r.network.Run(ctx) })
	supervisor.Go(func() error { return r.cluster.PollFormatVersions(ctx) })
	supervisor.Go(func() error { return r.leader.ClockMonitor.Run(ctx) })
	supervisor.Go(func() error { return r.replica.DivergenceDetector().Run(ctx) })
	return nil
}
