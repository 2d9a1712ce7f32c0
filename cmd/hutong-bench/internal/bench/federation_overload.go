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
	// authorities in each province, each with one request in flight
	floodWriters = 4
	// the aim for a revocation under overload, and for the recovery
	calmWithin = 10 * time.Second
	// revocations before and after the load
	quietSamples = 5
	// least events of a timed batch, so that it cannot use the room for small writes
	probeBatch = 32
	// between the starts of two revocations under load
	probeGap = time.Second
	// between two polls, which compete with the load
	probePause = 400 * time.Millisecond
)

// OverloadOptions configures Overloaded.
type OverloadOptions struct {
	Provinces []int
	Duration  time.Duration // of the overload, and of the measurement of the capacity
	Batch     int           // events
	Progress  func(stage string)
}

// An OverloadReport is the output of `hutong-bench federation --overload`. Figures repeats the last
// row.
type OverloadReport struct {
	Bench   string      `json:"bench"`
	Figures *Overload   `json:"figures"`
	Rows    []*Overload `json:"overloads"`
}

// An Overload is the result for one number of provinces. Revocations are timed from the first
// attempt to send them until the last node's verdict is invalid.
type Overload struct {
	Provinces int `json:"provinces"`
	// accepted from writers that never pause, after a third of their time
	Capacity float64 `json:"capacity_events_per_s"`
	// the writers' schedule; what is not accepted waits at the writers
	Offered  float64 `json:"offered_events_per_s"`
	Accepted float64 `json:"accepted_events_per_s"`
	Cores    float64 `json:"busy_cores"` // CPU time over the time of the overload
	Busy     int64   `json:"busy_responses"`
	Wait     float64 `json:"batch_wait_max_ms"` // from the first attempt to the receipt or the end of the load
	Samples  int     `json:"samples"`
	Before   float64 `json:"everywhere_p50_ms_before"`
	P50      float64 `json:"everywhere_p50_ms_overloaded"`
	Max      float64 `json:"everywhere_max_ms_overloaded"`
	// of one revocation at the end of a batch of other changes
	BatchP50 float64 `json:"batch_everywhere_p50_ms_overloaded"`
	BatchMax float64 `json:"batch_everywhere_max_ms_overloaded"`
	// of both kinds, from the receipt
	Receipt float64 `json:"receipt_everywhere_max_ms_overloaded"`
	// from the end of the load until every node has every log
	Drained float64 `json:"drained_s"`
	// starting 10 s after the end of the load
	After float64 `json:"everywhere_p50_ms_after"`
}

// Overloaded measures the capacity of a federation in this process, offers twice as much, and times
// revocations and the recovery.
func Overloaded(ctx context.Context, o OverloadOptions) (*OverloadReport, error) {
	if err := inRange("provinces", 2, MaxProvinces, o.Provinces...); err != nil {
		return nil, err
	}

	if err := inRange("batch", 1, statuslog.MaxEvents, o.Batch); err != nil {
		return nil, err
	}

	if o.Duration < time.Second || o.Duration > 10*time.Minute {
		return nil, fmt.Errorf("--overload %s, want 1s to 10m", o.Duration)
	}

	r := &OverloadReport{Bench: "federation-overload"}
	for _, n := range o.Provinces {
		r.Figures = &Overload{Provinces: n}
		r.Rows = append(r.Rows, r.Figures)
		o.Progress(fmt.Sprintf("%d provinces, start-up", n))
		err := withProvinces(ctx, n, 1+2*floodWriters, 0, func(f *nodetest.Federation) error {
			return r.Figures.measure(ctx, f, o)
		})
		if err != nil {
			return nil, fmt.Errorf("overloading %d provinces: %w", n, err)
		}
	}

	return r, nil
}

