package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/client"
)

var (
	// ErrVoid is returned for a run that proves nothing.
	ErrVoid = errors.New("the run is void")
	// ErrWrong is returned when a node said what it must not say, or lost something.
	ErrWrong = errors.New("the history cannot be explained")
)

// Options say how a run goes.
type Options struct {
	Binary string        // the hutong program
	Dir    string        // a folder for everything; it stays
	Seed   uint64        // of who does what to whom; what the nodes make of it differs from run to run
	For    time.Duration // how long faults are injected
	Faults int           // fewer make the run void
	Dense  bool          // shorter faults, and shorter pauses between them

	Cuts     bool   // cut and harm the network between the nodes, too; ErrNoRight where that cannot be done
	FullDisk bool   // fill the disk of one node, too; ErrNoRight where that cannot be done
	Restore  bool   // in the middle, take all data from all nodes, and restore them elsewhere from a backup
	Liar     bool   // let one node lie to the others
	Clocks   string // a program that runs nodes in place of Binary and follows ClockOf, so that their clocks can jump, too; "": none
}

func (o Options) pace() pace {
	if o.Dense {
		return pace{pause: 150, last: 650}
	}
	return pace{pause: 900, last: 1800}
}

const (
	signers, askers, readers = 3, 4, 4
	tormentors               = 2
	calm                     = time.Second // before the first fault, and after the last one
	warmWithin               = 20 * time.Second
	least                    = 20 // acknowledged writes before the first fault, and after it
	healWithin               = 30 * time.Second
	patient                  = 4 // times as long as asked may faults go on where too little is acknowledged
)

// A Report says what a run was.
type Report struct {
	Seed      uint64
	Writes    map[string]int // calls by outcome
	Reads     int
	Missed    int // reads without an answer
	Faults    map[string]int
	OnLeader  int
	Log       uint64        // batches in the end
	Shared    int           // acknowledged writes that share a batch with others
	Linear    int           // linearizable reads
	Healed    time.Duration // until all nodes held the same state
	Recovered time.Duration // the slowest node, from its start until it was ready
}

// Total is the number of faults.
func (r Report) Total() (n int) {
	for _, f := range r.Faults {
		n += f
	}
	return n
}

// severed is the number of faults of the network.
func (r Report) severed() (n int) {
	for _, kind := range []fault{cut, split, oneWay, slow, lossy} {
		n += r.Faults[string(kind)]
	}
	return n
}

// String is one line.
func (r Report) String() string {
	return fmt.Sprintf("seed %d: %v writes (%d sharing a batch), %d reads (%d linearizable, %d unanswered), %d faults %v (%d on the leader), log of %d, healed in %s, slowest restart %s",
		r.Seed, r.Writes, r.Shared, r.Reads, r.Linear, r.Missed, r.Total(), r.Faults, r.OnLeader, r.Log, r.Healed.Round(time.Millisecond), r.Recovered.Round(time.Millisecond))
}

// Run makes one run. The error wraps ErrWrong or ErrVoid where it is about what the run showed; the report is then
// filled as far as the run went. All nodes have ended when it returns.
func Run(ctx context.Context, o Options) (report Report, err error) {
	asked := o
	report = Report{Seed: o.Seed, Writes: map[string]int{}, Faults: map[string]int{}}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return report, err
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return report, err
	}
	c, err := found(ctx, o)
	if c != nil {
		defer func() { err = errors.Join(err, c.close()) }()
	}
	if err != nil {
		return report, fmt.Errorf("founding a province: %w", err)
	}
	h := newHistory()
	if o.Restore {
		o.For = o.For * 3 / 4 // before, and after
		e, err := c.play(ctx, o, h, &report)
		if err != nil {
			return report, err
		}
		if h, err = c.restore(ctx, h, e); err != nil {
			return report, fmt.Errorf("restoring the cluster: %w", err)
		}
		report.Faults[string(loss)]++
		o.Restore, o.FullDisk = false, false // the small disk is gone
	}
	if _, err := c.play(ctx, o, h, &report); err != nil {
		return report, err
	}
	return report, report.proves(asked)
}

// play lets a history happen and checks it. All nodes run when it begins, and have ended when it returns without an error.
func (c *cluster) play(ctx context.Context, o Options, h *history, report *Report) (end, error) {
	t, err := c.drive(ctx, o, h)
	t.describe(report, h)
	if err != nil {
		return end{}, err
	}
	a, err := c.heal(ctx, h, report)
	if err != nil {
		return end{}, err
	}
	if err := c.stop(); err != nil {
		return end{}, fmt.Errorf("%w: %w", ErrWrong, err)
	}
	e, err := c.end(h, a)
	if err != nil {
		return e, err
	}
	report.Log = e.size()
	report.Shared += h.shared()
	if wrong := append(h.check(e), t.rejoined...); len(wrong) > 0 {
		return e, fmt.Errorf("%w: %d findings, the first: %w", ErrWrong, len(wrong), errors.Join(wrong[:min(len(wrong), 10)]...))
	}
	before := h.acknowledged(t.first)
	return e, loaded(before, h.acknowledged(h.now())-before)
}

// loaded returns an error where too few writes were acknowledged before the first fault or after it.
func loaded(before, after int) error {
	if before < least || after < least {
		return fmt.Errorf("%w: %d writes were acknowledged before the first fault and %d after it, want %d each", ErrVoid, before, after, least)
	}
	return nil
}

