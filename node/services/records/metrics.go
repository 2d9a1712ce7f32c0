package records

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
)

// Values of the label "event".
const (
	eventWritten    = "written"     // for this node's verdicts
	eventReceived   = "received"    // from other provinces
	eventHandedOver = "handed-over" // to other provinces
)

// Values of the label "reason".
const (
	lostQueue   = "queue"   // the write queue was full
	lostDisk    = "disk"    // the disk is full or fails
	lostAge     = "age"     // not delivered within records.keep
	lostSize    = "size"    // records.maxMiB was exceeded
	lostRefused = "refused" // malformed, or rejected by the home province
)

type metrics struct {
	events *prometheus.CounterVec
	lost   *prometheus.CounterVec
	bytes  prometheus.Gauge
}

func newMetrics() *metrics {
	return &metrics{
		events: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hutong_use_records_total", Help: "Records of use, by event."}, []string{"event"}),
		lost:   prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hutong_use_records_lost_total", Help: "Records of use that were lost, by reason."}, []string{"reason"}),
		bytes:  prometheus.NewGauge(prometheus.GaugeOpts{Name: "hutong_use_records_bytes", Help: "Approximate size of the records of use on disk."}),
	}
}

func (m *metrics) lose(reason string, n int) {
	if n > 0 {
		m.lost.WithLabelValues(reason).Add(float64(n))
	}
}

var waitingDesc = prometheus.NewDesc("hutong_use_records_waiting_seconds", "Age of the oldest undelivered record of use, by province.", []string{"province"}, nil)

// Describe implements prometheus.Collector.
func (k *Keeper) Describe(to chan<- *prometheus.Desc) {
	k.metrics.events.Describe(to)
	k.metrics.lost.Describe(to)
	k.metrics.bytes.Describe(to)
	to <- waitingDesc
}

// Collect implements prometheus.Collector.
func (k *Keeper) Collect(to chan<- prometheus.Metric) {
	k.metrics.events.Collect(to)
	k.metrics.lost.Collect(to)
	k.metrics.bytes.Collect(to)
	now := k.now()
	for home, oldest := range k.oldest.Range {
		age := now.Sub(oldest.(trust.Time))
		to <- prometheus.MustNewConstMetric(waitingDesc, prometheus.GaugeValue, age.Seconds(), string(home.(owner).province()))
	}
}
