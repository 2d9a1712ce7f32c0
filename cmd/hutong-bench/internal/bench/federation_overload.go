package bench

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// floodWriters is the number of writing authorities in each province. Each has one request in
	// flight.
	floodWriters = 4
	// overloadTarget is the target time for a revocation under overload, and for the recovery.
	overloadTarget = 10 * time.Second
	// idleSampleCount is the number of revocations that are timed before the load, and again after
	// it.
	idleSampleCount = 5
	// minProbeBatchSize is the minimum number of events in a timed batch, so that the batch cannot
	// use the capacity reserved for small writes.
	minProbeBatchSize = 32
	// probeInterval is the time between the starts of two revocations under load.
	probeInterval = time.Second
	// probePollInterval is the pause between two polls, which compete with the load.
	probePollInterval = 400 * time.Millisecond
)

// OverloadOptions configures MeasureOverload.
type OverloadOptions struct {
	ProvinceCounts []int
	Duration       time.Duration // of the overload, and of the measurement of the capacity
	BatchSize      int           // in events
	Progress       func(stage string)
}

// An OverloadReport is the output of `hutong-bench federation --overload`. Figures repeats the last
// row.
type OverloadReport struct {
	Bench   string            `json:"bench"`
	Figures *OverloadResult   `json:"figures"`
	Rows    []*OverloadResult `json:"overloads"`
}

// An OverloadResult is the result for one number of provinces. Revocations are timed from the first
// attempt to send them until the last node's verdict is invalid.
type OverloadResult struct {
	Provinces int `json:"provinces"`
	// Capacity is the rate accepted from writers that never pause, excluding the first third of
	// their run.
	Capacity float64 `json:"capacity_events_per_s"`
	// Offered is the rate that the writers are scheduled to send. Events that are not accepted wait
	// at the writers.
	Offered  float64 `json:"offered_events_per_s"`
	Accepted float64 `json:"accepted_events_per_s"`
	Cores    float64 `json:"busy_cores"` // CPU time divided by the duration of the overload
	Busy     int64   `json:"busy_responses"`
	Wait     float64 `json:"batch_wait_max_ms"` // from the first attempt to the receipt or the end of the load
	Samples  int     `json:"samples"`
	Before   float64 `json:"everywhere_p50_ms_before"`
	P50      float64 `json:"everywhere_p50_ms_overloaded"`
	Max      float64 `json:"everywhere_max_ms_overloaded"`
	// BatchP50 and BatchMax are the times for one revocation at the end of a batch of other
	// changes.
	BatchP50 float64 `json:"batch_everywhere_p50_ms_overloaded"`
	BatchMax float64 `json:"batch_everywhere_max_ms_overloaded"`
	// Receipt is the longest time for either kind of revocation, measured from its receipt.
	Receipt float64 `json:"receipt_everywhere_max_ms_overloaded"`
	// Drained is the time from the end of the load until every node has every log.
	Drained float64 `json:"drained_s"`
	// After is the median time for revocations, starting 10 s after the end of the load.
	After float64 `json:"everywhere_p50_ms_after"`
}

// MeasureOverload measures the capacity of a federation in this process, offers twice as much, and
// times revocations and the recovery.
func MeasureOverload(ctx context.Context, opts OverloadOptions) (*OverloadReport, error) {
	if err := validateRange("provinces", 2, MaxProvinces, opts.ProvinceCounts...); err != nil {
		return nil, err
	}

	if err := validateRange("batch", 1, statuslog.MaxEvents, opts.BatchSize); err != nil {
		return nil, err
	}

	if opts.Duration < time.Second || opts.Duration > 10*time.Minute {
		return nil, fmt.Errorf("--overload is %s, must be between 1s and 10m", opts.Duration)
	}

	r := &OverloadReport{Bench: "federation-overload"}
	for _, n := range opts.ProvinceCounts {
		r.Figures = &OverloadResult{Provinces: n}
		r.Rows = append(r.Rows, r.Figures)
		opts.Progress(fmt.Sprintf("%d provinces, start-up", n))
		err := withConnectedFederation(ctx, planProvinces(n, 1+2*floodWriters, 0), func(f *nodetest.Federation) error {
			return r.Figures.measure(ctx, f, opts)
		})
		if err != nil {
			return nil, fmt.Errorf("overloading %d provinces: %w", n, err)
		}
	}

	return r, nil
}