// drive lets clients and faults run side by side, then only the clients for a moment, then ends both.
func (c *cluster) drive(ctx context.Context, o Options, h *history) (*tally, error) {
	t := &tally{fired: map[fault]int{}}
	work, done := context.WithCancel(ctx)
	defer done()
	clients, work := errgroup.WithContext(work)
	r := &recent{}
	for i := range signers + askers + readers {
		one := &caller{cluster: c, history: h, recent: r, number: i, rng: source(o.Seed, i)}
		act := one.look
		if i < signers {
			act = one.sign
		} else if i < signers+askers {
			act = one.ask
		}
		clients.Go(func() error {
			for work.Err() == nil {
				if err := act(work); err != nil {
					return err
				}
			}
			return nil
		})
	}
	h.warmUp(ctx)
	torment, end := context.WithCancel(ctx)
	defer end()
	go func() {
		endure(torment, o.For, func() int { return h.acknowledged(h.now()) - h.acknowledged(t.begun()) })
		end()
	}()
	tormenting, torment := errgroup.WithContext(torment)
	harm := func(stream int, act func(t *tormentor, ctx context.Context) error) {
		one := &tormentor{cluster: c, history: h, tally: t, pace: o.pace(), rng: source(o.Seed, stream)}
		tormenting.Go(func() error { return act(one, torment) })
	}
	for i := range tormentors {
		harm(1000+i, (*tormentor).torment)
	}
	if o.Cuts {
		harm(2000, (*tormentor).sever)
	}
	if o.FullDisk {
		harm(3000, (*tormentor).fillUp)
	}
	if o.Clocks != "" {
		harm(4000, (*tormentor).jumpClocks)
	}
	if o.Restore {
		harm(5000, func(t *tormentor, ctx context.Context) error { return t.save(ctx, o.For/2) })
	}
	if o.Liar {
		harm(6000, (*tormentor).lies)
	}
	err := tormenting.Wait()
	if err == nil {
		err = c.ended()
	}
	select { // what was broken is whole again; the clients go on for a moment
	case <-ctx.Done():
	case <-time.After(calm):
	}
	done()
	t.asking.Wait()
	return t, errors.Join(err, clients.Wait(), ctx.Err())
}

// endure returns after a while, and not before enough was acknowledged under faults: on a slow machine that may take several times as long.
func endure(ctx context.Context, while time.Duration, acknowledged func() int) {
	again := time.NewTicker(while / 10)
	defer again.Stop()
	for begun := time.Now(); time.Since(begun) < while || acknowledged() < least && time.Since(begun) < patient*while; {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		}
	}
}

// warmUp lets the clients work undisturbed: until enough was acknowledged, also on a slow machine.
func (h *history) warmUp(ctx context.Context) {
	again := time.NewTicker(calm)
	defer again.Stop()
	for begun := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		}
		if h.acknowledged(h.now()) >= least || time.Since(begun) > warmWithin {
			return
		}
	}
}

func source(seed uint64, stream int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(stream))) }

// heal waits until all nodes hold the same state, and reads every handle once more, each at one node.
func (c *cluster) heal(ctx context.Context, h *history, report *Report) (agreement, error) {
	healing := time.Now()
	a, err := c.agree(ctx, healWithin)
	if err != nil {
		return a, fmt.Errorf("healing: %w: %w", err, ErrWrong)
	}
	report.Healed = max(report.Healed, time.Since(healing))
	seen := map[handle]bool{}
	for _, w := range h.writes {
		for _, one := range w.handles() {
			seen[one] = true
		}
	}
	asked := make([][]handle, len(c.nodes))
	for one := range seen {
		i := int(one[0]) % len(c.nodes)
		asked[i] = append(asked[i], one)
	}
	var asking errgroup.Group
	for i, n := range c.nodes {
		asking.Go(func() error {
			for _, one := range asked[i] {
				r := read{node: i, handle: one, applied: a.applied, life: n.now(), call: h.now()}
				if err := n.status(ctx, &r, client.Local()); err != nil {
					return fmt.Errorf("reading the log at node %s: %w", n.id, err)
				}
				r.ret = h.now()
				h.saw(r)
			}
			return nil
		})
	}
	return a, asking.Wait()
}

// describe puts what happened into the report.
func (t *tally) describe(r *Report, h *history) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for kind, n := range t.fired {
		r.Faults[string(kind)] += n
	}
	r.OnLeader += t.leaders
	if len(t.recovery) > 0 {
		r.Recovered = max(r.Recovered, slices.Max(t.recovery))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.writes {
		if !w.restored() {
			r.Writes[w.outcome.String()]++
		}
	}
	for _, one := range h.reads {
		if one.linear {
			r.Linear++
		}
	}
	r.Reads += len(h.reads)
	r.Missed += h.missed
}

// proves returns why the run is void, or nil.
func (r Report) proves(o Options) error {
	switch {
	case r.Total() < max(o.Faults, 1):
		return fmt.Errorf("%w: %d faults, want %d", ErrVoid, r.Total(), max(o.Faults, 1))
	case r.OnLeader == 0:
		return fmt.Errorf("%w: no fault hit the leader", ErrVoid)
	case r.Reads < least:
		return fmt.Errorf("%w: %d reads, want %d", ErrVoid, r.Reads, least)
	case r.Linear < least:
		return fmt.Errorf("%w: %d linearizable reads, want %d", ErrVoid, r.Linear, least)
	case o.Cuts && r.severed() == 0:
		return fmt.Errorf("%w: no packet was lost", ErrVoid)
	case o.FullDisk && r.Faults[string(full)] == 0:
		return fmt.Errorf("%w: the disk was never full", ErrVoid)
	case o.Liar && r.Faults[string(lie)] == 0:
		return fmt.Errorf("%w: no lie was told", ErrVoid)
	case o.Clocks != "" && r.Faults[string(jump)] == 0:
		return fmt.Errorf("%w: no clock ever jumped", ErrVoid)
	}
	return nil
}
