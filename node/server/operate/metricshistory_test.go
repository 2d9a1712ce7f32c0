//go:build integration

package operate

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestSamples(t *testing.T) {
	metrics := prometheus.NewRegistry()
	seconds := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "hutong_verdict_seconds",
		Buckets: []float64{1, 2, 4},
	})
	checks := prometheus.NewCounter(prometheus.CounterOpts{Name: "hutong_verdicts_total"})
	metrics.MustRegister(seconds, checks)
	h := newMetricsHistory(metrics, time.Now)
	for range 2 * maxSamples {
		seconds.Observe(3)
		checks.Inc()
		h.takeSample()
	}

	for range 99 {
		seconds.Observe(1.5)
	}

	seconds.Observe(3)
	checks.Add(100)
	all := h.Samples()
	last := all[len(all)-1]
	if len(all) != maxSamples+1 || last.Verdicts != 100 || last.VerdictMicros != 2e6 || last.PublishMicros != 0 {
		t.Errorf("got %d samples ending in %+v, want %d ending in 100 verdicts within 2 s",
			len(all), last, maxSamples+1)
	}
}