func (r *OverloadResult) measure(ctx context.Context, f *nodetest.Federation, opts OverloadOptions) (err error) {
	if r.Before, err = measureIdleDelay(ctx, f); err != nil {
		return err
	}

	opts.Progress("capacity")
	load := &flood{federation: f, batchSize: opts.BatchSize}
	var warmUpEvents atomic.Int64
	warmUpTimer := time.AfterFunc(opts.Duration/3, func() { warmUpEvents.Store(load.writer.ackedEvents.Load()) })
	defer warmUpTimer.Stop()

	if err := load.run(ctx, loadIssuerIndex, opts.Duration, 0); err != nil {
		return err
	}

	if err := waitDrained(ctx, f); err != nil {
		return err
	}

	r.Capacity = max(
		1,
		round(float64(load.writer.ackedEvents.Swap(0)-warmUpEvents.Load())/(opts.Duration*2/3).Seconds(), 0),
	)
	r.Offered = 2 * r.Capacity
	load.busyResponses.Store(0)
	load.maxSendDuration = 0

	opts.Progress(fmt.Sprintf("offering %.0f events per second", r.Offered))
	probe := &prober{flood: load}
	var probeGroup errgroup.Group
	probeGroup.Go(func() error { return probe.run(ctx, opts.Duration) })
	cpuBefore := selfCPUTime()
	loadEndsAt := time.Now().Add(opts.Duration)

	// Use different authorities, because the first writers do not know whether their last batch was
	// accepted.
	err = load.run(ctx, loadIssuerIndex+floodWriters, opts.Duration, r.Offered)
	r.Cores = round((selfCPUTime()-cpuBefore).Seconds()/opts.Duration.Seconds(), 2)
	r.Accepted = round(float64(load.writer.ackedEvents.Load())/opts.Duration.Seconds(), 0)
	r.Busy = load.busyResponses.Load()
	r.Wait = float64(load.maxSendDuration.Milliseconds())
	if err == nil {
		err = waitDrained(ctx, f)
	}

	r.Drained = round(time.Since(loadEndsAt).Seconds(), 1)
	probeErr := probeGroup.Wait()
	if err != nil {
		return err
	}

	if probeErr != nil {
		return probeErr
	}

	if err := delay.Sleep(ctx, overloadTarget-time.Since(loadEndsAt)); err != nil {
		return err
	}

	r.Samples = len(probe.singleLatencies)
	r.Max = float64(slices.Max(probe.singleLatencies).Milliseconds())
	r.P50, _ = probe.singleLatencies.percentiles(time.Millisecond, 0)
	r.BatchMax = float64(slices.Max(probe.batchLatencies).Milliseconds())
	r.Receipt = float64(probe.maxSinceReceipt.Milliseconds())
	r.BatchP50, _ = probe.batchLatencies.percentiles(time.Millisecond, 0)
	r.After, err = measureIdleDelay(ctx, f)
	return err
}

// measureIdleDelay returns the median propagation time of a few revocations, measured from their
// receipts, in milliseconds.
func measureIdleDelay(ctx context.Context, f *nodetest.Federation) (float64, error) {
	durations, err := timeRevocations(ctx, f, idleSampleCount)
	if err != nil {
		return 0, err
	}

	p50, _ := durations.percentiles(time.Millisecond, 0)
	return p50, nil
}

// A prober times revocations during a flood.
type prober struct {
	*flood

	latencyMu                       sync.Mutex
	singleLatencies, batchLatencies latencies // measured from the request
	maxSinceReceipt                 time.Duration
}

