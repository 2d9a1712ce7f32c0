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
	// ErrInconclusive is returned for a run that proves nothing.
	ErrInconclusive = errors.New("the run is inconclusive")
	// ErrViolation is returned when a node gave a wrong response or lost data.
	ErrViolation = errors.New("correctness violation")
)

// Options configures a run.
type Options struct {
	Binary      string        // the hutong program
	Dir         string        // receives all files; Run does not remove it
	Seed        uint64        // selects requests and faults; timing still varies between runs
	Duration    time.Duration // how long faults are injected
	MinFaults   int           // a run with fewer faults is inconclusive
	DenseFaults bool          // shorter faults, and shorter pauses between them

	NetworkFaults bool // inject network faults; may fail with netlab.ErrUnavailable
	FullDisk      bool // fill one node's disk; may fail with netlab.ErrUnavailable
	SlowDisk      bool // delay the syncs of up to two nodes at a time; needs strace
	Restore       bool // halfway through, delete all data and restore the cluster at other addresses
	Liar          bool // let one node lie to the others
	// If ClockJumpBinary is set, clock jumps are injected. This program then runs the nodes instead
	// of Binary, and must apply ClockOffset.
	ClockJumpBinary string
}

const (
	signingWriterCount  = 3
	operatedWriterCount = 4
	readerCount         = 4

	faultFreePeriod = time.Second // duration of the load before the first fault and after the last
	warmUpTimeout   = 20 * time.Second
	recoveryTimeout = 30 * time.Second
	// minOperations is the number of acknowledged writes required before the first fault, and again
	// after it. A run needs as many reads.
	minOperations = 20
	// Faults continue for up to maxDurationFactor times Options.Duration while too few writes have
	// been acknowledged or a backup is still needed.
	maxDurationFactor = 4
)

// A Report summarizes a run.
type Report struct {
	Seed              uint64
	WritesByOutcome   map[string]int
	Reads             int
	FailedReads       int // reads without a response
	FaultsByKind      map[string]int
	LeaderFaults      int
	LogSize           uint64 // batches in the final log
	SharedWrites      int    // acknowledged writes that share a batch with others
	LinearizableReads int
	TimeToAgree       time.Duration // until all nodes agreed
	SlowestRestart    time.Duration // longest time from a node's start until it was ready
}

// TotalFaults returns the number of faults.
func (r Report) TotalFaults() (n int) {
	for _, f := range r.FaultsByKind {
		n += f
	}

	return n
}

// networkFaults returns the number of faults that dropped packets or added latency.
func (r Report) networkFaults() (n int) {
	for _, kind := range []faultKind{faultCut, faultSplit, faultOneWay, faultSlowLink, faultLossyLink} {
		n += r.FaultsByKind[string(kind)]
	}

	return n
}

// String formats the report as one line.
func (r Report) String() string {
	return fmt.Sprintf("seed %d: %v writes (%d sharing a batch), %d reads (%d linearizable, %d unanswered), %d faults %v (%d on the leader), log of %d, healed in %s, slowest restart %s",
		r.Seed, r.WritesByOutcome, r.SharedWrites, r.Reads, r.LinearizableReads, r.FailedReads, r.TotalFaults(),
		r.FaultsByKind, r.LeaderFaults, r.LogSize, r.TimeToAgree.Round(time.Millisecond),
		r.SlowestRestart.Round(time.Millisecond))
}

// Run performs one run. If the error wraps ErrViolation or ErrInconclusive, the report covers the
// run up to that point. All nodes have exited when Run returns.
func Run(ctx context.Context, opts Options) (report Report, err error) {
	report = Report{Seed: opts.Seed, WritesByOutcome: map[string]int{}, FaultsByKind: map[string]int{}}
	if opts.Dir, err = filepath.Abs(opts.Dir); err != nil {
		return report, err
	}

	c := &cluster{options: opts}
	defer func() { err = errors.Join(err, c.close()) }()

	if err := c.start(ctx); err != nil {
		return report, fmt.Errorf("starting the province: %w", err)
	}

	if opts.Liar {
		if err := c.liar.selfTest(ctx); err != nil {
			return report, err
		}
	}

	h := newHistory()
	if opts.Restore {
		opts.Duration = opts.Duration * 3 / 4 // before the restore, and again after it
		final, err := c.runAndCheck(ctx, opts, h, &report)
		if err != nil {
			return report, err
		}

		if err := c.restore(ctx, final); err != nil {
			return report, fmt.Errorf("restoring the cluster: %w", err)
		}

		h = h.afterRestore(final, c.backup)
		report.FaultsByKind[string(faultDataLoss)]++

		// the small disk and the liar stay on the old machines
		opts.Restore = false
		opts.FullDisk = false
		opts.Liar = false
	}

	if _, err := c.runAndCheck(ctx, opts, h, &report); err != nil {
		return report, err
	}

	return report, report.checkCoverage(c.options)
}

