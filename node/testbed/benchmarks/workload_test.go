//go:build release

package benchmarks

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	turnDuration = 50 * time.Millisecond

	// workerStride is the distance between the items at which consecutive workers start.
	workerStride = 131
)

// A workload is one thing to measure. Each of its workers repeats a call in its own goroutine.
type workload struct {
	workers    []*worker
	opsPerCall int
	rates      []float64 // operations per second, by turn
}

type worker struct {
	call      func() error // an error aborts the measurement
	durations latencies
}

func newWorkload(workerCount, opsPerCall int, newCall func(worker int) func() error) *workload {
	l := &workload{opsPerCall: opsPerCall}
	for i := range workerCount {
		l.workers = append(l.workers, &worker{call: newCall(i)})
	}

	return l
}

// newPerCoreWorkload returns a workload in which one worker per core cycles through items.
func newPerCoreWorkload[T any](items []T, fn func(T) error) *workload {
	return newWorkload(coreCount(), 1, func(worker int) func() error {
		return cycle(items, worker*workerStride, fn)
	})
}

// newSharedWorkload returns a workload in which all workers repeat the same call.
func newSharedWorkload(workerCount int, call func() error) *workload {
	return newWorkload(workerCount, 1, func(int) func() error { return call })
}

// cycle returns a function that calls fn with the next item each time. It starts at index start and
// wraps around.
func cycle[T any](items []T, start int, fn func(T) error) func() error {
	next := start - 1
	return func() error {
		next = (next + 1) % len(items)
		return fn(items[next])
	}
}

// runTurn runs all workers for duration and records the rate. Calls in progress are finished and
// counted.
func (l *workload) runTurn(duration time.Duration) error {
	var calls atomic.Int64
	start := time.Now()
	run := func(w *worker) error {
		for elapsed := time.Duration(0); elapsed < duration; elapsed = time.Since(start) {
			if err := w.durations.measure(w.call); err != nil {
				return err
			}

			calls.Add(1)
		}

		return nil
	}

	var group errgroup.Group
	for _, w := range l.workers {
		group.Go(func() error { return run(w) })
	}

	err := group.Wait()
	l.rates = append(l.rates, float64(calls.Load())*float64(l.opsPerCall)/time.Since(start).Seconds())
	return err
}

// runAlternately warms the workloads up, and then gives each a short turn in every iteration of b.
// A machine's speed drifts, so only rates from the same iteration give a reliable ratio.
//
// It calls b.Loop, so a benchmark can call it only once, and must report its metrics afterwards.
func runAlternately(b *testing.B, workloads ...*workload) {
	runRound := func(first int) {
		for i := range workloads {
			if err := workloads[(first+i)%len(workloads)].runTurn(turnDuration); err != nil {
				b.Fatal(err)
			}
		}
	}

	runRound(0)
	for _, l := range workloads {
		l.reset()
	}

	for i := 0; b.Loop(); i++ {
		runRound(i)
	}

	b.ReportMetric(0, "ns/op")
}

// runLongTurns is like runAlternately, but has turns of the given duration, and no warm-up.
func runLongTurns(b *testing.B, duration time.Duration, workloads ...*workload) {
	for b.Loop() {
		for _, l := range workloads {
			if err := l.runTurn(duration); err != nil {
				b.Fatal(err)
			}
		}
	}

	b.ReportMetric(0, "ns/op")
}

func (l *workload) reset() {
	l.rates = nil
	for _, w := range l.workers {
		w.durations = w.durations[:0]
	}
}

// rate returns the median rate per second.
func (l *workload) rate() float64 { return median(l.rates) }

// ratioTo returns the median of the per-round ratios of l's rate to base's rate.
func (l *workload) ratioTo(base *workload) float64 {
	ratios := make([]float64, len(l.rates))
	for i := range ratios {
		ratios[i] = l.rates[i] / base.rates[i]
	}

	return median(ratios)
}

// latencies returns the durations of all measured calls.
func (l *workload) latencies() (durations latencies) {
	for _, w := range l.workers {
		durations = append(durations, w.durations...)
	}

	return durations
}

// measure calls fn and records its duration.
func (l *latencies) measure(fn func() error) error {
	start := time.Now()
	err := fn()
	*l = append(*l, time.Since(start))
	return err
}

// median returns the median of at least one value.
func median[T ~int64 | ~float64](values []T) T {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

func TestMedian(t *testing.T) {
	for _, c := range []struct {
		values []float64
		want   float64
	}{
		{[]float64{3}, 3},
		{[]float64{9, 1}, 5},
		{[]float64{9, 1, 2}, 2},
	} {
		if got := median(c.values); got != c.want {
			t.Errorf("median(%v) = %v, want %v", c.values, got, c.want)
		}
	}
}

func TestRatioComparesTurnsOfOneRound(t *testing.T) {
	l := &workload{rates: []float64{1, 20, 30}}
	base := &workload{rates: []float64{2, 4, 15}}
	if got := l.ratioTo(base); got != 2 {
		t.Errorf("ratioTo() = %v, want 2, the median of 0.5, 5 and 2", got)
	}
}

func TestWrongResultEndsTurn(t *testing.T) {
	l := newSharedWorkload(2, func() error { return errWrongResult })
	if err := l.runTurn(time.Hour); !errors.Is(err, errWrongResult) {
		t.Errorf("runTurn() = %v, want %v", err, errWrongResult)
	}
}
