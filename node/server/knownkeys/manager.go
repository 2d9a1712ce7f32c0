// Package knownkeys speeds up SM2 signature verification for keys that are used again and again:
// those of anchors (the certificates in trust lists), of status signers and of heads. It
// precomputes a table of curve points for each such key (sm2sig.Tables).
//
// Tables take memory and time to build, so a Manager builds one in the background only after a key
// has verified 64 signatures, and within a memory budget. It drops the tables of keys that are no
// longer in the lists that it has in memory. A verdict never waits for a table: without one, the
// signature is verified in the ordinary way, with the same result.
package knownkeys

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// DefaultBudgetBytes is the default memory limit of all tables, in bytes: enough for 256 keys.
const DefaultBudgetBytes = 256 * sm2sig.TableSize

// Registry provides the state that a Manager watches.
type Registry interface {
	// View returns the newest applied view.
	View() *registry.View
	// Changed returns a channel that is closed at the next change of View. Call it before View, so
	// that no change is missed.
	Changed() <-chan struct{}
}

// A Manager maintains the tables for one registry while Run is running.
type Manager struct {
	registry        Registry
	log             *slog.Logger
	newTables       func(budget int64) (*sm2sig.Tables, error)
	registeredLists map[trust.Province]*list.Indexed // the lists whose keys are registered; owned by Run
	selfTestDone    bool                             // owned by Run
	keysLoadedCh    chan struct{}                    // notifies Run that a list has loaded keys
	budgetChangedCh chan struct{}                    // notifies Run of a new budget

	mu          sync.Mutex
	budgetBytes int64
	tables      *sm2sig.Tables // nil until the self-test has passed
}

// New returns a Manager whose tables use at most budget bytes; 0 disables them.
func New(r Registry, budget int64, log *slog.Logger) *Manager {
	return newManager(r, budget, log, sm2sig.NewTables)
}

func newManager(r Registry, budget int64, log *slog.Logger, newTables func(int64) (*sm2sig.Tables, error)) *Manager {
	m := &Manager{
		registry:        r,
		log:             log,
		newTables:       newTables,
		budgetChangedCh: make(chan struct{}, 1),
		keysLoadedCh:    make(chan struct{}, 1),
	}
	m.SetBudget(budget)
	return m
}

// SetBudget changes the memory limit. Excess tables are dropped immediately, and Run builds
// additional ones. It is safe during verification and changes no verdict.
func (m *Manager) SetBudget(budget int64) {
	if budget < sm2sig.TableSize {
		budget = 0
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	m.budgetBytes = budget
	if m.tables != nil {
		m.tables.SetBudget(budget)
	}

	select {
	case m.budgetChangedCh <- struct{}{}:
	default: // already notified
	}
}

func (m *Manager) currentTables() *sm2sig.Tables {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tables
}

// ensureTables runs the self-test when the tables are first enabled. It returns nil if they never
// were, or if the test failed.
func (m *Manager) ensureTables() *sm2sig.Tables {
	m.mu.Lock()
	tables := m.tables
	budget := m.budgetBytes
	m.mu.Unlock()
	if m.selfTestDone || budget == 0 {
		return tables
	}

	m.selfTestDone = true
	tables, err := m.newTables(budget)
	if err != nil {
		m.log.Error(
			"the self-test failed, so signatures by known keys are verified without tables, which is several times slower; test the machine's memory and processor",
			"error",
			err,
		)
		return nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	tables.SetBudget(m.budgetBytes) // it may have changed during the test
	m.tables = tables
	return tables
}

// keyCollectionInterval limits how often the keys are collected while anchors are being loaded.
// Collecting them takes up to a few milliseconds.
const keyCollectionInterval = 200 * time.Millisecond

// Run follows the registry until ctx is done, and returns nil. It runs a self-test of about 50 ms
// before it builds the first table, so the test does not delay the node's start. If the test fails,
// Run logs an error and builds no tables.
func (m *Manager) Run(ctx context.Context) error {
	var throttleCh <-chan time.Time // newly loaded keys wait until this fires
	for {
		viewChangedCh := m.registry.Changed()
		tables := m.ensureTables()
		var workAvailableCh <-chan struct{} // nil without tables
		if tables != nil {
			m.registerKeys(m.registry.View())
			for ctx.Err() == nil && tables.BuildNext() {
			}

			workAvailableCh = tables.WorkAvailable()
		}

		keysLoadedCh := m.keysLoadedCh
		if throttleCh != nil {
			keysLoadedCh = nil
		}

		select {
		case <-ctx.Done():
			return nil
		case <-keysLoadedCh:
			m.registeredLists = nil
			throttleCh = time.After(keyCollectionInterval)
		case <-throttleCh:
			throttleCh = nil
		case <-viewChangedCh:
		case <-workAvailableCh:
		case <-m.budgetChangedCh:
		}
	}
}

// registerKeys registers the keys that the trust lists in view have in memory, unless
// m.registeredLists already holds those lists.
func (m *Manager) registerKeys(view *registry.View) {
	lists := make(map[trust.Province]*list.Indexed, len(view.Provinces))
	for province, p := range view.Provinces {
		if p != nil && p.List != nil {
			lists[province] = p.List
		}
	}

	if m.registeredLists != nil && maps.Equal(lists, m.registeredLists) {
		return
	}

	m.registeredLists = lists
	var keys []*sm2sig.PublicKey
	for _, province := range view.ProvinceCodes() {
		if p := view.Provinces[province]; p != nil && p.Entry != nil {
			keys = append(keys, national.PublicKeys(p.Entry.HeadKeys)...)
		}

		if l := lists[province]; l != nil {
			l.WatchKeys(m.keysLoadedCh)
			keys = append(keys, l.LoadedKeys()...)
		}
	}

	m.currentTables().SetKeysLazy(keys)
}

// Stats returns the statistics of the tables, or zero if they are disabled.
func (m *Manager) Stats() sm2sig.TablesStats {
	tables := m.currentTables()
	if tables == nil {
		return sm2sig.TablesStats{}
	}

	return tables.Stats()
}

// RegisterMetrics registers the Manager's metrics; docs/reference/metrics.md lists them.
func (m *Manager) RegisterMetrics(r prometheus.Registerer) error {
	registerGauge := func(name, help string, value func(sm2sig.TablesStats) float64) error {
		return r.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return value(m.Stats())
		}))
	}

	return errors.Join(
		registerGauge(
			"hutong_known_keys",
			"Keys of anchors, heads and status signers that are in memory, and so eligible for a table.",
			func(s sm2sig.TablesStats) float64 { return float64(s.KnownKeyCount) },
		),
		registerGauge("hutong_known_key_tables", "Keys that have a table.", func(s sm2sig.TablesStats) float64 {
			return float64(s.TableCount)
		}),
		registerGauge(
			"hutong_known_key_table_bytes",
			"Memory used by the tables in bytes.",
			func(s sm2sig.TablesStats) float64 {
				return float64(s.UsedBytes)
			},
		),
		registerGauge(
			"hutong_known_key_table_budget_bytes",
			"Memory limit of the tables in bytes.",
			func(s sm2sig.TablesStats) float64 { return float64(s.BudgetBytes) },
		),
		r.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "hutong_known_key_misses_total",
			Help: "Signature verifications with known keys that have no table.",
		}, func() float64 { return float64(m.Stats().Misses) })),
	)
}