// runAndCheck records a history on the running cluster, stops the cluster and checks the history.
func (c *cluster) runAndCheck(
	ctx context.Context,
	opts Options,
	h *history,
	report *Report,
) (final finalLog, err error) {
	stats := &faultStats{report: report}
	stats.firstFaultAt.Store(math.MaxInt64)
	err = c.runClients(ctx, opts, h, stats)
	report.addHistory(h)
	if err != nil {
		return final, err
	}

	agreed, err := c.awaitRecovery(ctx, h, report)
	if err != nil {
		return final, err
	}

	if err := c.Close(); err != nil {
		return final, fmt.Errorf("%w: %w", ErrViolation, err)
	}

	if final, err = c.readFinalLog(h, agreed); err != nil {
		return final, err
	}

	report.LogSize = final.size()
	if violations := append(h.check(final), stats.staleRestartErrs...); len(violations) > 0 {
		return final, fmt.Errorf("%w: %d violations, starting with: %w",
			ErrViolation, len(violations), errors.Join(violations[:min(len(violations), 10)]...))
	}

	return final, checkLoad(stats.countAcknowledged(h))
}

// countAcknowledged counts the writes acknowledged before and after the first fault.
func (s *faultStats) countAcknowledged(h *history) (countBefore, countAfter int) {
	total := h.countAcknowledged(h.now())
	countBefore = h.countAcknowledged(time.Duration(s.firstFaultAt.Load()))
	return countBefore, total - countBefore
}

// checkLoad returns ErrInconclusive if too few writes were acknowledged before or after the first
// fault.
func checkLoad(countBefore, countAfter int) error {
	if countBefore < minOperations || countAfter < minOperations {
		return fmt.Errorf("%w: %d writes were acknowledged before the first fault and %d after it, expected at least %d each",
			ErrInconclusive, countBefore, countAfter, minOperations)
	}

	return nil
}

// runClients runs the clients: first without faults, then with faults, and then without faults
// again.
func (c *cluster) runClients(ctx context.Context, opts Options, h *history, stats *faultStats) error {
	loadCtx, stopLoad := context.WithCancel(ctx)
	var clients sync.WaitGroup
	sharedWorkload := &workload{cluster: c, history: h}
	for i := range signingWriterCount + operatedWriterCount + readerCount {
		worker := &caller{workload: sharedWorkload, id: i, rng: newRand(opts.Seed, i)}
		request := worker.read
		if i < signingWriterCount {
			request = worker.writeSigned
		} else if i < signingWriterCount+operatedWriterCount {
			request = worker.writeOperated
		}

		clients.Go(func() {
			for loadCtx.Err() == nil {
				request(loadCtx)
			}
		})
	}

	poll(ctx, faultFreePeriod, warmUpTimeout, func() bool { return h.receiptCount.Load() >= minOperations })
	err := c.injectFaults(ctx, opts, h, stats)
	if err == nil {
		err = c.CheckAlive()
	}

	if err == nil {
		err = delay.Sleep(ctx, faultFreePeriod)
	}

	stopLoad()
	clients.Wait()
	stats.backgroundTasks.Wait()
	return err
}

