package chaos

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
)

var (
	// ErrVoid is returned for a run that proves nothing.
	ErrVoid = errors.New("the run is void")
	// ErrWrong is returned when a node gave a wrong response or lost data.
	ErrWrong = errors.New("the history cannot be explained")
)

// Options configures a run.
type Options struct {
	Binary string        // the hutong program
	Dir    string        // receives all files; Run does not remove it
	Seed   uint64        // selects requests and faults; timing still varies between runs
	For    time.Duration // how long faults are injected
	Faults int           // a run with fewer faults is void
	Dense  bool          // shorter faults, and shorter pauses between them

	Cuts     bool   // inject network faults; may fail with netlab.ErrUnavailable
	FullDisk bool   // fill one node's disk; may fail with netlab.ErrUnavailable
	SlowDisk bool   // delay the syncs of up to two nodes at a time; needs strace
	Restore  bool   // halfway through, delete all data and restore the cluster at other addresses
	Liar     bool   // let one node lie to the others
	Clocks   string // if set, inject clock jumps; this program runs the nodes instead of Binary and must follow ClockOf
}

const (
	signers         = 3
	operatedWriters = 4
	readers         = 4

	calm       = time.Second // of load before the first fault and after the last
	warmWithin = 20 * time.Second
	healWithin = 30 * time.Second
	// acknowledged writes required before the first fault, and again after it
	least = 20
	// faults last up to this multiple of Options.For while too few writes are acknowledged, or a
	// backup is still wanted
	maxStretch = 4
)

// A Report summarizes a run.
type Report struct {
	Seed      uint64
	Writes    map[string]int // calls by outcome
	Reads     int
	Missed    int // reads without a response
	Faults    map[string]int
	OnLeader  int
	Log       uint64        // batches in the final log
	Shared    int           // acknowledged writes that share a batch with others
	Linear    int           // linearizable reads
	Healed    time.Duration // until all nodes agreed
	Recovered time.Duration // longest time from a node's start until it was ready
}

// Total returns the number of faults.
func (r Report) Total() (n int) {
	for _, f := range r.Faults {
		n += f
	}

	return n
}

// networkFaults returns the number of faults that dropped packets or added latency.
func (r Report) networkFaults() (n int) {
	for _, kind := range []fault{cut, split, oneWay, slow, lossy} {
		n += r.Faults[string(kind)]
	}

	return n
}

// String formats the report as one line.
func (r Report) String() string {
	return fmt.Sprintf(
		"seed %d: %v writes (%d sharing a batch), %d reads (%d linearizable, %d unanswered), %d faults %v (%d on the leader), log of %d, healed in %s, slowest restart %s",
		r.Seed,
		r.Writes,
		r.Shared,
		r.Reads,
		r.Linear,
		r.Missed,
		r.Total(),
		r.Faults,
		r.OnLeader,
		r.Log,
		r.Healed.Round(time.Millisecond),
		r.Recovered.Round(time.Millisecond),
	)
}

// Run performs one run. If the error wraps ErrWrong or ErrVoid, the report covers the run up to
// that point. All nodes have exited when Run returns.
func Run(ctx context.Context, o Options) (report Report, err error) {
	report = Report{Seed: o.Seed, Writes: map[string]int{}, Faults: map[string]int{}}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return report, err
	}

	c := &cluster{options: o}
	defer func() { err = errors.Join(err, c.close()) }()

	if err := c.start(ctx); err != nil {
		return report, fmt.Errorf("starting the province: %w", err)
	}

	if o.Liar {
		if err := c.liar.control(ctx); err != nil {
			return report, err
		}
	}

	h := newHistory()
	if o.Restore {
		o.For = o.For * 3 / 4 // before the restore, and again after it
		e, err := c.play(ctx, o, h, &report)
		if err != nil {
			return report, err
		}

		if err := c.restore(ctx, e); err != nil {
			return report, fmt.Errorf("restoring the cluster: %w", err)
		}

		h = h.after(e, c.saved)
		report.Faults[string(loss)]++

		// the small disk and the liar stay on the old machines
		o.Restore = false
		o.FullDisk = false
		o.Liar = false
	}

	if _, err := c.play(ctx, o, h, &report); err != nil {
		return report, err
	}

	return report, report.checkCoverage(c.options)
}

// play records a history on the running cluster, stops the cluster and checks the history.
func (c *cluster) play(ctx context.Context, o Options, h *history, report *Report) (e finalLog, err error) {
	t := &faultStats{report: report}
	t.first.Store(math.MaxInt64)
	err = c.drive(ctx, o, h, t)
	report.add(h)
	if err != nil {
		return e, err
	}

	a, err := c.heal(ctx, h, report)
	if err != nil {
		return e, err
	}

	if err := c.Close(); err != nil {
		return e, fmt.Errorf("%w: %w", ErrWrong, err)
	}

	if e, err = c.readFinalLog(h, a); err != nil {
		return e, err
	}

	report.Log = e.size()
	if wrong := append(h.check(e), t.stale...); len(wrong) > 0 {
		return e, fmt.Errorf("%w: %d violations, starting with: %w",
			ErrWrong, len(wrong), errors.Join(wrong[:min(len(wrong), 10)]...))
	}

	return e, checkLoad(t.acknowledged(h))
}

// acknowledged counts the writes acknowledged before and after the first fault.
func (t *faultStats) acknowledged(h *history) (before, after int) {
	total := h.acknowledged(h.now())
	before = h.acknowledged(time.Duration(t.first.Load()))
	return before, total - before
}

