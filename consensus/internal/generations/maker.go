// Package generations takes a status log into its next generation after a compaction: it builds that generation in the background,
// switches to it and deletes what was dropped. The nodes of a cluster and a mirror use it alike.
package generations

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

const (
	// recheckInterval is how often a node revisits a finished generation that is not in force yet: leaves may have arrived, or other nodes
	// may have finished.
	recheckInterval = 200 * time.Millisecond
	// backoffFactor multiplies the time spent on a rejected statement to give the province's backoff. Invalid statements therefore cost at
	// most a tenth of one core.
	backoffFactor = 9
)

// Leader lists what a Maker needs to put its results in force.
type Leader struct {
	// Leads reports whether this node may propose commands now.
	Leads func() bool
	// Agreed reports whether enough nodes have the same outcome for the statement in the entry at index since.
	Agreed func(ctx context.Context, since uint64, own Outcome) bool
	// Propose commits a command. It fails on a follower.
	Propose func(ctx context.Context, command any) (state.Reply, error)
	// Lock keeps trust lists of a province from being adopted until unlock is called.
	Lock func(ctx context.Context, code trust.Province) (unlock func(), err error)
}

// A Maker builds the next generation of a status log after a compaction, in the background on every node. The cluster switches to it
// once a majority has the same result. It is safe for concurrent use.
type Maker struct {
	source *state.Source
	log    *slog.Logger
	wake   chan struct{} // signals new work

	mu    sync.Mutex
	all   []*state.Builder
	sweep []trust.Province // provinces with dropped batches to delete

	backoff map[trust.Province]time.Time // the end of each province's backoff; owned by Run
}

// NewMaker returns an idle maker for the state that source shows.
func NewMaker(source *state.Source, log *slog.Logger) *Maker {
	return &Maker{source: source, log: log, wake: make(chan struct{}, 1), backoff: map[trust.Province]time.Time{}}
}

// Set replaces the pending builders and sweeps.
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

// End stops all builders from writing.
func (m *Maker) End() {
	all, _ := m.get()
	for _, g := range all {
		g.End()
	}
}

// An Outcome is a node's result for one compaction statement.
type Outcome struct {
	_    struct{} `cbor:",toarray"`
	Done bool
	Root trust.Digest
	Code trust.RefusalCode // set if the statement is rejected
}

// Outcome returns the result for the statement in the entry at index since. It is zero if that generation is not being built.
func (m *Maker) Outcome(since uint64) Outcome {
	all, _ := m.get()
	for _, g := range all {
		if g.Since == since {
			return outcomeOf(g)
		}
	}
	return Outcome{}
}

func outcomeOf(g *state.Builder) Outcome {
	root, refusal, done := g.Outcome()
	if refusal != nil {
		return Outcome{Done: done, Code: refusal.Code}
	}
	return Outcome{Done: done, Root: root}
}

// Run builds generations until ctx is done. An error means that the state is unreliable.
func (m *Maker) Run(ctx context.Context, disk *store.Store, leader Leader) error {
	for ctx.Err() == nil {
		all, sweep := m.get()
		for _, g := range all {
			if err := m.build(ctx, disk, g); ctx.Err() != nil {
				return nil
			} else if err != nil {
				return fmt.Errorf("building generation %d of the log of %s: %w", g.Statement.New.Generation, g.Province, err)
			}
			if leader.Leads() {
				m.change(ctx, g, leader)
			}
		}
		if leader.Leads() {
			for _, code := range sweep {
				if _, err := leader.Propose(ctx, &state.SweepLog{Province: code}); err != nil {
					m.log.Debug("deleting the batches that a compaction dropped", "province", code, "error", err)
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
func (m *Maker) build(ctx context.Context, disk *store.Store, g *state.Builder) error {
	begun := time.Now()
	if begun.Before(m.backoff[g.Province]) {
		return nil
	}
	held := m.source.View().Provinces[g.Province] // all of it is copied below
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
func (m *Maker) change(ctx context.Context, g *state.Builder, leader Leader) {
	own := outcomeOf(g)
	if !own.Done || !leader.Agreed(ctx, g.Since, own) {
		return
	}
	unlock, err := leader.Lock(ctx, g.Province) // a new trust list would force a recount during apply
	if err != nil {
		return
	}
	defer unlock()
	c := &state.ChangeGeneration{Province: g.Province, Since: g.Since}
	_, refusal, _ := g.Outcome()
	if held := m.source.View().Provinces[g.Province]; refusal == nil && held != nil && !g.Counted(held) {
		return // the next round counts it
	}
	if refusal != nil {
		c.Code, c.Detail = refusal.Code, refusal.Detail
	}
	if _, err := leader.Propose(ctx, c); err != nil {
		m.log.Debug("a log has not switched its generation yet", "province", g.Province, "error", err)
		return
	}
	if refusal != nil {
		m.log.Warn("a compaction is rejected", "province", g.Province, "generation", g.Statement.New.Generation, "why", refusal)
		return
	}
	m.log.Info("a log switched to a new generation", "province", g.Province, "generation", g.Statement.New.Generation, "dropped", g.Statement.Leaves())
}
