package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/heads"
	"github.com/hutong-project/hutong/consensus/state"
)

const (
	// clockInterval is how often a leader whose clock is in doubt looks at it again.
	clockInterval = time.Second

	// leadAgain is how long a leader waits that could not begin to lead.
	leadAgain = time.Second
)

// Run does what falls to the leader, as often as this node is it, until ctx ends, the registry is closed (nil in
// both cases) or the node stops (the reason).
func (r *Registry) Run(ctx context.Context) error {
	following, unfollow := context.WithCancel(ctx)
	var followed sync.WaitGroup
	followed.Go(func() { r.followUp(following) })
	defer followed.Wait()
	defer unfollow()
	for {
		select {
		case leader := <-r.raft.LeaderCh():
			r.readings.Announce()
			if !leader {
				continue
			}
			for err := r.lead(ctx); err != nil; err = r.lead(ctx) {
				r.cfg.Logger.Warn("leading ended early", "error", err)
				if !r.leadsAfter(ctx, leadAgain) {
					break // the next leadership is announced like the first
				}
			}
		case <-ctx.Done():
			return nil
		case <-r.done:
			return nil
		case <-r.stopped:
			return r.failed()
		}
	}
}

// leadsAfter waits and reports whether this node still leads then. What kept it from leading, such as a Raft that was too
// busy to take a barrier, may have passed, and no election would tell.
func (r *Registry) leadsAfter(ctx context.Context, wait time.Duration) bool {
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
		return false
	case <-r.done:
		return false
	case <-r.stopped:
		return false
	}
	_, _, self := r.Leader()
	return self
}

// lead cuts and signs heads while this node leads. A head that an earlier leader left unsigned comes first.
func (r *Registry) lead(ctx context.Context) error {
	if r.outdated() != nil {
		r.standAside(ctx)
		return nil
	}
	defer r.settled.Store(false)
	signer := r.newSigner()
	var land func()
	defer func() {
		if land != nil {
			land()
		}
	}()
	for {
		if err := r.settle(ctx); err != nil {
			return err
		}
		if land == nil {
			land = r.fly(ctx)
		}
		changed := r.Changed()
		wait := r.leadStep(ctx, signer)
		t := time.NewTimer(wait)
		select {
		case <-changed:
		case <-t.C:
		case <-r.raft.LeaderCh(): // it may have been lost and won again
			r.settled.Store(false)
			r.readings.Announce()
		case <-ctx.Done():
		case <-r.done:
		case <-r.stopped:
		}
		t.Stop()
		if _, _, self := r.Leader(); !self || ctx.Err() != nil || r.usable() != nil {
			return nil
		}
		if r.outdated() != nil {
			r.standAside(ctx)
			return nil
		}
	}
}

// settle makes sure that what earlier leaders had agreed is applied here before this one judges anything, and that the
// connected peers hold no own head that the state lacks before this one signs anything.
func (r *Registry) settle(ctx context.Context) error {
	if r.settled.Load() {
		return nil
	}
	if err := r.barrier(ctx); err != nil {
		return fmt.Errorf("waiting for the entries of earlier leaders: %w", err)
	}
	r.settled.Store(true)
	r.settler.Greet(ctx)
	return nil
}

// leadStep does what is due on the leader, and returns how long to wait until something is again, if nothing changes.
func (r *Registry) leadStep(ctx context.Context, signer *heads.Signer) time.Duration {
	d := r.Reading()
	defer d.Close()
	if d.View.Recovering != nil {
		return r.settler.Step(ctx, d)
	}
	if d.View.National == nil {
		return time.Minute
	}
	if why := r.clocks.Doubt(d.View); why != "" {
		if r.inDoubt.CompareAndSwap(false, true) {
			r.cfg.Logger.Error("no heads are signed", "why", why)
		}
		return clockInterval
	}
	r.inDoubt.Store(false)
	r.mendTime(ctx, d.View)
	return signer.Cut(ctx, d)
}

func (r *Registry) newSigner() *heads.Signer {
	return heads.New(heads.Config{
		Keys: r.cfg.HeadKeys, Source: r.Source, Clock: r.cfg.Clock, Patience: r.patience(), Logger: r.cfg.Logger, Propose: r.lone,
		Compare: func(ctx context.Context, entry uint64) {
			r.begin(func() { r.agreement.Compare(context.WithoutCancel(ctx), entry) })
		},
	})
}

// lone proposes what only a leader may, without handing it to another one.
func (r *Registry) lone(ctx context.Context, body any) (state.Reply, error) {
	reply, err := r.propose(ctx, body)
	if err == nil {
		err = reply.Err()
	}
	if err == nil && reply.Outcome == state.Moved {
		err = errors.New("the national list changed meanwhile")
	}
	return reply, err
}