// checkLoad returns ErrVoid if too few writes were acknowledged before or after the first fault.
func checkLoad(before, after int) error {
	if before < least || after < least {
		return fmt.Errorf("%w: %d writes were acknowledged before the first fault and %d after it, want %d each",
			ErrVoid, before, after, least)
	}

	return nil
}

// drive runs the clients: first alone, then with faults, and then alone again.
func (c *cluster) drive(ctx context.Context, o Options, h *history, t *faultStats) error {
	load, stopLoad := context.WithCancel(ctx)
	var clients sync.WaitGroup
	shared := &workload{cluster: c, history: h}
	for i := range signers + operatedWriters + readers {
		one := &caller{workload: shared, number: i, rng: source(o.Seed, i)}
		request := one.read
		if i < signers {
			request = one.writeSigned
		} else if i < signers+operatedWriters {
			request = one.writeOperated
		}

		clients.Go(func() {
			for load.Err() == nil {
				request(load)
			}
		})
	}

	poll(ctx, calm, warmWithin, func() bool { return h.receipts.Load() >= least })
	err := c.inject(ctx, o, h, t)
	if err == nil {
		err = c.CheckAlive()
	}

	if err == nil {
		err = delay.Sleep(ctx, calm)
	}

	stopLoad()
	clients.Wait()
	t.pending.Wait()
	return err
}

// inject runs the injectors for o.For, or longer if a slow machine has acknowledged too few writes
// by then.
func (c *cluster) inject(ctx context.Context, o Options, h *history, t *faultStats) error {
	ctx, cancel := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	pause := 900
	last := 1800
	if o.Dense {
		pause = 150
		last = 650
	}

	newInjector := func(stream int) *injector { return &injector{c, h, t, source(o.Seed, stream), pause, last} }
	for i, f := range []struct {
		enabled     bool
		least, most int // pause in milliseconds
		inject      func(*injector, context.Context) error
	}{
		{true, pause / 8, pause, (*injector).signal},
		{true, pause / 8, pause, (*injector).signal},
		{o.Cuts, pause / 8, pause, (*injector).disrupt},
		{o.FullDisk, pause, 4 * pause, (*injector).fillDisk},
		{o.Clocks != "", pause / 8, pause, (*injector).jumpClock},
		{o.Liar, pause / 8, pause, (*injector).lie},
		{o.SlowDisk, pause, 4 * pause, (*injector).slowDisk},
		{o.SlowDisk, pause, 4 * pause, (*injector).slowDisk},
	} {
		if f.enabled {
			group.Go(func() error { return newInjector(1000+i).repeat(ctx, f.least, f.most, f.inject) })
		}
	}

	var saved atomic.Bool
	if o.Restore {
		t.pending.Go(func() {
			newInjector(2000).save(ctx, o.For/2)
			saved.Store(true)
		})
	}

	start := time.Now()
	poll(ctx, o.For/10, maxStretch*o.For, func() bool {
		_, after := t.acknowledged(h)
		return time.Since(start) >= o.For && after >= least && (!o.Restore || saved.Load())
	})

	cancel()
	return group.Wait()
}

func source(seed uint64, stream int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(stream))) }

// heal waits until all nodes agree, and then reads every handle at one of the nodes.
func (c *cluster) heal(ctx context.Context, h *history, report *Report) (agreement, error) {
	start := time.Now()
	a, err := c.agree(ctx)
	if err != nil {
		return a, fmt.Errorf("healing: %w: %w", err, ErrWrong)
	}

	report.Healed = max(report.Healed, time.Since(start))
	handles := h.handles()
	return a, localnet.Parallel(c.nodes, func(n *node) error {
		for _, one := range handles {
			if int(one[0])%nodes != n.number {
				continue
			}

			r := h.beginRead(n, one)
			r.applied = a.applied
			if err := h.finishRead(ctx, n, &r, client.Local()); err != nil {
				return fmt.Errorf("reading the log at node %s: %w", n.Name, err)
			}
		}

		return nil
	})
}

// add counts the operations of a finished history.
func (r *Report) add(h *history) {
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
	r.Missed += int(h.missed.Load())
	r.Shared += h.shared()
}

// checkCoverage returns ErrVoid if the run lacked reads or any of the requested faults.
func (r Report) checkCoverage(o Options) error {
	switch {
	case r.Total() < max(o.Faults, 1):
		return fmt.Errorf("%w: %d faults, want %d", ErrVoid, r.Total(), max(o.Faults, 1))
	case r.OnLeader == 0:
		return fmt.Errorf("%w: no fault hit the leader", ErrVoid)
	case r.Reads < least:
		return fmt.Errorf("%w: %d reads, want %d", ErrVoid, r.Reads, least)
	case r.Linear < least:
		return fmt.Errorf("%w: %d linearizable reads, want %d", ErrVoid, r.Linear, least)
	case o.Cuts && r.networkFaults() == 0:
		return fmt.Errorf("%w: no packet was lost", ErrVoid)
	case o.FullDisk && r.Faults[string(full)] == 0:
		return fmt.Errorf("%w: the disk was never full", ErrVoid)
	case o.SlowDisk && r.Faults[string(slowSync)] == 0:
		return fmt.Errorf("%w: no sync was delayed", ErrVoid)
	case o.Liar && r.Faults[string(lie)] == 0:
		return fmt.Errorf("%w: no lie was told", ErrVoid)
	case o.Clocks != "" && r.Faults[string(jump)] == 0:
		return fmt.Errorf("%w: no clock ever jumped", ErrVoid)
	}

	return nil
}
