package replica

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

const (
	// recheckInterval is how often a node revisits a finished generation that is not in force yet: leaves may have arrived, or other nodes
	// may have finished.
	recheckInterval = 200 * time.Millisecond
	// backoffFactor multiplies the time spent on a rejected statement to give the province's backoff. Invalid statements therefore cost at
	// most a tenth of one core.
	backoffFactor = 9

	callMaking = "making"
)

// Leader lists the operations that a maker needs on the leader.
type Leader struct {
	// Propose commits a command. It fails on a follower.
	Propose func(ctx context.Context, command any) (state.Reply, error)
	// Lock keeps trust lists of a province from being adopted until unlock is called.
	Lock func(ctx context.Context, code trust.Province) (unlock func(), err error)
}

// A maker builds the next generation of a status log after a compaction, in the background on every node. The cluster switches to it
// once a majority has the same result. It is safe for concurrent use.
type maker struct {
	core *Replica
	wake chan struct{} // signals new work

	mu    sync.Mutex
	all   []*state.Builder
	sweep []trust.Province // provinces with dropped batches to delete

	backoff map[trust.Province]time.Time // the end of each province's backoff; owned by run
}

// newMaker returns an idle maker and registers its call.
func newMaker(core *Replica) *maker {
	m := &maker{core: core, wake: make(chan struct{}, 1), backoff: map[trust.Province]time.Time{}}
	transport.Handle(core.calls.Table(), callMaking, m.serve)
	return m
}

// set replaces the pending builders and sweeps.
func (m *maker) set(all []*state.Builder, sweep []trust.Province) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all, m.sweep = all, sweep
	if len(all)+len(sweep) > 0 {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}

func (m *maker) get() ([]*state.Builder, []trust.Province) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all, m.sweep
}

// end stops all builders from writing.
func (m *maker) end() {
	all, _ := m.get()
	for _, g := range all {
		g.End()
	}
}

// An outcome is a node's result for one compaction statement.
type outcome struct {
	_    struct{} `cbor:",toarray"`
	Done bool
	Root trust.Digest
	Code trust.RefusalCode // set if the statement is rejected
}

// A outcomeRequest asks for a node's outcome.
type outcomeRequest struct {
	_     struct{} `cbor:",toarray"`
	Since uint64   // index of the entry with the statement
}

func (m *maker) serve(_ context.Context, _ string, q outcomeRequest) (outcome, error) {
	all, _ := m.get()
	for _, g := range all {
		if g.Since == q.Since {
			return outcomeOf(g), nil
		}
	}
	return outcome{}, nil
}

func outcomeOf(g *state.Builder) outcome {
	root, refusal, done := g.Outcome()
	if refusal != nil {
		return outcome{Done: done, Code: refusal.Code}
	}
	return outcome{Done: done, Root: root}
}

// MakeGenerations builds generations until ctx is done. An error means that the state of this node is unreliable.
func (r *Replica) MakeGenerations(ctx context.Context, leader Leader) error {
	return r.life.CheckDisk(r.maker.run(ctx, r.store, leader))
}

func (m *maker) run(ctx context.Context, disk *store.Store, leader Leader) error {
	for ctx.Err() == nil {
		all, sweep := m.get()
		for _, g := range all {
			if err := m.build(ctx, disk, g); ctx.Err() != nil {
				return nil
			} else if err != nil {
				return fmt.Errorf("building generation %d of the log of %s: %w", g.Statement.New.Generation, g.Province, err)
			}
			if m.core.Leads() {
				m.change(ctx, g, leader)
			}
		}
		if m.core.Leads() {
			for _, code := range sweep {
				if _, err := leader.Propose(ctx, &state.SweepLog{Province: code}); err != nil {
					m.core.cfg.Logger.Debug("deleting the batches that a compaction dropped", "province", code, "error", err)
				}
			}
		}
		var recheck <-chan time.Time
		if len(all)+len(sweep) > 0 {
			recheck = time.After(recheckInterval)
		}
		select {
		case <-m.wake:
		case <-recheck:
		case <-ctx.Done():
		}
	}
	return nil
}

// build advances g to the end of the stored log.
func (m *maker) build(ctx context.Context, disk *store.Store, g *state.Builder) error {
	begun := time.Now()
	if begun.Before(m.backoff[g.Province]) {
		return nil
	}
	held := m.core.source.View().Provinces[g.Province] // all of it is copied below
	for more := true; more && ctx.Err() == nil; {
		var err error
		if more, err = g.Advance(disk, ctx.Err); err != nil {
			return err
		}
	}
	_, refusal, _ := g.Outcome()
	if refusal != nil && m.backoff[g.Province].Before(begun) {
		m.backoff[g.Province] = time.Now().Add(backoffFactor * time.Since(begun))
	}
	if refusal != nil || held == nil || g.Counted(held) || ctx.Err() != nil {
		return nil
	}
	v, err := disk.View()
	if err != nil {
		return err
	}
	defer v.Close()
	return g.Count(v, held)
}

// change proposes to switch to a generation, or to abandon it, once a majority has this node's outcome.
func (m *maker) change(ctx context.Context, g *state.Builder, leader Leader) {
	own := outcomeOf(g)
	if !own.Done || !m.majorityAgrees(ctx, g.Since, own) {
		return
	}
	unlock, err := leader.Lock(ctx, g.Province) // a new trust list would force a recount during apply
	if err != nil {
		return
	}
	defer unlock()
	c := &state.ChangeGeneration{Province: g.Province, Since: g.Since}
	_, refusal, _ := g.Outcome()
	if held := m.core.source.View().Provinces[g.Province]; refusal == nil && held != nil && !g.Counted(held) {
		return // the next round counts it
	}
	if refusal != nil {
		c.Code, c.Detail = refusal.Code, refusal.Detail
	}
	if _, err := leader.Propose(ctx, c); err != nil {
		m.core.cfg.Logger.Debug("a log has not switched its generation yet", "province", g.Province, "error", err)
		return
	}
	if refusal != nil {
		m.core.cfg.Logger.Warn("a compaction is rejected", "province", g.Province, "generation", g.Statement.New.Generation, "why", refusal)
		return
	}
	m.core.cfg.Logger.Info("a log switched to a new generation", "province", g.Province, "generation", g.Statement.New.Generation, "dropped", g.Statement.Leaves())
}

// majorityAgrees reports whether a majority of the voters has the same outcome as this node.
func (m *maker) majorityAgrees(ctx context.Context, since uint64, own outcome) bool {
	voters := m.core.Voters()
	outcomes := transport.Poll(ctx, voters, func(ctx context.Context, id string) (outcome, error) {
		if id == m.core.cfg.NodeID {
			return own, nil
		}
		return transport.Ask[outcome](ctx, m.core.calls, id, callMaking, outcomeRequest{Since: since})
	})
	maps.DeleteFunc(outcomes, func(_ string, o outcome) bool { return o != own })
	return len(outcomes) >= Majority(voters)
}
