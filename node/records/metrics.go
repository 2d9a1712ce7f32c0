package records

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/trust"
)

// Values of the label "event".
const (
	eventWritten    = "written"     // for this node's verdicts
	eventReceived   = "received"    // from other provinces and from mirrors
	eventHandedOver = "handed-over" // to other provinces
	eventAlone      = "alone"       // of questions that were answered before a second node had them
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
	single  atomic.Int64                     // seconds
	allLost atomic.Uint64                    // the sum of lost
}

func newMetrics() *metrics {
	m := &metrics{
		events: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hutong_use_records_total", Help: "Records of use, by event."}, []string{"event"}),
		lost:   prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hutong_use_records_lost_total", Help: "Records of use that were lost, by reason."}, []string{"reason"}),
	}
	m.events.WithLabelValues(eventAlone) // so that an alert sees the first one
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

var waitingDesc = prometheus.NewDesc("hutong_use_records_waiting_seconds", "Age of the oldest undelivered record of use, by province.", []string{"province"}, nil)

func gauge(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }

var gauges = map[*prometheus.Desc]func(*api.RecordsState) int64{
	gauge("hutong_use_records_bytes", "Approximate size of the records of use on disk."):        func(s *api.RecordsState) int64 { return s.Bytes },
	gauge("hutong_use_records_keep_days", "The setting records.keep."):                          func(s *api.RecordsState) int64 { return s.KeepDays },
	gauge("hutong_use_records_room_days", "Days that fit at the present rate, or 0."):           func(s *api.RecordsState) int64 { return s.RoomDays },
	gauge("hutong_use_records_single_seconds", "How long only this node has had some records."): func(s *api.RecordsState) int64 { return s.SingleSeconds },
	gauge("hutong_use_records_database_failing_seconds", "How long PostgreSQL has failed."):     func(s *api.RecordsState) int64 { return s.FailingSeconds },
}

// State describes this node's records, as they were a few seconds ago.
func (k *Keeper) State() api.RecordsState {
	s := *k.metrics.stock.Load()
	s.MaxBytes, s.KeepDays, s.SingleSeconds = k.cfg.MaxBytes, int64(k.cfg.Keep/(24*time.Hour)), k.metrics.single.Load()
	if d := k.databaseState(); d.err != nil {
		s.DatabaseError, s.FailingSeconds = d.err.Error(), int64(time.Since(d.failing).Seconds())+1
	}
	return s
}

// Progress returns State, and asks the members and the database which days are still to be copied.
func (k *Keeper) Progress(ctx context.Context) api.RecordsState {
	state := k.State()
	if !k.begin() {
		return state
	}
	defer k.running.Done()
	// Under load, every store is a moment behind.
	current := func(m ledger.Mark) bool {
		return m.Held > 0 && m.Until >= k.now().Add(-databaseInterval) && m.Known-m.Held < 1000
	}
	toCopy, toMove := map[ledger.Day]bool{}, map[ledger.Day]bool{}
	for _, id := range k.cfg.Members.Others() {
		p, _ := k.refresh(ctx, id) // no marks if it fails
		for s, m := range p.marks {
			if mine := k.store.Mark(s); !s.Shelf.Outgoing() && m.Until >= k.Since() && m.Held > mine.Held && !current(mine) {
				toCopy[s.Shelf.Day] = true
			}
		}
	}
	database, err := k.readDatabase(ctx)
	if state.Database = k.cfg.Database != nil; err != nil {
		state.DatabaseError = err.Error()
	}
	for s, m := range k.store.Marks() {
		if state.Database && k.movable(s, m, database[s]) && !current(database[s]) {
			toMove[s.Shelf.Day] = true
		}
	}
	state.DaysToCopy, state.DaysToMove = len(toCopy), len(toMove)
	return state
}

// typicalRow is the size in bytes of a verdict's record in a day file.
const typicalRow = 30

// measure updates the size and the days that fit. The rate is that of the last week's busiest day, or that of this run if it is higher.
func (k *Keeper) measure(stocks []local.Stock) {
	var s api.RecordsState
	busiest, today := int64(0), ledger.DayOf(k.now())
	for _, stock := range stocks {
		s.Bytes += stock.FileBytes + stock.OpenBytes
		if stock.Shelf.Day+7 >= today {
			busiest = max(busiest, stock.FileBytes)
		}
	}
	thisRun := k.store.Added() * typicalRow * 24 / int64(max(time.Since(k.opened).Hours(), 24))
	if daily := max(busiest, thisRun); daily > 0 && k.cfg.Database == nil {
		s.RoomDays = min(max(1, k.cfg.MaxBytes/daily), 9999)
	}
	k.metrics.stock.Store(&s)
}

// Describe implements prometheus.Collector.
func (k *Keeper) Describe(to chan<- *prometheus.Desc) {
	k.metrics.events.Describe(to)
	k.metrics.lost.Describe(to)
	for desc := range gauges {
		to <- desc
	}
	to <- waitingDesc
}

// Collect implements prometheus.Collector.
func (k *Keeper) Collect(to chan<- prometheus.Metric) {
	k.metrics.events.Collect(to)
	k.metrics.lost.Collect(to)
	state := k.State()
	for desc, value := range gauges {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value(&state)))
	}
	for home, seconds := range k.waiting() {
		to <- prometheus.MustNewConstMetric(waitingDesc, prometheus.GaugeValue, float64(seconds), string(home))
	}
}

// waiting returns the age in seconds of the oldest undelivered record of each province.
func (k *Keeper) waiting() map[trust.Province]int64 {
	now, ages := k.now(), map[trust.Province]int64{}
	for o, oldest := range k.oldest.Range {
		home := o.(ledger.Shelf).Home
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