// run starts a revocation every probeInterval, in each province in turn. Every second revocation is
// part of a batch, and there is at least one of each kind. A province is skipped while its previous
// revocation is still propagating.
func (p *prober) run(ctx context.Context, duration time.Duration) (err error) {
	var group errgroup.Group
	provinceLocks := make([]sync.Mutex, len(p.federation.Clusters))
	for i, probeCount, deadline := 0, 0, time.Now().Add(duration); (probeCount < 2 || time.Now().Before(deadline)) &&
		err == nil; i = (i + 1) % len(provinceLocks) {
		if provinceLocks[i].TryLock() {
			batchSize := []int{1, max(p.batchSize, minProbeBatchSize)}[probeCount%2]
			probeCount++
			group.Go(func() error {
				defer provinceLocks[i].Unlock()
				return p.probeRevocation(ctx, p.federation.Clusters[i], batchSize)
			})
		}

		err = delay.Sleep(ctx, probeInterval)
	}

	if groupErr := group.Wait(); groupErr != nil {
		return groupErr
	}

	return err
}

// probeRevocation revokes a new credential in the last event of a batch, and records the time until
// every node has responded with invalid. It obeys Retry-After. Unlike timeRevocation, it polls all
// nodes at once, because each request waits for the busy cores.
func (p *prober) probeRevocation(ctx context.Context, home *localnet.Cluster, batchSize int) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	f := p.federation
	authority := f.Provinces[home.Province].Authorities[sampleIssuerIndex]
	text, handle := authority.Issue()
	events := newRevocations(p.writer.reserveHandles(batchSize-1), batchSize-1)
	for i := range events {
		events[i].Status = statuslog.StatusValid
	}

	signedBatch := authority.NextBatch(append(events, trusttest.Event(handle, statuslog.StatusRevoked))...)
	start := time.Now()
	send := func() (api.Receipt, error) { return home.Nodes[0].Client.PushBatch(ctx, authority.Token, signedBatch) }
	_, err := client.RetryWhileBusy(ctx, send)
	for isRetryable(err) && ctx.Err() == nil {
		_, err = client.RetryWhileBusy(ctx, send)
	}

	if err != nil {
		return err
	}

	acknowledgedAt := time.Now()
	isRevocation := func(r verdict.Reason) bool { return r.Finding == verdict.CredentialRevoked }
	var group errgroup.Group
	for _, n := range f.Nodes() {
		group.Go(func() error {
			return nodetest.WaitFor(ctx, n.Name+" has the revocation", func() (bool, error) {
				_ = delay.Sleep(ctx, probePollInterval) // Verify checks ctx
				v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})

				// a failed poll only adds time
				return err == nil && v.Result == verdict.Invalid && slices.ContainsFunc(v.Reasons, isRevocation), nil
			})
		})
	}

	err = group.Wait()
	p.latencyMu.Lock()
	defer p.latencyMu.Unlock()

	p.maxSinceReceipt = max(p.maxSinceReceipt, time.Since(acknowledgedAt))
	if batchSize == 1 {
		p.singleLatencies = append(p.singleLatencies, time.Since(start))
	} else {
		p.batchLatencies = append(p.batchLatencies, time.Since(start))
	}

	return err
}

// waitDrained waits until all nodes report the same size of each log.
func waitDrained(ctx context.Context, f *nodetest.Federation) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	return nodetest.WaitFor(ctx, "every node has every log", func() (bool, error) {
		sizes := map[string]uint64{}
		for _, n := range f.Nodes() {
			state, err := n.Client.Node(ctx)
			if err != nil {
				return false, err
			}

			for _, p := range state.Provinces {
				if size, seen := sizes[string(p.Province)]; seen && size != p.Log.Size {
					return false, delay.Sleep(ctx, probePollInterval)
				}

				sizes[string(p.Province)] = p.Log.Size
			}
		}

		return true, nil
	})
}

// A flood is a load of revocations from floodWriters authorities in every province.
type flood struct {
	federation    *nodetest.Federation
	batchSize     int
	writer        writer
	busyResponses atomic.Int64

	mu              sync.Mutex
	maxSendDuration time.Duration // longest time spent sending one batch
}

