package operate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust"
)

// sampleInterval is the interval between samples. Intervals begin at multiples of it, so those of
// different nodes match.
const sampleInterval = 5 * time.Minute

const maxSamples = int(24 * time.Hour / sampleInterval)

// A Sample summarizes one interval.
type Sample struct {
	From     trust.Time `json:"from"`
	Seconds  int64      `json:"seconds"`  // length of the interval; at least 1
	Verdicts uint64     `json:"verdicts"` // number of checks
	// VerdictMicros is the upper bound of the histogram bucket that contains the 99th percentile of
	// verdict times.
	VerdictMicros int64 `json:"verdictMicros,omitzero"`
	// PublishMicros is the same bound for the time until another province confirmed a change.
	PublishMicros int64 `json:"publishMicros,omitzero"`
	// DiskFree is measured at the end of the interval.
	DiskFree uint64 `json:"diskFreeBytes"`
}

// A metricsHistory keeps the last 24 hours of a few metrics in memory, for the console's plots. It
// is safe for concurrent use.
type metricsHistory struct {
	metrics prometheus.Gatherer
	clock   func() time.Time

	mu          sync.Mutex
	lastReading metricsReading
	samples     []Sample
}

// newMetricsHistory returns an empty history. The histograms of metrics must still be empty.
func newMetricsHistory(metrics prometheus.Gatherer, clock func() time.Time) *metricsHistory {
	return &metricsHistory{metrics: metrics, clock: clock, lastReading: metricsReading{takenAt: trust.TimeOf(clock())}}
}

// Run takes a sample every sampleInterval until ctx is done. It returns nil.
func (h *metricsHistory) Run(ctx context.Context) error {
	for {
		now := h.clock()
		if delay.Sleep(ctx, now.Truncate(sampleInterval).Add(sampleInterval).Sub(now)) != nil {
			return nil
		}

		h.takeSample()
	}
}

func (h *metricsHistory) takeSample() {
	h.mu.Lock()
	defer h.mu.Unlock()

	r := h.readMetrics()
	h.samples = append(h.samples, r.sampleSince(h.lastReading))
	h.samples = h.samples[max(0, len(h.samples)-maxSamples):]
	h.lastReading = r
}

// Samples returns the samples, oldest first. The last one covers the unfinished interval.
func (h *metricsHistory) Samples() []Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append(slices.Clone(h.samples), h.readMetrics().sampleSince(h.lastReading))
}

// A metricsReading holds the values of the metrics at one time.
type metricsReading struct {
	takenAt                                trust.Time
	verdictDurations, publicationDurations histogram
	checkCount, diskFree                   uint64
}

func (h *metricsHistory) readMetrics() metricsReading {
	r := metricsReading{takenAt: trust.TimeOf(h.clock())}
	histograms := map[string]*histogram{
		"hutong_verdict_seconds":     &r.verdictDurations,
		"hutong_publication_seconds": &r.publicationDurations,
	}
	families, _ := h.metrics.Gather() // after an error, the other metrics are still there
	for _, f := range families {
		if f.GetName() == "hutong_disk_free_bytes" {
			r.diskFree = uint64(f.Metric[0].GetGauge().GetValue())
		}

		if f.GetName() == "hutong_verdicts_total" {
			for _, m := range f.Metric {
				r.checkCount += uint64(m.GetCounter().GetValue())
			}
		}

		if merged := histograms[f.GetName()]; merged != nil {
			merged.buckets = map[float64]uint64{}
			for _, m := range f.Metric {
				merged.count += m.GetHistogram().GetSampleCount()
				for _, b := range m.GetHistogram().GetBucket() {
					merged.buckets[b.GetUpperBound()] += b.GetCumulativeCount()
				}
			}
		}
	}

	return r
}

func (r metricsReading) sampleSince(old metricsReading) Sample {
	return Sample{
		From:          old.takenAt,
		Seconds:       max(1, int64(r.takenAt-old.takenAt)),
		Verdicts:      r.checkCount - old.checkCount,
		DiskFree:      r.diskFree,
		VerdictMicros: r.verdictDurations.p99Since(old.verdictDurations),
		PublishMicros: r.publicationDurations.p99Since(old.publicationDurations),
	}
}

type histogram struct {
	count   uint64
	buckets map[float64]uint64 // cumulative counts by upper bound in seconds
}

// p99Since returns the 99th percentile since old in microseconds, capped at the highest bound. It
// returns 0 if nothing was observed.
func (h histogram) p99Since(old histogram) (micros int64) {
	count := h.count - old.count
	if count == 0 {
		return 0
	}

	for _, bound := range slices.Sorted(maps.Keys(h.buckets)) {
		micros = int64(bound * 1e6)
		if (h.buckets[bound]-old.buckets[bound])*100 >= count*99 {
			break
		}
	}

	return micros
}
