// Package generations makes the next generation of a log after a compaction, on every node, beside all else that it does. The cluster changes over once
// most nodes have come to the same.
package generations

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

const (
	// makingInterval is how often a node looks at a generation that it has made and that is not in force: leaves may have come, and
	// other nodes may have come as far.
	makingInterval = 200 * time.Millisecond
	// refusedShare is how many times as long as a refused statement took a province waits until its next one is looked at: whoever
	// signs what nobody may take costs the others a tenth of one core at most.
	refusedShare = 9
	// answerWithin is how long another node has to say what it has made.
	answerWithin = 2 * time.Second
)

// Config is what a Maker needs of its node.
type Config struct {
	Self   string          // the id of this node
	Voters func() []string // the ids of the nodes with a vote
	Leads  func() bool     // reports whether this node leads
	Source *reading.Source
	Logger *slog.Logger
	// Ask asks another node, whose Answer it returns.
	Ask func(ctx context.Context, id string, q Question) (Answer, error)
	// Propose proposes a command that only a leader may.
	Propose func(ctx context.Context, command any) (state.Reply, error)
	// Lock keeps trust lists of a province from being adopted until unlock is called.
	Lock func(ctx context.Context, code trust.Province) (unlock func(), err error)
}

// A Maker makes what the state asks for.
type Maker struct {
	cfg  Config
	news chan struct{} // receives when there is something new to do

	mu    sync.Mutex
	all   []*state.Builder
	sweep []trust.Province // whose dropped batches are still to be removed

	rest map[trust.Province]time.Time // until when nothing is made of a province's log; of the goroutine that makes
}

// New returns a maker with nothing to do.
func New(cfg Config) *Maker { return &Maker{cfg: cfg, news: make(chan struct{}, 1)} }

// Set replaces what is to be made by what the machine has now.
func (m *Maker) Set(all []*state.Builder, sweep []trust.Province) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all, m.sweep = all, sweep
	if len(all)+len(sweep) > 0 {
		select {
		case m.news <- struct{}{}:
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
type Answer struct {
	_    struct{} `cbor:",toarray"`
	Done bool
	Root trust.Digest
	Code trust.RefusalCode // why the statement is refused; empty: it is not
}

// A Question asks what a node has made of the statement that an entry took.
type Question struct {
	_     struct{} `cbor:",toarray"`
	Since uint64   // index of the entry
}

// Answer answers another node.
func (m *Maker) Answer(_ context.Context, _ string, q Question) (Answer, error) {
	all, _ := m.get()
	for _, g := range all {
		if g.Since == q.Since {
			return outcomeOf(g), nil
		}
	}
	return Answer{}, nil
}

func outcomeOf(g *state.Builder) Answer {
	root, refusal, done := g.Outcome()
	if refusal != nil {
		return Answer{Done: done, Code: refusal.Code}
	}
	return Answer{Done: done, Root: root}
}

// Run makes generations until ctx ends. An error means that the state of this node cannot be relied on.
func (m *Maker) Run(ctx context.Context, disk *store.Store) error {
	for ctx.Err() == nil {
		again, err := m.makeOnce(ctx, disk)
		if err != nil && ctx.Err() == nil {
			return err
		}
		m.pause(ctx, again)
	}
	return nil
}

// pause waits for something new, or, if there is something to look at again, for makingInterval.
func (m *Maker) pause(ctx context.Context, again bool) {
	var due <-chan time.Time
	if again {
		t := time.NewTimer(makingInterval)
		defer t.Stop()
		due = t.C
	}
	select {
	case <-m.news:
	case <-due:
	case <-ctx.Done():
	}
}

// makeOnce does what can be done now and reports whether there is anything to look at again.
func (m *Maker) makeOnce(ctx context.Context, disk *store.Store) (again bool, err error) {
	all, sweep := m.get()
	leads := m.cfg.Leads()
	for _, g := range all {
		if err := m.makeOne(ctx, disk, g); err != nil {
			return false, fmt.Errorf("making generation %d of the log of %s: %w", g.Statement.New.Generation, g.Province, err)
		}
		if leads {
			m.change(ctx, g)
		}
	}
	for _, code := range sweep {
		if leads {
			if _, err := m.cfg.Propose(ctx, &state.SweepLog{Province: code}); err != nil {
				m.cfg.Logger.Debug("removing what a compaction dropped", "province", code, "error", err)
			}
		}
	}
	return len(all)+len(sweep) > 0, nil
}

// makeOne brings g as far as the log is held.
func (m *Maker) makeOne(ctx context.Context, disk *store.Store, g *state.Builder) error {
	begun := time.Now()
	if begun.Before(m.rest[g.Province]) {
		return nil
	}
	d := m.cfg.Source.Reading()
	d.Close()
	held := d.View.Provinces[g.Province] // all of it is copied below
	for more := true; more && ctx.Err() == nil; {
		var err error
		if more, err = g.Advance(disk, ctx.Err); err != nil {
			return err
		}
	}
	_, refusal, _ := g.Outcome()
	if refusal != nil && m.rest[g.Province].Before(begun) {
		if m.rest == nil {
			m.rest = map[trust.Province]time.Time{}
		}
		m.rest[g.Province] = time.Now().Add(refusedShare * time.Since(begun))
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
func (m *Maker) change(ctx context.Context, g *state.Builder) {
	own := outcomeOf(g)
	if !own.Done || !m.mostMade(ctx, g.Since, own) {
		return
	}
	unlock, err := m.cfg.Lock(ctx, g.Province) // no other trust list comes in between, under which applying would have to count anew
	if err != nil {
		return
	}
	defer unlock()
	d := m.cfg.Source.Reading()
	d.Close()
	c := &state.ChangeGeneration{Province: g.Province, Since: g.Since}
	_, refusal, _ := g.Outcome()
	if held := d.View.Provinces[g.Province]; refusal == nil && held != nil && !g.Counted(held) {
		return // it is counted when this comes round again
	}
	if refusal != nil {
		c.Code, c.Detail = refusal.Code, refusal.Detail
	}
	if _, err := m.cfg.Propose(ctx, c); err != nil {
		m.cfg.Logger.Debug("a log does not change its generation yet", "province", g.Province, "error", err)
		return
	}
	if refusal != nil {
		m.cfg.Logger.Warn("a compaction is refused", "province", g.Province, "generation", g.Statement.New.Generation, "why", refusal)
		return
	}
	m.cfg.Logger.Info("a log is in another generation", "province", g.Province, "generation", g.Statement.New.Generation, "dropped", g.Statement.Leaves())
}

// mostMade reports whether a majority of the voters, this node included, has come to the same.
func (m *Maker) mostMade(ctx context.Context, since uint64, own Answer) bool {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	voters, self, same := 0, 0, 0 // same: of the others, under mu
	for _, id := range m.cfg.Voters() {
		voters++
		if id == m.cfg.Self {
			self = 1
			continue
		}
		asking.Go(func() {
			there, err := m.cfg.Ask(ctx, id, Question{Since: since})
			mu.Lock()
			defer mu.Unlock()
			if err == nil && there == own {
				same++
			}
		})
	}
	asking.Wait()
	return 2*(self+same) > voters
}