// run offers rate events per second nationwide for duration, or as many as possible if rate is 0,
// starting with the authority at index firstAuthority. A writer that is behind its schedule never
// pauses. At the end the writers abandon their requests.
func (f *flood) run(ctx context.Context, firstAuthority int, duration time.Duration, rate float64) error {
	ctx, cancel := context.WithTimeout(ctx, duration)
	defer cancel()

	writerCount := len(f.federation.Clusters) * floodWriters
	var gap time.Duration // between two batches nationwide
	if rate > 0 {
		gap = time.Duration(float64(f.batchSize) / rate * float64(time.Second))
	}

	var group errgroup.Group
	for i := range writerCount {
		c := f.federation.Clusters[i%len(f.federation.Clusters)]
		a := f.federation.Provinces[c.Province].Authorities[firstAuthority+i/len(f.federation.Clusters)]
		group.Go(func() error {
			dueAt := time.Now().Add(gap * time.Duration(i))
			for ; delay.Sleep(ctx, time.Until(dueAt)) == nil; dueAt = dueAt.Add(gap * time.Duration(writerCount)) {
				if err := f.send(ctx, c.Nodes[0].Client, a); err != nil && ctx.Err() == nil {
					return err
				}
			}

			return nil
		})
	}

	return group.Wait()
}

// send sends a batch and retries immediately after a busy response, as the least considerate client
// would.
func (f *flood) send(ctx context.Context, nodeClient *client.Client, authority *trusttest.Authority) error {
	signedBatch := authority.NextBatch(newRevocations(f.writer.reserveHandles(f.batchSize), f.batchSize)...)
	defer func(start time.Time) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.maxSendDuration = max(f.maxSendDuration, time.Since(start))
	}(time.Now())
	for {
		_, err := nodeClient.PushBatch(ctx, authority.Token, signedBatch)
		switch {
		case err == nil:
			f.writer.ackedEvents.Add(int64(f.batchSize))
			return nil
		case client.IsBusy(err):
			f.busyResponses.Add(1)
		case !isRetryable(err):
			return err
		}
	}
}

// Print writes the report as a table.
func (r *OverloadReport) Print(w io.Writer) {
	printRow := func(label string, valueOf func(*OverloadResult) any) {
		fmt.Fprintf(w, "%-60s", label)
		for _, row := range r.Rows {
			fmt.Fprintf(w, " %9v", valueOf(row))
		}

		fmt.Fprintln(w)
	}

	printRow("provinces", func(o *OverloadResult) any { return o.Provinces })
	printRow("capacity, events per second", func(o *OverloadResult) any { return o.Capacity })
	printRow("  offered (scheduled; the excess waits at the writers)", func(o *OverloadResult) any { return o.Offered })
	printRow("  accepted", func(o *OverloadResult) any { return o.Accepted })
	printRow(fmt.Sprintf("cores in use, of %d", coreCount()), func(o *OverloadResult) any { return o.Cores })
	printRow("busy responses", func(o *OverloadResult) any { return o.Busy })
	printRow("longest wait of a batch of the load, ms", func(o *OverloadResult) any { return o.Wait })
	printRow("single revocations timed under overload", func(o *OverloadResult) any { return o.Samples })
	printRow("  from the request until invalid everywhere, p50, ms", func(o *OverloadResult) any { return o.P50 })
	printRow("  the slowest (aim: 10000)", func(o *OverloadResult) any { return o.Max })
	printRow("a revocation in a batch, from the request, p50, ms", func(o *OverloadResult) any { return o.BatchP50 })
	printRow("  the slowest", func(o *OverloadResult) any { return o.BatchMax })
	printRow("the slowest of both from its receipt, ms (aim: 10000)", func(o *OverloadResult) any { return o.Receipt })
	printRow("from the end of the load until all are in sync, s (aim: 10)",
		func(o *OverloadResult) any { return o.Drained })
	printRow("from the receipt until invalid everywhere, before, p50, ms",
		func(o *OverloadResult) any { return o.Before })
	printRow("  10 s after the load", func(o *OverloadResult) any { return o.After })
}