func (r *Overload) measure(ctx context.Context, f *nodetest.Federation, o OverloadOptions) (err error) {
	if r.Before, err = quietDelay(ctx, f); err != nil {
		return err
	}

	o.Progress("capacity")
	l := &flood{f: f, batch: o.Batch}
	var early atomic.Int64
	warm := time.AfterFunc(o.Duration/3, func() { early.Store(l.writer.events.Load()) })
	defer warm.Stop()

	if err := l.run(ctx, loadingIssuer, o.Duration, 0); err != nil {
		return err
	}

	if err := waitDrained(ctx, f); err != nil {
		return err
	}

	r.Capacity = max(1, round(float64(l.writer.events.Swap(0)-early.Load())/(o.Duration*2/3).Seconds(), 0))
	r.Offered = 2 * r.Capacity
	l.busy.Store(0)
	l.longest = 0

	o.Progress(fmt.Sprintf("offering %.0f events per second", r.Offered))
	p := &prober{flood: l}
	var probes errgroup.Group
	probes.Go(func() error { return p.run(ctx, o.Duration) })
	cpu := cpuTime()
	end := time.Now().Add(o.Duration)

	// the first writers do not know whether their last batch counted
	err = l.run(ctx, loadingIssuer+floodWriters, o.Duration, r.Offered)
	r.Cores = round((cpuTime()-cpu).Seconds()/o.Duration.Seconds(), 2)
	r.Accepted = round(float64(l.writer.events.Load())/o.Duration.Seconds(), 0)
	r.Busy = l.busy.Load()
	r.Wait = float64(l.longest.Milliseconds())
	if err == nil {
		err = waitDrained(ctx, f)
	}

	r.Drained = round(time.Since(end).Seconds(), 1)
	probeErr := probes.Wait()
	if err != nil {
		return err
	}

	if probeErr != nil {
		return probeErr
	}

	if err := delay.Sleep(ctx, calmWithin-time.Since(end)); err != nil {
		return err
	}

	r.Samples = len(p.singles)
	r.Max = float64(slices.Max(p.singles).Milliseconds())
	r.P50, _ = p.singles.percentiles(time.Millisecond, 0)
	r.BatchMax = float64(slices.Max(p.batches).Milliseconds())
	r.Receipt = float64(p.fromReceipt.Milliseconds())
	r.BatchP50, _ = p.batches.percentiles(time.Millisecond, 0)
	r.After, err = quietDelay(ctx, f)
	return err
}

// quietDelay returns the median time of a few revocations from their receipts, in milliseconds.
func quietDelay(ctx context.Context, f *nodetest.Federation) (float64, error) {
	took, err := sampleAll(ctx, f, quietSamples)
	if err != nil {
		return 0, err
	}

	p50, _ := took.percentiles(time.Millisecond, 0)
	return p50, nil
}

// A prober times revocations during a flood.
type prober struct {
	*flood

	timing           sync.Mutex
	singles, batches latencies     // from the request
	fromReceipt      time.Duration // the longest
}

// run starts a revocation every probeGap, in each province in turn. Every second one is part of a
// batch, and there is at least one of each kind. It skips a province whose last one is still on its
// way.
func (p *prober) run(ctx context.Context, d time.Duration) (err error) {
	var group errgroup.Group
	running := make([]sync.Mutex, len(p.f.Clusters))
	for i, started, end := 0, 0, time.Now().Add(d); (started < 2 || time.Now().Before(end)) &&
		err == nil; i = (i + 1) % len(running) {
		if running[i].TryLock() {
			events := []int{1, max(p.batch, probeBatch)}[started%2]
			started++
			group.Go(func() error {
				defer running[i].Unlock()
				return p.follow(ctx, p.f.Clusters[i], events)
			})
		}

		err = delay.Sleep(ctx, probeGap)
	}

	if groupErr := group.Wait(); groupErr != nil {
		return groupErr
	}

	return err
}

// follow revokes a new credential in the last event of a batch, and records the time until every
// node has responded with invalid. It obeys Retry-After. Unlike revoke it polls all nodes at once,
// because each request waits for the busy cores.
func (p *prober) follow(ctx context.Context, home *localnet.Cluster, size int) error {
	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()

	f := p.f
	a := f.Provinces[home.Province].Authorities[sampledIssuer]
	text, handle := a.Issue()
	events := revocations(p.writer.reserve(size-1), size-1)
	for i := range events {
		events[i].Status = statuslog.StatusValid
	}

	signed := a.NextBatch(append(events, trusttest.Event(handle, statuslog.StatusRevoked))...)
	start := time.Now()
	send := func() (api.Receipt, error) { return home.Nodes[0].Client.PushBatch(ctx, a.Token, signed) }
	_, err := client.WhileBusy(ctx, send)
	for retryable(err) && ctx.Err() == nil {
		_, err = client.WhileBusy(ctx, send)
	}

	if err != nil {
		return err
	}

	receipt := time.Now()
	revoked := func(r verdict.Reason) bool { return r.Finding == verdict.CredentialRevoked }
	var group errgroup.Group
	for _, n := range f.Nodes() {
		group.Go(func() error {
			return nodetest.WaitUntil(ctx, n.Name+" has the revocation", func() (bool, error) {
				_ = delay.Sleep(ctx, probePause) // Verify checks ctx
				v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})

				// a failed poll only adds time
				return err == nil && v.Result == verdict.Invalid && slices.ContainsFunc(v.Reasons, revoked), nil
			})
		})
	}

	err = group.Wait()
	p.timing.Lock()
	defer p.timing.Unlock()

	p.fromReceipt = max(p.fromReceipt, time.Since(receipt))
	if size == 1 {
		p.singles = append(p.singles, time.Since(start))
	} else {
		p.batches = append(p.batches, time.Since(start))
	}

	return err
}