// injectFaults runs the injectors for opts.Duration, or longer if a slow machine has acknowledged
// too few writes by then.
func (c *cluster) injectFaults(ctx context.Context, opts Options, h *history, stats *faultStats) error {
	ctx, cancel := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	pauseMillis := 900
	faultMillis := 1800
	if opts.DenseFaults {
		pauseMillis = 150
		faultMillis = 650
	}

	newInjector := func(stream int) *injector {
		return &injector{c, h, stats, newRand(opts.Seed, stream), pauseMillis, faultMillis}
	}
	for i, family := range []struct {
		enabled            bool
		minPause, maxPause int // in milliseconds
		inject             func(*injector, context.Context) error
	}{
		{true, pauseMillis / 8, pauseMillis, (*injector).signalNode},
		{true, pauseMillis / 8, pauseMillis, (*injector).signalNode},
		{opts.NetworkFaults, pauseMillis / 8, pauseMillis, (*injector).disruptNetwork},
		{opts.FullDisk, pauseMillis, 4 * pauseMillis, (*injector).fillDisk},
		{opts.ClockJumpBinary != "", pauseMillis / 8, pauseMillis, (*injector).jumpClock},
		{opts.Liar, pauseMillis / 8, pauseMillis, (*injector).injectLies},
		{opts.SlowDisk, pauseMillis, 4 * pauseMillis, (*injector).slowDownDisk},
		{opts.SlowDisk, pauseMillis, 4 * pauseMillis, (*injector).slowDownDisk},
	} {
		if family.enabled {
			group.Go(func() error {
				return newInjector(1000+i).injectRepeatedly(ctx, family.minPause, family.maxPause, family.inject)
			})
		}
	}

	var isBackupDone atomic.Bool
	if opts.Restore {
		stats.backgroundTasks.Go(func() {
			newInjector(2000).saveBackup(ctx, opts.Duration/2)
			isBackupDone.Store(true)
		})
	}

	start := time.Now()
	poll(ctx, opts.Duration/10, maxDurationFactor*opts.Duration, func() bool {
		_, countAfter := stats.countAcknowledged(h)
		hasRunEnough := time.Since(start) >= opts.Duration && countAfter >= minOperations
		return hasRunEnough && (!opts.Restore || isBackupDone.Load())
	})

	cancel()
	return group.Wait()
}

func newRand(seed uint64, stream int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(stream))) }

// awaitRecovery waits until all nodes agree, and then reads every handle at one of the nodes.
func (c *cluster) awaitRecovery(ctx context.Context, h *history, report *Report) (agreedState, error) {
	start := time.Now()
	agreed, err := c.waitForAgreement(ctx)
	if err != nil {
		return agreed, fmt.Errorf("waiting for recovery: %w: %w", err, ErrViolation)
	}

	report.TimeToAgree = max(report.TimeToAgree, time.Since(start))
	handles := h.handlesBySubject()
	return agreed, localnet.Parallel(c.nodes, func(n *node) error {
		for _, eventHandle := range handles {
			if int(eventHandle[0])%clusterSize != n.index {
				continue
			}

			r := h.beginRead(n, eventHandle)
			r.appliedIndex = agreed.appliedIndex
			if err := h.finishRead(ctx, n, &r, client.Local()); err != nil {
				return fmt.Errorf("reading the log at node %s: %w", n.Name, err)
			}
		}

		return nil
	})
}

// addHistory counts the operations of a finished history.
func (r *Report) addHistory(h *history) {
	for _, w := range h.writes {
		if !w.isRestored() {
			r.WritesByOutcome[w.outcome.String()]++
		}
	}

	for _, op := range h.reads {
		if op.isLinearizable {
			r.LinearizableReads++
		}
	}

	r.Reads += len(h.reads)
	r.FailedReads += int(h.failedReadCount.Load())
	r.SharedWrites += h.countSharedWrites()
}

// checkCoverage returns ErrInconclusive if the run lacked reads or any of the requested faults.
func (r Report) checkCoverage(opts Options) error {
	switch {
	case r.TotalFaults() < max(opts.MinFaults, 1):
		return fmt.Errorf("%w: injected %d faults, expected at least %d",
			ErrInconclusive, r.TotalFaults(), max(opts.MinFaults, 1))
	case r.LeaderFaults == 0:
		return fmt.Errorf("%w: no fault hit the leader", ErrInconclusive)
	case r.Reads < minOperations:
		return fmt.Errorf("%w: completed %d reads, expected at least %d", ErrInconclusive, r.Reads, minOperations)
	case r.LinearizableReads < minOperations:
		return fmt.Errorf("%w: completed %d linearizable reads, expected at least %d",
			ErrInconclusive, r.LinearizableReads, minOperations)
	case opts.NetworkFaults && r.networkFaults() == 0:
		return fmt.Errorf("%w: no packet was lost", ErrInconclusive)
	case opts.FullDisk && r.FaultsByKind[string(faultFullDisk)] == 0:
		return fmt.Errorf("%w: the disk was never full", ErrInconclusive)
	case opts.SlowDisk && r.FaultsByKind[string(faultSlowDisk)] == 0:
		return fmt.Errorf("%w: no sync was delayed", ErrInconclusive)
	case opts.Liar && r.FaultsByKind[string(faultLie)] == 0:
		return fmt.Errorf("%w: no lie was told", ErrInconclusive)
	case opts.ClockJumpBinary != "" && r.FaultsByKind[string(faultClockJump)] == 0:
		return fmt.Errorf("%w: no clock ever jumped", ErrInconclusive)
	}

	return nil
}
