package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	shanghai  trust.Province = "310000"
	zhejiang  trust.Province = "330000"
	guangdong trust.Province = "440000"

	oneDay  = trust.Time(86400)
	minFree = 256 << 20

	police        = "11310000002420084Y"
	welfareOffice = "11310000002420164J"
)

var discardLogger = slog.New(slog.DiscardHandler)

// emptyRegistry is a registry without lists.
type emptyRegistry struct{}

func (emptyRegistry) View() *registry.View { return &registry.View{} }

// A testManager is one node's Manager on fake time, in memory by default.
type testManager struct {
	*Manager
	t    *testing.T
	log  *bytes.Buffer
	stop func()
}

func openManager(t *testing.T, province trust.Province, change func(*Config)) *testManager {
	t.Helper()
	m := &testManager{t: t, log: new(bytes.Buffer), stop: func() {}}
	cfg := Config{
		Dir:              "records",
		LocalProvince:    province,
		VerdictRetention: 180 * 24 * time.Hour,
		QueryRetention:   1096 * 24 * time.Hour,
		MaxBytes:         1 << 30,
		SendInterval:     10 * time.Second,
		Registry:         emptyRegistry{},
		Logger:           slog.New(slog.NewTextHandler(m.log, nil)),
		FS:               vfs.NewMem(),
	}
	change(&cfg)
	m.Manager = Open(cfg)
	t.Cleanup(m.close)
	return m
}

func defaultConfig(*Config) {}

// startWithDeliverer runs the manager in the background until close is called.
func (m *testManager) startWithDeliverer(to Deliverer) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- m.Run(ctx, to) }()
	m.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			m.t.Errorf("Run = %v", err)
		}

		m.stop = func() {}
	}
}

func (m *testManager) close() {
	m.stop()
	if err := m.Close(); err != nil {
		m.t.Errorf("Close = %v", err)
	}
}

// metricValue returns a counter's value by its one label, or a gauge's.
func (m *testManager) metricValue(name, label string) float64 {
	m.t.Helper()
	all := prometheus.NewRegistry()
	all.MustRegister(m.Manager)
	families, err := all.Gather()
	if err != nil {
		m.t.Fatal(err)
	}

	for _, f := range families {
		for _, metric := range f.GetMetric() {
			if f.GetName() == name && (label == "" || metric.GetLabel()[0].GetValue() == label) {
				return metric.GetCounter().GetValue() + metric.GetGauge().GetValue()
			}
		}
	}

	return 0
}

// diskContains reports whether any of Pebble's tables or logs contains needle.
func (m *testManager) diskContains(needle []byte) bool {
	m.t.Helper()
	fs := m.cfg.FS
	names, err := fs.List(m.cfg.Dir)
	if err != nil {
		m.t.Fatal(err)
	}

	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") && !strings.HasSuffix(name, ".log") {
			continue
		}

		f, err := fs.Open(fs.PathJoin(m.cfg.Dir, name))
		if errors.Is(err, os.ErrNotExist) {
			continue // Pebble removes obsolete files in the background
		} else if err != nil {
			m.t.Fatal(err)
		}

		text, err := io.ReadAll(f)
		if err = errors.Join(err, f.Close()); err != nil {
			m.t.Fatal(err)
		}

		if bytes.Contains(text, needle) {
			return true
		}
	}

	return false
}

// localRecordsUpTo returns what the node holds about a subject of a province, at most limit records.
func (m *testManager) localRecordsUpTo(home trust.Province, subject trust.Subject, limit uint64) []wire.UsageRecord {
	m.t.Helper()
	found, err := m.findLocalRecords(m.t.Context(), newUsageQuery(home, subject, limit))
	if err != nil {
		m.t.Fatal(err)
	}

	return found
}

// findLocalRecords returns this node's own records.
func (m *testManager) findLocalRecords(ctx context.Context, q wire.UsageQuery) ([]wire.UsageRecord, error) {
	found, err := m.findLocal(ctx, q)
	return found.Records, err
}

func (m *testManager) verdictsSince() trust.Time { return m.retentionStart(row.KindVerdict) }

// mustFind returns the cluster's answer about a credential of shanghai.
func (m *testManager) mustFind(subject trust.Subject) FindResult {
	m.t.Helper()
	a, err := m.Find(m.t.Context(), newUsageQuery(shanghai, subject, wire.MaxUsageRecords))
	if err != nil {
		m.t.Fatal(err)
	}

	return a
}

