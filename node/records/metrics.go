package records

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

// Values of the label "event".
const (
	eventWritten   = "written"     // for this node's verdicts
	eventReceived  = "received"    // from other provinces and from mirrors
	eventDelivered = "handed-over" // to other provinces
)

// Values of the label "reason".
const (
	lostQueueFull     = "queue"   // the write queue was full
	lostDiskError     = "disk"    // the disk is full or fails
	lostTooOld        = "age"     // not delivered within records.keep
	lostOverSizeLimit = "size"    // records.maxMiB was exceeded
	lostRefused       = "refused" // malformed, or rejected by the home province
)

type metrics struct {
	events       *prometheus.CounterVec
	lostByReason *prometheus.CounterVec
	cachedState  atomic.Pointer[api.RecordsState] // a scrape must not wait for the disk
	totalLost    atomic.Uint64                    // the sum of lostByReason
}

func newMetrics() *metrics {
	m := &metrics{
		events: prometheus.NewCounterVec(
			prometheus.CounterOpts{Name: "hutong_use_records_total", Help: "Usage records, by event."},
			[]string{"event"},
		),
		lostByReason: prometheus.NewCounterVec(
			prometheus.CounterOpts{
				Name: "hutong_use_records_lost_total",
				Help: "Usage records that were lost, by reason.",
			},
			[]string{"reason"},
		),
	}
	for _, reason := range []string{lostQueueFull, lostDiskError, lostTooOld, lostOverSizeLimit, lostRefused} {
		m.lostByReason.WithLabelValues(reason)
	}

	m.cachedState.Store(new(api.RecordsState))
	return m
}

func (m *metrics) addLost(reason string, n int) {
	if n > 0 {
		m.lostByReason.WithLabelValues(reason).Add(float64(n))
		m.totalLost.Add(uint64(n))
	}
}

var backlogAgeDesc = prometheus.NewDesc("hutong_use_records_waiting_seconds",
	"Age of the oldest undelivered usage record, by province.", []string{"province"}, nil)

var databaseDesc = newGaugeDesc("hutong_use_records_database",
	"1 if records.postgres is set, else 0. Absent at a mirror.")

func newGaugeDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, nil, nil)
}

var stateGauges = map[*prometheus.Desc]func(*api.RecordsState) int64{
	newGaugeDesc("hutong_use_records_bytes",
		"Size of the usage records before compression."): func(s *api.RecordsState) int64 { return s.Bytes },
	newGaugeDesc("hutong_use_records_keep_days",
		"Value of the records.keep setting."): func(s *api.RecordsState) int64 { return s.KeepDays },
	newGaugeDesc("hutong_use_records_capacity_days",
		"Number of days of records that fit at the current rate, or 0."): func(s *api.RecordsState) int64 { return s.CapacityDays },
	newGaugeDesc("hutong_use_records_database_failing_seconds",
		"How long PostgreSQL has been failing."): func(s *api.RecordsState) int64 { return s.FailingSeconds },
}

// State describes this node's records, as they were a few seconds ago.
func (m *Manager) State() api.RecordsState {
	state := *m.metrics.cachedState.Load()
	state.MaxBytes = m.cfg.MaxBytes
	state.Database = m.cfg.Database != nil
	state.KeepDays = int64(m.retention(row.KindVerdict) / (24 * time.Hour))
	state.KeepQueriesDays = int64(m.retention(row.KindQuery) / (24 * time.Hour))
	m.mu.Lock()
	defer m.mu.Unlock()

	if d := m.dbState; d.err != nil {
		state.DatabaseError = d.err.Error()
		state.FailingSeconds = int64(time.Since(d.failingSince).Seconds()) + 1
	}

	return state
}

