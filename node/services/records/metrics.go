package records

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
)

// Values of the label "event".
const (
	eventWritten    = "written"     // for this node's verdicts
	eventReceived   = "received"    // from other provinces and from mirrors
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
	events  *prometheus.CounterVec
	lost    *prometheus.CounterVec
	bytes   prometheus.Gauge
	allLost atomic.Uint64 // the sum of lost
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
		m.allLost.Add(uint64(n))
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
	for home, seconds := range k.waiting() {
		to <- prometheus.MustNewConstMetric(waitingDesc, prometheus.GaugeValue, float64(seconds), string(home))
	}
}

// waiting returns the age in seconds of the oldest undelivered record of each province.
func (k *Keeper) waiting() map[trust.Province]int64 {
	now, ages := k.now(), map[trust.Province]int64{}
	for o, oldest := range k.oldest.Range {
		home := o.(owner).province()
		ages[home] = max(ages[home], int64(now-oldest.(trust.Time)))
	}
	return ages
}

// Backlog returns the age in seconds of the oldest undelivered record, and the number of records lost since Open.
func (k *Keeper) Backlog() (seconds int64, lost uint64) {
	for _, age := range k.waiting() {
		seconds = max(seconds, age)
	}
	return seconds, k.metrics.allLost.Load()
}
