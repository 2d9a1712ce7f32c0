//go:build integration

package bench

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
)

func TestParseMetricRequiresLabels(t *testing.T) {
	text := "# TYPE a counter\na{direction=\"sent\"} 1.5e+06\na{direction=\"received\"} 2\n"
	if got, err := parseMetric(text, `a{direction="sent"}`); got != 1.5e6 || err != nil {
		t.Errorf("parseMetric(sent) = %v, %v; want 1.5e6", got, err)
	}

	if _, err := parseMetric(text, "a"); err == nil {
		t.Error("parseMetric(a name without its labels) = nil, want an error")
	}
}

// Slow polls overlap, so that their durations do not add up to a false stall.
func TestSlowPollsOverlap(t *testing.T) {
	nodes := make([]*localnet.Node, MaxProvinces)
	wantByDuration := map[time.Duration]int32{time.Millisecond: maxConcurrentPolls, time.Second: MaxProvinces}
	for pollDuration, want := range wantByDuration {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int32
			var reachedWant atomic.Bool
			err := pollAll(t.Context(), nodes, func(context.Context, *localnet.Node) error {
				defer running.Add(-1)
				if got := running.Add(1); got > want {
					t.Errorf("%d polls of %v run at once, want at most %d", got, pollDuration, want)
				} else if got == want {
					reachedWant.Store(true)
				}

				time.Sleep(pollDuration)
				return nil
			})
			if err != nil || !reachedWant.Load() {
				t.Errorf("pollAll() = %v, and never ran %d polls of %v at once", err, want, pollDuration)
			}
		})
	}
}

// With fewer than 100 samples, the 99th percentile is the maximum.
func TestPercentilesOfFew(t *testing.T) {
	const decimals = 0
	for _, test := range []struct{ n, p50, p99 int }{
		{1, 1, 1},
		{2, 1, 2},
		{12, 6, 12},
		{100, 50, 99},
		{1000, 500, 990},
	} {
		var took []time.Duration
		for i := range test.n {
			took = append(took, time.Duration(i+1))
		}

		p50, p99 := latencies(took).percentiles(time.Nanosecond, decimals)
		if int(p50) != test.p50 || int(p99) != test.p99 {
			t.Errorf("percentiles of 1 to %d = %v, %v; want %d, %d", test.n, p50, p99, test.p50, test.p99)
		}
	}
}
