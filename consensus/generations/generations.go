// Package generations makes the next generation of a log after a compaction, on every node, beside all else that it does. The cluster changes over once
// most nodes have come to the same.
package generations

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/calls"
	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/settings"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

const (
	// makingInterval is how often a node looks at a generation that it has made and that is not in force: leaves may have come, and
	// other nodes may have come as far.
	recheckInterval = 200 * time.Millisecond
	// refusedShare is how many times as long as a refused statement took a province waits until its next one is looked at: whoever
	// signs what nobody may take costs the others a tenth of one core at most.
	backoffFactor = 9

	callMaking = "making"
)

// Config is what a Maker needs of its node.
type Config struct {
	Self   string          // the id of this node
	Voters func() []string // the ids of the nodes with a vote
	Leads  func() bool     // reports whether this node leads
	Source *reading.Source
	Logger *slog.Logger
	Calls  *calls.Endpoint
}

// Leader lists the operations that a Maker needs on the leader.
type Leader struct {
	// Propose proposes a command that only a leader may.
	Propose func(ctx context.Context, command any) (state.Reply, error)
	// Lock keeps trust lists of a province from being adopted until unlock is called.
	Lock func(ctx context.Context, code trust.Province) (unlock func(), err error)
}

// A Maker makes what the state asks for.
type Maker struct {
	cfg  Config
	wake chan struct{} // receives when there is something new to do

	mu    sync.Mutex
	all   []*state.Builder
	sweep []trust.Province // whose dropped batches are still to be removed

	backoff map[trust.Province]time.Time // until when nothing is made of a province's log; of the goroutine that makes
}

// New returns an idle Maker and registers its call.
func New(cfg Config) *Maker {
	m := &Maker{cfg: cfg, wake: make(chan struct{}, 1), backoff: map[trust.Province]time.Time{}}
	calls.Handle(cfg.Calls.Table(), callMaking, m.serve)
	return m
}

// Set replaces what is to be made by what the machine has now.
func (m *Maker) Set(all []*state.Builder, sweep []trust.Province) {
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

func (m *Maker) get() ([]*state.Builder, []trust.Province) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all, m.sweep
}

// End makes sure that nothing more is written.
func (m *Maker) End() {
	all, _ := m.get()
	for _, g := range all {
		g.End()
	}
}

// An Answer is what a node has made.
type outcome struct {
	_    struct{} `cbor:",toarray"`
	Done bool
	Root trust.Digest
	Code trust.RefusalCode // why the statement is refused; empty: it is not
}

// A Question asks what a node has made of the statement that an entry took.
type request struct {
	_     struct{} `cbor:",toarray"`
	Since uint64   // index of the entry
}

// Answer answers another node.
func (m *Maker) serve(_ context.Context, _ string, q request) (outcome, error) {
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

// Run builds generations until ctx is done. An error means that the state of this node is unreliable.
func (m *Maker) Run(ctx context.Context, disk *store.Store, leader Leader) error {
	for ctx.Err() == nil {
		all, sweep := m.get()
		for _, g := range all {
			if err := m.build(ctx, disk, g); ctx.Err() != nil {
				return nil
			} else if err != nil {
				return fmt.Errorf("building generation %d of the log of %s: %w", g.Statement.New.Generation, g.Province, err)
			}
			if m.cfg.Leads() {
				m.change(ctx, g, leader)
			}
		}
		if m.cfg.Leads() {
			for _, code := range sweep {
				if _, err := leader.Propose(ctx, &state.SweepLog{Province: code}); err != nil {
					m.cfg.Logger.Debug("deleting the batches that a compaction dropped", "province", code, "error", err)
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

// makeOne brings g as far as the log is held.
func (m *Maker) build(ctx context.Context, disk *store.Store, g *state.Builder) error {
	begun := time.Now()
	if begun.Before(m.backoff[g.Province]) {
		return nil
	}
	held := m.cfg.Source.View().Provinces[g.Province] // all of it is copied below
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

// change has the cluster change over to a generation, or give it up, once this node and most others have come to the same.
func (m *Maker) change(ctx context.Context, g *state.Builder, leader Leader) {
	own := outcomeOf(g)
	if !own.Done || !m.majorityAgrees(ctx, g.Since, own) {
		return
	}
	unlock, err := leader.Lock(ctx, g.Province) // no other trust list comes in between, under which applying would have to count anew
	if err != nil {
		return
	}
	defer unlock()
	c := &state.ChangeGeneration{Province: g.Province, Since: g.Since}
	_, refusal, _ := g.Outcome()
	if held := m.cfg.Source.View().Provinces[g.Province]; refusal == nil && held != nil && !g.Counted(held) {
		return // it is counted when this comes round again
	}
	if refusal != nil {
		c.Code, c.Detail = refusal.Code, refusal.Detail
	}
	if _, err := leader.Propose(ctx, c); err != nil {
		m.cfg.Logger.Debug("a log does not change its generation yet", "province", g.Province, "error", err)
		return
	}
	if refusal != nil {
		m.cfg.Logger.Warn("a compaction is refused", "province", g.Province, "generation", g.Statement.New.Generation, "why", refusal)
		return
	}
	m.cfg.Logger.Info("a log is in another generation", "province", g.Province, "generation", g.Statement.New.Generation, "dropped", g.Statement.Leaves())
}

// majorityAgrees reports whether a majority of the voters has the same outcome as this node.
func (m *Maker) majorityAgrees(ctx context.Context, since uint64, own outcome) bool {
	voters := m.cfg.Voters()
	outcomes := calls.Poll(ctx, voters, func(ctx context.Context, id string) (outcome, error) {
		if id == m.cfg.Self {
			return own, nil
		}
		return calls.Ask[outcome](ctx, m.cfg.Calls, id, callMaking, request{Since: since})
	})
	maps.DeleteFunc(outcomes, func(_ string, o outcome) bool { return o != own })
	return len(outcomes) >= settings.Majority(voters)
}