// refreshStats updates the figures that State reports and returns the value for
// storeSummary.OldestByHome. The capacity in days is based on the busiest day of the past week.
func (m *Manager) refreshStats(lostStores []lostStore) (oldestByHome map[trust.Province]trust.Time, _ error) {
	oldestByHome = map[trust.Province]trust.Time{}
	updateOldest := func(home trust.Province, t trust.Time) {
		oldestByHome[home] = min(cmp.Or(oldestByHome[home], t), t)
	}

	queues, err := m.store.OldestByQueue()
	for q, t := range queues {
		updateOldest(q.Home, t)
	}

	// If this store is lost too, its gap must include the gaps that it has not written yet.
	for _, lost := range lostStores {
		for _, home := range m.homeProvinces() {
			if periods := lost.uncoveredPeriods(home, coverage{}); len(periods) > 0 {
				updateOldest(home, periods[0].start)
			}
		}
	}

	m.mu.Lock()
	dbHasSucceeded := m.dbState.hasSucceeded
	m.mu.Unlock()
	var state api.RecordsState
	now := m.now()
	peakDailyBytes := int64(0)
	bytesByDay := map[row.Day]int64{}
	daysToMove := map[row.Day]bool{}
	addSize := func(bucket local.Bucket, stats local.BucketStats) {
		state.Bytes += stats.Bytes
		if bucket.Kind == row.KindVerdict && bucket.Day+7 >= row.DayOf(now) {
			bytesByDay[bucket.Day] += stats.Bytes
			peakDailyBytes = max(peakDailyBytes, bytesByDay[bucket.Day])
		}
	}

	for _, held := range m.heldCopies.all() {
		for bucket, stats := range held.section.Stats() {
			addSize(bucket, stats)
		}
	}

	for bucket, stats := range m.store.Stats() {
		updateOldest(m.cfg.LocalProvince, stats.OldestAt)
		addSize(bucket, stats)

		// Under load, the database is always a few seconds behind.
		if m.cfg.Database != nil && (!dbHasSucceeded || stats.OldestAt < now.Add(-maxExpectedDelay)) {
			daysToMove[bucket.Day] = true
		}
	}

	state.DaysToMove = len(daysToMove)
	if peakDailyBytes > 0 && m.cfg.Database == nil {
		state.CapacityDays = min(max(1, m.cfg.MaxBytes/peakDailyBytes), 9999)
	}

	m.metrics.cachedState.Store(&state)
	return oldestByHome, err
}

// Describe implements prometheus.Collector.
func (m *Manager) Describe(ch chan<- *prometheus.Desc) {
	m.metrics.events.Describe(ch)
	m.metrics.lostByReason.Describe(ch)
	for desc := range stateGauges {
		ch <- desc
	}

	ch <- backlogAgeDesc
	ch <- databaseDesc
}

// Collect implements prometheus.Collector.
func (m *Manager) Collect(ch chan<- prometheus.Metric) {
	m.metrics.events.Collect(ch)
	m.metrics.lostByReason.Collect(ch)
	state := m.State()
	for desc, value := range stateGauges {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value(&state)))
	}

	if m.cfg.LocalProvince != "" {
		hasDatabase := 0.0
		if state.Database {
			hasDatabase = 1
		}

		ch <- prometheus.MustNewConstMetric(databaseDesc, prometheus.GaugeValue, hasDatabase)
	}

	for home, seconds := range m.backlogAges() {
		ch <- prometheus.MustNewConstMetric(backlogAgeDesc, prometheus.GaugeValue, float64(seconds), string(home))
	}
}

// backlogAges returns the age in seconds of the oldest undelivered record of each province.
func (m *Manager) backlogAges() map[trust.Province]int64 {
	now := m.now()
	ages := map[trust.Province]int64{}
	for home, oldestAt := range m.currentSummary().OldestByHome {
		if home != m.cfg.LocalProvince {
			ages[home] = int64(now - oldestAt)
		}
	}

	return ages
}

// Backlog returns the age in seconds of the oldest undelivered record, and the number of records
// lost since Open.
func (m *Manager) Backlog() (seconds int64, lostCount uint64) {
	for _, age := range m.backlogAges() {
		seconds = max(seconds, age)
	}

	return seconds, m.metrics.totalLost.Load()
}
