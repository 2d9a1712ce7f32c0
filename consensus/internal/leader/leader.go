package leader

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
)

// RetryInterval is how soon a leader tries again when its barrier failed or its clock is in doubt.
const RetryInterval = time.Second

// A Leader has the parts that work while this node leads. Its fields do not change after New, and
// are safe for concurrent use.
type Leader struct {
	Clocks    *Clocks
	Proposer  *Proposer
	Operator  *Operator
	Recoverer *Recoverer

	// Barrier waits until the entries of earlier leaders are applied. Tests replace it before Run.
	Barrier func(context.Context) error

	cfg     replica.Config
	core    *replica.Replica
	backlog *backlog.Limiter
}

// New connects the parts and registers their calls. It starts nothing.
func New(cfg replica.Config, core *replica.Replica, limiter *backlog.Limiter) *Leader {
	clocks := newClocks(cfg, core)
	p := newProposer(cfg, core, clocks)
	return &Leader{
		Clocks:    clocks,
		Proposer:  p,
		Operator:  newOperator(cfg, p, limiter),
		Recoverer: NewRecoverer(cfg, core.Source(), p),
		Barrier:   core.Barrier,
		cfg:       cfg,
		core:      core,
		backlog:   limiter,
	}
}

// Members is what the leader's loop needs of the membership.
type Members interface {
	// RunAutopilot promotes stable members until ctx is done.
	RunAutopilot(ctx context.Context)
	// Electable reports whether a voter could win an election now.
	Electable(ctx context.Context, id string) bool
}

// A loop is the state of one call of Run.
type loop struct {
	*Leader
	members    Members
	clockDoubt bool      // already logged
	handedOver time.Time // last attempt
}

// Run performs the leader's duties whenever this node is elected: it waits for the entries of
// earlier leaders, recovers, signs heads and runs autopilot. It returns nil when ctx is done or the
// node is closed, and the reason when the node stops.
func (l *Leader) Run(ctx context.Context, m Members) error {
	return (&loop{Leader: l, members: m}).run(ctx)
}

func (l *loop) run(ctx context.Context) error {
	for {
		select {
		case leads := <-l.core.Raft().LeaderCh():
			l.core.Announce()

			// no election signals the end of a transient failure
			for ; leads; leads = l.core.LeadsAfter(ctx, RetryInterval) {
				err := l.lead(ctx)
				if err == nil {
					break
				}

				l.cfg.Logger.Warn("leading ended early", "error", err)
			}
		case <-ctx.Done():
			return nil
		case <-l.core.Supervisor().Context().Done():
			return l.core.Supervisor().Failure()
		}
	}
}

// lead returns nil when this node loses leadership or ends.
func (l *loop) lead(ctx context.Context) error {
	defer l.Proposer.setReady(false)

	var wg sync.WaitGroup
	defer wg.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	startAutopilot := sync.OnceFunc(func() { wg.Go(func() { l.members.RunAutopilot(ctx) }) })
	signer := newSigner(l.Leader)
	defer signer.wait()

	for l.core.Leads() && ctx.Err() == nil && l.core.Supervisor().Usable() == nil {
		if err := replica.Outdated(l.core.Source().View()); err != nil {
			l.cfg.Logger.Error("this node leads its cluster and accepts no writes", "error", err)
			for l.core.LeadsAfter(ctx, 10*l.cfg.ElectionTimeout) { // not at once: the others may be outdated too
				l.core.StepDown()
			}

			break
		}

		if !l.Proposer.Ready() {
			signer.wait()
			if err := l.Barrier(ctx); err != nil {
				return fmt.Errorf("waiting for the entries of earlier leaders: %w", err)
			}

			l.Proposer.setReady(true)
			l.Recoverer.checkPeers(ctx) // before anything is signed
		}

		startAutopilot()
		l.handOver(ctx, signer.collect())
		changed := l.core.Source().Changed()
		wait := l.step(ctx, signer)
		select {
		case <-changed:
		case <-signer.attemptEnded():
		case <-time.After(wait):
		case <-l.core.Raft().LeaderCh(): // leadership may have been lost and regained
			l.Proposer.setReady(false)
			l.core.Announce()
		case <-ctx.Done():
		case <-l.core.Supervisor().Context().Done():
		}
	}

	return nil
}

// step does the work that is due and returns the time until the next step, provided that the state
// does not change.
func (l *loop) step(ctx context.Context, signer *signer) time.Duration {
	tx := l.core.Source().ReadTx()
	defer tx.Close()

	if tx.View.Recovery != nil {
		signer.wait()
		return l.Recoverer.step(ctx, tx)
	}

	if tx.View.National == nil {
		return time.Minute
	}

	why := l.Clocks.Doubt(tx.View)
	if why != "" && !l.clockDoubt {
		l.cfg.Logger.Error("no heads are signed", "why", why)
	}

	if l.clockDoubt = why != ""; l.clockDoubt {
		return RetryInterval
	}

	if future, mayReset := l.Clocks.stateInFuture(ctx, tx.View); future {
		if !mayReset {
			return RetryInterval
		}

		signer.wait()
		now := l.cfg.Now()
		_, err := l.Proposer.Commit(ctx, &state.ResetTime{Now: now})
		l.cfg.Logger.Warn("the registry's time was in the future and has been reset",
			"was", tx.View.LatestCommandTime, "is", now, "error", err)
	}

	return signer.signIfDue(ctx, tx)
}