// hasGap reports whether a gap covers a province's check at a time. An empty cause matches any.
func (r FindResult) hasGap(verifier trust.Province, at trust.Time, cause string) bool {
	return slices.ContainsFunc(r.Gaps, func(g api.UsageGap) bool {
		return g.From <= at &&
			at <= g.Until &&
			cmp.Or(g.Province, verifier) == verifier &&
			cmp.Or(cause, g.Cause) == g.Cause
	})
}

const (
	anyCause    = ""
	noRequester = ""
)

// noDeliverer is for a test that has no records for other provinces.
var noDeliverer Deliverer

func assertGap(t *testing.T, r FindResult, verifier trust.Province, at trust.Time, cause string) {
	t.Helper()
	if !r.hasGap(verifier, at, cause) {
		t.Errorf("Gaps = %v, want one for %s at %s (cause: %s)", r.Gaps, verifier, at, cmp.Or(cause, "any"))
	}
}

func assertNoGap(t *testing.T, r FindResult, verifier trust.Province, at trust.Time) {
	t.Helper()
	if r.hasGap(verifier, at, anyCause) {
		t.Errorf("Gaps = %v, want none for %s at %s", r.Gaps, verifier, at)
	}
}

// These are the values of the argument of Manager.flush.
const flushAlways, flushUnlessIdle = true, false

func (m *testManager) mustReceive(uses ...wire.UsageRecord) {
	m.t.Helper()
	if kept, err := m.Receive(m.t.Context(), uses); kept != len(uses) || err != nil {
		m.t.Fatalf("Receive = %d, %v, want %d", kept, err, len(uses))
	}
}

func (m *testManager) mustCleanUp() {
	m.t.Helper()
	if err := m.Cleanup(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
}

// undeliveredRecords returns the records that wait for delivery.
func (m *testManager) undeliveredRecords() (uses []wire.UsageRecord) {
	for q := range trusttest.Must(m.store.OldestByQueue()) {
		trusttest.Must(0, m.store.ScanBatches(q, func(b local.Batch) bool {
			uses = append(uses, b.Records...)
			return true
		}))
	}

	return uses
}

func newUsageQuery(home trust.Province, subject trust.Subject, limit uint64) wire.UsageQuery {
	return wire.UsageQuery{
		HomeProvince: home,
		Subjects:     []trust.Subject{subject},
		Limit:        limit,
		EndPosition:  wire.UsagePositionAfter(trust.TimeOf(time.Now())),
	}
}

// newVerdictOnLicenceOf returns a verdict on a credential that home issued.
func newVerdictOnLicenceOf(home trust.Province, subject trust.Subject, result verdict.Result) *verdict.Verdict {
	v := &verdict.Verdict{
		Result:      result,
		Issuer:      &verdict.Issuer{Province: home, Authority: police},
		Subject:     subject,
		EvaluatedAt: trust.TimeOf(time.Now()),
	}
	if result == verdict.Invalid {
		v.Reasons = []verdict.Reason{{Code: "credential-revoked", Detail: "not to be repeated"}}
	}

	return v
}

// A recordID is the first byte of a record's ID.
type recordID = byte

// newRecordFrom returns a record that verifier has checked a credential of shanghai.
func newRecordFrom(verifier trust.Province, subject trust.Subject, id recordID, at trust.Time) wire.UsageRecord {
	return wire.UsageRecord{
		ID:               [16]byte{id},
		Time:             at,
		VerifierProvince: verifier,
		HomeProvince:     shanghai,
		Authority:        police,
		Subject:          subject,
		Result:           wire.UsageValid,
	}
}

// fakeNetwork delivers records like the federation. err simulates an unreachable province.
type fakeNetwork struct {
	mu       sync.Mutex
	managers map[trust.Province]*testManager
	err      error
}

// newBrokenNetwork returns a network that delivers nothing to home until repair is called.
func newBrokenNetwork(home *testManager) *fakeNetwork {
	return &fakeNetwork{
		managers: map[trust.Province]*testManager{home.cfg.LocalProvince: home},
		err:      errors.New("out of reach"),
	}
}

func (p *fakeNetwork) SendUsageRecords(ctx context.Context, home trust.Province, uses []wire.UsageRecord) (int, error) {
	p.mu.Lock()
	err := p.err
	p.mu.Unlock()
	if err != nil {
		return 0, err
	}

	return p.managers[home].Receive(ctx, uses)
}

func (p *fakeNetwork) repair() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = nil
}

// advanceClock lets d of fake time pass.
func advanceClock(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
