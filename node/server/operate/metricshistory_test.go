//go:build integration

package operate

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The history is bounded, and its last sample covers only the checks since the previous sample.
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
	if got, want := len(all), maxSamples+1; got != want {
		t.Errorf("samples = %v, want %v", got, want)
	}

	if got := last.Verdicts; got != 100 {
		t.Errorf("Verdicts = %v, want 100", got)
	}

	if last.VerdictMicros != 2e6 {
		t.Errorf("VerdictMicros = %v, want 2 s", last.VerdictMicros)
	}

	if got := last.PublishMicros; got != 0 {
		t.Errorf("PublishMicros = %v, want 0", got)
	}
}
