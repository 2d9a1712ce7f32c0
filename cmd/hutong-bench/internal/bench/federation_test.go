//go:build integration

package bench

import (
	"testing"
	"time"
)

func TestMetric(t *testing.T) {
	text := "# TYPE a counter\na{direction=\"sent\"} 1.5e+06\na{direction=\"received\"} 2\n"
	if got, err := parseMetric(text, `a{direction="sent"}`); got != 1.5e6 || err != nil {
		t.Errorf("metric(sent) = %v, %v; want 1.5e6", got, err)
	}

	if _, err := parseMetric(text, "a"); err == nil {
		t.Error("metric(a name without its labels) = nil, want an error")
	}
}

// With fewer than 100 samples, the 99th percentile is the maximum.
func TestPercentilesOfFew(t *testing.T) {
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

		p50, p99 := latencies(took).percentiles(1, 0)
		if int(p50) != test.p50 || int(p99) != test.p99 {
			t.Errorf("percentiles of 1 to %d = %v, %v; want %d, %d", test.n, p50, p99, test.p50, test.p99)
		}
	}
}
