package leader

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
)

// RetryInterval is how soon a leader tries again when its barrier failed or its clock is in doubt.
const RetryInterval = time.Second

// Config lists the parts that the leader drives.
type Config struct {
	Settings  replica.Config
	Life      *replica.Supervisor
	Node      *replica.Node
	Source    *state.Source
	Agreement *replica.Agreement
	Proposer  *Proposer
	Clocks    *Clocks
	Recoverer *Recoverer
	Barrier   func(context.Context) error // waits until the entries of earlier leaders are applied
	Autopilot func(context.Context)       // runs until the context is done
	Announce  func()                      // signals a change of leadership to readers
	Delay     func() time.Duration        // see signerConfig
	// Electable reports whether a voter could win an election now.
	Electable func(ctx context.Context, id string) bool
}

type leader struct {
	Config
	log        *slog.Logger
	clockDoubt bool      // already logged
	handedOver time.Time // last attempt
}

// Run performs the leader's duties whenever this node is elected. It returns nil when ctx is done or the node is closed, and the reason
// when the node stops.
func Run(ctx context.Context, cfg Config) error {
	l := &leader{Config: cfg, log: cfg.Settings.Logger}
	for {
		select {
		case leads := <-l.Node.Raft().LeaderCh():
			l.Announce()
			for ; leads; leads = l.Node.LeadsAfter(ctx, RetryInterval) { // no election signals the end of a transient failure
				err := l.lead(ctx)
				if err == nil {
					break
				}
				l.log.Warn("leading ended early", "error", err)
			}
		case <-ctx.Done():
			return nil
		case <-l.Life.Context().Done():
			return l.Life.Failure()
		}
	}
}

// lead returns nil when this node loses leadership or ends.
func (l *leader) lead(ctx context.Context) error {
	defer l.Proposer.SetReady(false)
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	startAutopilot := sync.OnceFunc(func() { wg.Go(func() { l.Autopilot(ctx) }) })
	signer := newSigner(signerConfig{
		Keys: l.Settings.HeadKeys, Source: l.Source, Clock: l.Settings.Clock, Timeout: l.Settings.Timeout(), Logger: l.log,
		Propose: l.Proposer.Commit, Compare: l.compare, Delay: l.Delay,
	})
	defer signer.Wait()
	for l.Node.Leads() && ctx.Err() == nil && l.Life.Usable() == nil {
		if err := replica.Outdated(l.Source.View()); err != nil {
			l.log.Error("this node leads its cluster and accepts no writes", "error", err)
			for l.Node.LeadsAfter(ctx, 10*l.Settings.ElectionTimeout) { // not at once: the others may be outdated too
				l.Node.StepDown()
			}
			break
		}
		if !l.Proposer.Ready() {
			signer.Wait()
			if err := l.Barrier(ctx); err != nil {
				return fmt.Errorf("waiting for the entries of earlier leaders: %w", err)
			}
			l.Proposer.SetReady(true)
			l.Recoverer.CheckPeers(ctx) // before anything is signed
		}
		startAutopilot()
		l.handOver(ctx, signer.Collect())
		changed := l.Source.Changed()
		wait := l.step(ctx, signer)
		select {
		case <-changed:
		case <-signer.Finished():
		case <-time.After(wait):
		case <-l.Node.Raft().LeaderCh(): // leadership may have been lost and regained
			l.Proposer.SetReady(false)
			l.Announce()
		case <-ctx.Done():
		case <-l.Life.Context().Done():
		}
	}
	return nil
}

func (l *leader) compare(ctx context.Context, entry uint64) {
	l.Life.Go(func() error {
		l.Agreement.Compare(context.WithoutCancel(ctx), entry)
		return nil
	})
}

// step does the work that is due and returns the time until the next step, provided that the state does not change.
func (l *leader) step(ctx context.Context, signer *signer) time.Duration {
	d := l.Source.Reading()
	defer d.Close()
	if d.View.Recovering != nil {
		signer.Wait()
		return l.Recoverer.Step(ctx, d)
	}
	if d.View.National == nil {
		return time.Minute
	}
	why := l.Clocks.Doubt(d.View)
	if why != "" && !l.clockDoubt {
		l.log.Error("no heads are signed", "why", why)
	}
	if l.clockDoubt = why != ""; l.clockDoubt {
		return RetryInterval
	}
	if future, mayReset := l.Clocks.StateInFuture(ctx, d.View); future {
		if !mayReset {
			return RetryInterval
		}
		signer.Wait()
		now := l.Settings.Now()
		_, err := l.Proposer.Commit(ctx, &state.ResetTime{Now: now})
		l.log.Warn("the registry's time was in the future and has been reset", "was", d.View.Newest, "is", now, "error", err)
	}
	return signer.Cut(ctx, d)
}
