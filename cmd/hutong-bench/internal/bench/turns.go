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

// turnsEach is the number of turns into which each workload's time is divided.
const turnsEach = 12

// errWrongResult aborts a measurement, because the speed of a wrong result is meaningless.
var errWrongResult = errors.New("wrong result")

// require returns an errWrongResult with the given message unless ok is true.
func require(ok bool, message string) error {
	if !ok {
		return fmt.Errorf("%w: %s", errWrongResult, message)
	}

	return nil
}

func cores() int { return runtime.GOMAXPROCS(0) }

// A workload is one thing to measure. Each of its workers repeats a call in its own goroutine.
type workload struct {
	workers []*worker
	pieces  int       // operations per call
	rates   []float64 // operations per second, by turn
}

type worker struct {
	call func() error // an error aborts the measurement
	took latencies
}

func newWorkload(workers, pieces int, newCall func(worker int) func() error) *workload {
	l := &workload{pieces: pieces}
	for i := range workers {
		l.workers = append(l.workers, &worker{call: newCall(i)})
	}

	return l
}

// stride separates the items at which workers start.
const stride = 131

// cycle returns a function that calls fn with the next item each time. It starts at index start and
// wraps around.
func cycle[T any](items []T, start int, fn func(T) error) func() error {
	next := start - 1
	return func() error {
		next = (next + 1) % len(items)
		return fn(items[next])
	}
}

// onAllCores returns a workload in which one worker per core cycles through items.
func onAllCores[T any](items []T, fn func(T) error) *workload {
	return newWorkload(cores(), 1, func(worker int) func() error { return cycle(items, worker*stride, fn) })
}

// turn runs all workers for d and records the rate. Calls in progress are finished and counted.
func (l *workload) turn(d time.Duration) error {
	var calls atomic.Int64
	start := time.Now()
	err := localnet.Parallel(l.workers, func(w *worker) error {
		before := len(w.took)
		for last := time.Since(start); last < d; {
			if err := w.call(); err != nil {
				return err
			}

			now := time.Since(start)
			w.took = append(w.took, now-last)
			last = now
		}

		calls.Add(int64(len(w.took) - before))
		return nil
	})

	l.rates = append(l.rates, float64(calls.Load())*float64(l.pieces)/time.Since(start).Seconds())
	return err
}

// alternate warms the workloads up and then measures each for d, in alternating turns. Each round
// starts with a different workload.
func alternate(ctx context.Context, d time.Duration, all ...*workload) error {
	for _, l := range all {
		if err := l.turn(d / turnsEach); err != nil {
			return err
		}

		if err := ctx.Err(); err != nil {
			return err
		}

		l.rates = nil
		for _, w := range l.workers {
			w.took = w.took[:0]
		}
	}

	for round := range turnsEach {
		for i := range all {
			if err := all[(round+i)%len(all)].turn(d / turnsEach); err != nil {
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

// over returns the median of the per-round ratios of l's rate to base's rate.
func (l *workload) over(base *workload) float64 {
	ratios := make([]float64, len(l.rates))
	for i := range ratios {
		ratios[i] = l.rates[i] / base.rates[i]
	}

	return round(median(ratios), 3)
}

// latencies returns the durations of all measured calls.
func (l *workload) latencies() (all latencies) {
	for _, w := range l.workers {
		all = append(all, w.took...)
	}

	return all
}

type latencies []time.Duration

// time calls fn and records its duration.
func (l *latencies) time(fn func() error) error {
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
	at := func(i int) float64 { return round(float64(l[i])/float64(unit), decimals) }
	return at((len(l) - 1) / 2), at((99*len(l)+99)/100 - 1)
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
