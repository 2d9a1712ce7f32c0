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

// A Leader holds the components that are active while this node is the leader. Its fields do not
// change after New, and are safe for concurrent use.
type Leader struct {
	ClockMonitor *ClockMonitor
	Proposer     *Proposer
	EventSigner  *EventSigner
	Recoverer    *Recoverer

	// Barrier waits until the entries of earlier leaders are applied. Tests replace it before Run.
	Barrier func(context.Context) error

	cfg            replica.Config
	replica        *replica.Replica
	backlogLimiter *backlog.Limiter
}

// New connects the parts and registers their calls. It starts nothing.
func New(cfg replica.Config, rep *replica.Replica, limiter *backlog.Limiter) *Leader {
	clockMonitor := newClockMonitor(cfg, rep)
	proposer := newProposer(cfg, rep, clockMonitor)
	return &Leader{
		ClockMonitor:   clockMonitor,
		Proposer:       proposer,
		EventSigner:    newEventSigner(cfg, proposer, limiter),
		Recoverer:      NewRecoverer(cfg, rep.StateSource(), proposer),
		Barrier:        rep.Barrier,
		cfg:            cfg,
		replica:        rep,
		backlogLimiter: limiter,
	}
}

// MemberManager is what the leader's loop needs of the membership.
type MemberManager interface {
	// RunAutopilot promotes stable members until ctx is done.
	RunAutopilot(ctx context.Context)
	// IsElectable reports whether a voter could win an election now.
	IsElectable(ctx context.Context, id string) bool
}

// A leaderLoop is the state of one call of Run.
type leaderLoop struct {
	*Leader
	memberManager  MemberManager
	isClockInDoubt bool      // if true, the problem has already been logged
	lastHandoverAt time.Time // time of the last attempt
}

// Run performs the leader's duties whenever this node is elected: it waits for the entries of
// earlier leaders, recovers, signs heads and runs autopilot. It returns nil when ctx is done or the
// node is closed, and the reason when the node stops.
func (l *Leader) Run(ctx context.Context, m MemberManager) error {
	return (&leaderLoop{Leader: l, memberManager: m}).run(ctx)
}

func (l *leaderLoop) run(ctx context.Context) error {
	for {
		select {
		case isLeader := <-l.replica.Raft().LeaderCh():
			l.replica.NotifyChanged()

			// Retry on a timer, because no election signals the end of a transient failure.
			for ; isLeader; isLeader = l.replica.IsLeaderAfter(ctx, RetryInterval) {
				err := l.lead(ctx)
				if err == nil {
					break
				}

				l.cfg.Logger.Warn("the leader loop ended early", "error", err)
			}
		case <-ctx.Done():
			return nil
		case <-l.replica.Supervisor().Context().Done():
			return l.replica.Supervisor().Failure()
		}
	}
}

// lead performs the leader's duties. It returns nil when this node loses leadership or shuts down.
func (l *leaderLoop) lead(ctx context.Context) error {
	defer l.Proposer.setReady(false)

	var wg sync.WaitGroup
	defer wg.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	startAutopilot := sync.OnceFunc(func() { wg.Go(func() { l.memberManager.RunAutopilot(ctx) }) })
	signer := newHeadSigner(l.Leader)
	defer signer.waitForAttempt()

	for l.replica.IsLeader() && ctx.Err() == nil && l.replica.Supervisor().CheckRunning() == nil {
		if err := replica.CheckFormatSupported(l.replica.StateSource().View()); err != nil {
			l.cfg.Logger.Error("this node is the leader of its cluster but cannot accept writes", "error", err)
			// wait first, because the other nodes may be outdated too
			for l.replica.IsLeaderAfter(ctx, 10*l.cfg.ElectionTimeout) {
				l.replica.StepDown()
			}

			break
		}

		if !l.Proposer.IsReady() {
			signer.waitForAttempt()
			if err := l.Barrier(ctx); err != nil {
				return fmt.Errorf("waiting for the entries of earlier leaders: %w", err)
			}

			l.Proposer.setReady(true)
			l.Recoverer.checkPeersForLostHeads(ctx) // before anything is signed
		}

		startAutopilot()
		l.maybeHandOverLeadership(ctx, signer.collectAttemptResult())
		changedCh := l.replica.StateSource().Changed()
		wait := l.runDueTasks(ctx, signer)
		select {
		case <-changedCh:
		case <-signer.attemptEnded():
		case <-time.After(wait):
		case <-l.replica.Raft().LeaderCh(): // leadership may have been lost and regained
			l.Proposer.setReady(false)
			l.replica.NotifyChanged()
		case <-ctx.Done():
		case <-l.replica.Supervisor().Context().Done():
		}
	}

	return nil
}

// runDueTasks does the work that is due and returns the time until more work is due, provided that
// the state does not change.
func (l *leaderLoop) runDueTasks(ctx context.Context, signer *headSigner) time.Duration {
	tx := l.replica.StateSource().ReadTx()
	defer tx.Close()

	if tx.View.Recovery != nil {
		signer.waitForAttempt()
		return l.Recoverer.runRound(ctx, tx)
	}

	if tx.View.National == nil {
		return time.Minute
	}

	clockProblem := l.ClockMonitor.PeerSkewProblem(tx.View)
	if clockProblem != "" && !l.isClockInDoubt {
		l.cfg.Logger.Error("cannot sign heads", "why", clockProblem)
	}

	if l.isClockInDoubt = clockProblem != ""; l.isClockInDoubt {
		return RetryInterval
	}

	if isInFuture, mayReset := l.ClockMonitor.isStateInFuture(ctx, tx.View); isInFuture {
		if !mayReset {
			return RetryInterval
		}

		signer.waitForAttempt()
		now := l.cfg.Now()
		_, err := l.Proposer.Commit(ctx, &state.ResetTime{Now: now})
		l.cfg.Logger.Warn("the registry's time was in the future and has been reset",
			"was", tx.View.LatestCommandTime, "is", now, "error", err)
	}

	return signer.signIfDue(ctx, tx)
}