// waitDrained waits until all nodes report the same size of each log.
func waitDrained(ctx context.Context, f *nodetest.Federation) error {
	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()
	return nodetest.WaitUntil(ctx, "every node has every log", func() (bool, error) {
		sizes := map[string]uint64{}
		for _, n := range f.Nodes() {
			state, err := n.Client.Node(ctx)
			if err != nil {
				return false, err
			}

			for _, p := range state.Provinces {
				if size, seen := sizes[string(p.Province)]; seen && size != p.Log.Size {
					return false, delay.Sleep(ctx, probePause)
				}

				sizes[string(p.Province)] = p.Log.Size
			}
		}

		return true, nil
	})
}

// A flood is a load of revocations from floodWriters authorities in every province.
type flood struct {
	f      *nodetest.Federation
	batch  int
	writer writer
	busy   atomic.Int64

	mu      sync.Mutex
	longest time.Duration // that one batch was being sent
}

// run offers rate events per second nationwide for d, or as many as possible if rate is 0, starting
// with the authority at index first. A writer that is behind its schedule never pauses. At the end
// the writers abandon their requests.
func (l *flood) run(ctx context.Context, first int, d time.Duration, rate float64) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()

	writers := len(l.f.Clusters) * floodWriters
	var gap time.Duration // between two batches nationwide
	if rate > 0 {
		gap = time.Duration(float64(l.batch) / rate * float64(time.Second))
	}

	var group errgroup.Group
	for i := range writers {
		c := l.f.Clusters[i%len(l.f.Clusters)]
		a := l.f.Provinces[c.Province].Authorities[first+i/len(l.f.Clusters)]
		group.Go(func() error {
			for due := time.Now().Add(
				gap * time.Duration(i),
			); delay.Sleep(ctx, time.Until(due)) == nil; due = due.Add(gap * time.Duration(writers)) {
				if err := l.send(ctx, c.Nodes[0].Client, a); err != nil && ctx.Err() == nil {
					return err
				}
			}

			return nil
		})
	}

	return group.Wait()
}

// send repeats a batch immediately after busy, as the least considerate client would.
func (l *flood) send(ctx context.Context, to *client.Client, a *trusttest.Authority) error {
	signed := a.NextBatch(revocations(l.writer.reserve(l.batch), l.batch)...)
	defer func(start time.Time) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.longest = max(l.longest, time.Since(start))
	}(time.Now())
	for {
		_, err := to.PushBatch(ctx, a.Token, signed)
		switch {
		case err == nil:
			l.writer.events.Add(int64(l.batch))
			return nil
		case client.IsBusy(err):
			l.busy.Add(1)
		case !retryable(err):
			return err
		}
	}
}

// Print writes the report as a table.
func (r *OverloadReport) Print(w io.Writer) {
	line := func(what string, of func(*Overload) any) {
		fmt.Fprintf(w, "%-60s", what)
		for _, row := range r.Rows {
			fmt.Fprintf(w, " %9v", of(row))
		}

		fmt.Fprintln(w)
	}

	line("provinces", func(o *Overload) any { return o.Provinces })
	line("capacity, events per second", func(o *Overload) any { return o.Capacity })
	line("  offered (scheduled; the excess waits at the writers)", func(o *Overload) any { return o.Offered })
	line("  accepted", func(o *Overload) any { return o.Accepted })
	line(fmt.Sprintf("cores in use, of %d", cores()), func(o *Overload) any { return o.Cores })
	line("busy responses", func(o *Overload) any { return o.Busy })
	line("longest wait of a batch of the load, ms", func(o *Overload) any { return o.Wait })
	line("single revocations timed under overload", func(o *Overload) any { return o.Samples })
	line("  from the request until invalid everywhere, p50, ms", func(o *Overload) any { return o.P50 })
	line("  the slowest (aim: 10000)", func(o *Overload) any { return o.Max })
	line("a revocation in a batch, from the request, p50, ms", func(o *Overload) any { return o.BatchP50 })
	line("  the slowest", func(o *Overload) any { return o.BatchMax })
	line("the slowest of both from its receipt, ms (aim: 10000)", func(o *Overload) any { return o.Receipt })
	line("from the end of the load until all are in sync, s (aim: 10)", func(o *Overload) any { return o.Drained })
	line("from the receipt until invalid everywhere, before, p50, ms", func(o *Overload) any { return o.Before })
	line("  10 s after the load", func(o *Overload) any { return o.After })
}
