package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// turnsPerWorkload is the number of turns into which each workload's time is divided.
const turnsPerWorkload = 12

// errWrongResult aborts a measurement, because the speed of a wrong result is meaningless.
var errWrongResult = errors.New("wrong result")

// require returns an errWrongResult with the given message unless ok is true.
func require(ok bool, message string) error {
	if !ok {
		return fmt.Errorf("%w: %s", errWrongResult, message)
	}

	return nil
}

func coreCount() int { return runtime.GOMAXPROCS(0) }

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

// workerStride is the distance between the items at which consecutive workers start.
const workerStride = 131

// cycle returns a function that calls fn with the next item each time. It starts at index start and
// wraps around.
func cycle[T any](items []T, start int, fn func(T) error) func() error {
	next := start - 1
	return func() error {
		next = (next + 1) % len(items)
		return fn(items[next])
	}
}

// newPerCoreWorkload returns a workload in which one worker per core cycles through items.
func newPerCoreWorkload[T any](items []T, fn func(T) error) *workload {
	return newWorkload(coreCount(), 1, func(worker int) func() error { return cycle(items, worker*workerStride, fn) })
}

// runTurn runs all workers for duration and records the rate. Calls in progress are finished and
// counted.
func (l *workload) runTurn(duration time.Duration) error {
	var calls atomic.Int64
	start := time.Now()
	err := localnet.Parallel(l.workers, func(w *worker) error {
		initialCount := len(w.durations)
		for callStart := time.Since(start); callStart < duration; {
			if err := w.call(); err != nil {
				return err
			}

			callEnd := time.Since(start)
			w.durations = append(w.durations, callEnd-callStart)
			callStart = callEnd
		}

		calls.Add(int64(len(w.durations) - initialCount))
		return nil
	})

	l.rates = append(l.rates, float64(calls.Load())*float64(l.opsPerCall)/time.Since(start).Seconds())
	return err
}

// runAlternately warms the workloads up and then measures each for duration, in alternating turns.
// Each round starts with a different workload.
func runAlternately(ctx context.Context, duration time.Duration, workloads ...*workload) error {
	for _, load := range workloads {
		if err := load.runTurn(duration / turnsPerWorkload); err != nil {
			return err
		}

		if err := ctx.Err(); err != nil {
			return err
		}

		load.rates = nil
		for _, w := range load.workers {
			w.durations = w.durations[:0]
		}
	}

	for round := range turnsPerWorkload {
		for i := range workloads {
			if err := workloads[(round+i)%len(workloads)].runTurn(duration / turnsPerWorkload); err != nil {
				return err
			}

			if err := ctx.Err(); err != nil {
				return err
			}
		}
	}

	return nil
}

// rate returns the median rate per second.
func (l *workload) rate() float64 { return math.Round(median(l.rates)) }

// ratioTo returns the median of the per-round ratios of l's rate to base's rate.
func (l *workload) ratioTo(base *workload) float64 {
	ratios := make([]float64, len(l.rates))
	for i := range ratios {
		ratios[i] = l.rates[i] / base.rates[i]
	}

	return round(median(ratios), 3)
}

// latencies returns the durations of all measured calls.
func (l *workload) latencies() (durations latencies) {
	for _, w := range l.workers {
		durations = append(durations, w.durations...)
	}

	return durations
}

type latencies []time.Duration

// measure calls fn and records its duration.
func (l *latencies) measure(fn func() error) error {
	start := time.Now()
	err := fn()
	*l = append(*l, time.Since(start))
	return err
}

// percentiles returns the median and the 99th percentile in the given unit, rounded to the given
// number of decimals.
func (l latencies) percentiles(unit time.Duration, decimals int) (p50, p99 float64) {
	if len(l) == 0 {
		return 0, 0
	}

	slices.Sort(l)
	valueAt := func(i int) float64 { return round(float64(l[i])/float64(unit), decimals) }
	return valueAt((len(l) - 1) / 2), valueAt((99*len(l)+99)/100 - 1)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	if n == 0 {
		return 0
	}

	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

func round(x float64, decimals int) float64 {
	return math.Round(x*math.Pow10(decimals)) / math.Pow10(decimals)
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func mib(n int64) float64 { return round(float64(n)/(1<<20), 1) }
