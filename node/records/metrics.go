package records

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/row"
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
	stock   atomic.Pointer[api.RecordsState] // a scrape must not wait for the disk
	allLost atomic.Uint64                    // the sum of lost
}

func newMetrics() *metrics {
	m := &metrics{
		events: prometheus.NewCounterVec(
			prometheus.CounterOpts{Name: "hutong_use_records_total", Help: "Records of use, by event."},
			[]string{"event"},
		),
		lost: prometheus.NewCounterVec(
			prometheus.CounterOpts{
				Name: "hutong_use_records_lost_total",
				Help: "Records of use that were lost, by reason.",
			},
			[]string{"reason"},
		),
	}
	for _, reason := range []string{lostQueue, lostDisk, lostAge, lostSize, lostRefused} {
		m.lost.WithLabelValues(reason)
	}

	m.stock.Store(new(api.RecordsState))
	return m
}

func (m *metrics) lose(reason string, n int) {
	if n > 0 {
		m.lost.WithLabelValues(reason).Add(float64(n))
		m.allLost.Add(uint64(n))
	}
}

var waitingDesc = prometheus.NewDesc(
	"hutong_use_records_waiting_seconds",
	"Age of the oldest undelivered record of use, by province.",
	[]string{"province"},
	nil,
)

var databaseDesc = gauge("hutong_use_records_database", "1 if records.postgres is set, else 0. Absent at a mirror.")

func gauge(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }

var gauges = map[*prometheus.Desc]func(*api.RecordsState) int64{
	gauge(
		"hutong_use_records_bytes",
		"Size of the records of use before compression.",
	): func(s *api.RecordsState) int64 { return s.Bytes },
	gauge(
		"hutong_use_records_keep_days",
		"The setting records.keep.",
	): func(s *api.RecordsState) int64 { return s.KeepDays },
	gauge(
		"hutong_use_records_capacity_days",
		"Days that fit at the present rate, or 0.",
	): func(s *api.RecordsState) int64 { return s.CapacityDays },
	gauge(
		"hutong_use_records_database_failing_seconds",
		"How long PostgreSQL has failed.",
	): func(s *api.RecordsState) int64 { return s.FailingSeconds },
}

// State describes this node's records, as they were a few seconds ago.
func (m *Manager) State() api.RecordsState {
	s := *m.metrics.stock.Load()
	s.MaxBytes = m.cfg.MaxBytes
	s.Database = m.cfg.Database != nil
	s.KeepDays = int64(m.retention(row.Verdicts) / (24 * time.Hour))
	s.KeepQueriesDays = int64(m.retention(row.Queries) / (24 * time.Hour))
	m.mu.Lock()
	defer m.mu.Unlock()

	if d := m.database; d.err != nil {
		s.DatabaseError = d.err.Error()
		s.FailingSeconds = int64(time.Since(d.failing).Seconds()) + 1
	}

	return s
}

// measure updates the figures of State, and returns summary.Oldest. The rate for the days that fit
// is that of the last week's busiest day.
func (m *Manager) measure() (oldest map[trust.Province]trust.Time, _ error) {
	oldest = map[trust.Province]trust.Time{}
	note := func(home trust.Province, t trust.Time) { oldest[home] = min(cmp.Or(oldest[home], t), t) }
	queues, err := m.store.Queues()
	for q, t := range queues {
		note(q.Home, t)
	}

	m.mu.Lock()
	reached := m.database.reached
	m.mu.Unlock()
	var s api.RecordsState
	now := m.now()
	busiest := int64(0)
	daily := map[row.Day]int64{}
	toMove := map[row.Day]bool{}
	for share, usage := range m.store.Usage() {
		note(m.cfg.Own, usage.Oldest)
		s.Bytes += usage.Bytes
		if share.Kind == row.Verdicts && share.Day+7 >= row.DayOf(now) {
			daily[share.Day] += usage.Bytes
			busiest = max(busiest, daily[share.Day])
		}

		// under load, the database is always some seconds behind
		if m.cfg.Database != nil && (!reached || usage.Oldest < now.Add(-lateness)) {
			toMove[share.Day] = true
		}
	}

	s.DaysToMove = len(toMove)
	if busiest > 0 && m.cfg.Database == nil {
		s.CapacityDays = min(max(1, m.cfg.MaxBytes/busiest), 9999)
	}

	m.metrics.stock.Store(&s)
	return oldest, err
}

// Describe implements prometheus.Collector.
func (m *Manager) Describe(to chan<- *prometheus.Desc) {
	m.metrics.events.Describe(to)
	m.metrics.lost.Describe(to)
	for desc := range gauges {
		to <- desc
	}

	to <- waitingDesc
	to <- databaseDesc
}

// Collect implements prometheus.Collector.
func (m *Manager) Collect(to chan<- prometheus.Metric) {
	m.metrics.events.Collect(to)
	m.metrics.lost.Collect(to)
	state := m.State()
	for desc, value := range gauges {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value(&state)))
	}

	if m.cfg.Own != "" {
		hasDatabase := 0.0
		if state.Database {
			hasDatabase = 1
		}

		to <- prometheus.MustNewConstMetric(databaseDesc, prometheus.GaugeValue, hasDatabase)
	}

	for home, seconds := range m.waiting() {
		to <- prometheus.MustNewConstMetric(waitingDesc, prometheus.GaugeValue, float64(seconds), string(home))
	}
}

// waiting returns the age in seconds of the oldest undelivered record of each province.
func (m *Manager) waiting() map[trust.Province]int64 {
	now := m.now()
	ages := map[trust.Province]int64{}
	for home, oldest := range m.summary().Oldest {
		if home != m.cfg.Own {
			ages[home] = int64(now - oldest)
		}
	}

	return ages
}

// Backlog returns the age in seconds of the oldest undelivered record, and the number of records
// lost since Open.
func (m *Manager) Backlog() (seconds int64, lost uint64) {
	for _, age := range m.waiting() {
		seconds = max(seconds, age)
	}

	return seconds, m.metrics.allLost.Load()
}
