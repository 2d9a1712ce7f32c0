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
	sh trust.Province = "310000"
	zj trust.Province = "330000"
	gd trust.Province = "440000"

	aDay    = trust.Time(86400)
	minFree = 256 << 20

	police  = "11310000002420084Y"
	welfare = "11310000002420164J"
)

var discard = slog.New(slog.DiscardHandler)

// noLists is a registry without lists.
type noLists struct{}

func (noLists) View() *registry.View { return &registry.View{} }

// A testManager is one node's Manager on fake time, in memory by default.
type testManager struct {
	*Manager
	t    *testing.T
	log  *bytes.Buffer
	stop func()
}

func open(t *testing.T, own trust.Province, change func(*Config)) *testManager {
	t.Helper()
	d := &testManager{t: t, log: new(bytes.Buffer), stop: func() {}}
	cfg := Config{
		Dir:              "records",
		LocalProvince:    own,
		VerdictRetention: 180 * 24 * time.Hour,
		QueryRetention:   1096 * 24 * time.Hour,
		MaxBytes:         1 << 30,
		SendInterval:     10 * time.Second,
		Registry:         noLists{},
		Logger:           slog.New(slog.NewTextHandler(d.log, nil)),
		FS:               vfs.NewMem(),
	}
	change(&cfg)
	d.Manager = Open(cfg)
	t.Cleanup(d.close)
	return d
}

func asIs(*Config) {}

// run has the manager work until close.
func (d *testManager) run(to Deliverer) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- d.Run(ctx, to) }()
	d.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			d.t.Errorf("Run = %v", err)
		}

		d.stop = func() {}
	}
}

func (d *testManager) close() {
	d.stop()
	if err := d.Close(); err != nil {
		d.t.Errorf("Close = %v", err)
	}
}

// counted returns a counter's value by its one label, or a gauge's.
func (d *testManager) counted(name, label string) float64 {
	d.t.Helper()
	all := prometheus.NewRegistry()
	all.MustRegister(d.Manager)
	families, err := all.Gather()
	if err != nil {
		d.t.Fatal(err)
	}

	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && (label == "" || m.GetLabel()[0].GetValue() == label) {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}

	return 0
}

// files reports whether a table or a log on the disk holds some bytes.
func (d *testManager) files(holding []byte) bool {
	d.t.Helper()
	fs := d.cfg.FS
	names, err := fs.List(d.cfg.Dir)
	if err != nil {
		d.t.Fatal(err)
	}

	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") && !strings.HasSuffix(name, ".log") {
			continue
		}

		f, err := fs.Open(fs.PathJoin(d.cfg.Dir, name))
		if errors.Is(err, os.ErrNotExist) {
			continue // Pebble removes obsolete files in the background
		} else if err != nil {
			d.t.Fatal(err)
		}

		text, err := io.ReadAll(f)
		if err = errors.Join(err, f.Close()); err != nil {
			d.t.Fatal(err)
		}

		if bytes.Contains(text, holding) {
			return true
		}
	}

	return false
}

// ask returns what the node holds about a subject of a province, at most limit records.
func (d *testManager) ask(home trust.Province, subject trust.Subject, limit uint64) []wire.UsageRecord {
	d.t.Helper()
	held, err := d.Held(d.t.Context(), about(home, subject, limit))
	if err != nil {
		d.t.Fatal(err)
	}

	return held
}

// Held returns this node's own records.
func (d *testManager) Held(ctx context.Context, q wire.UsageQuery) ([]wire.UsageRecord, error) {
	found, err := d.findLocal(ctx, q)
	return found.Records, err
}

func (d *testManager) Since() trust.Time { return d.retentionStart(row.KindVerdict) }

// find returns the cluster's answer about a credential of sh.
func (d *testManager) find(subject trust.Subject) FindResult {
	d.t.Helper()
	a, err := d.Find(d.t.Context(), about(sh, subject, wire.MaxUsageRecords))
	if err != nil {
		d.t.Fatal(err)
	}

	return a
}

// names reports whether a gap covers a province's check at a time. An empty cause matches any.
func (r FindResult) names(verifier trust.Province, at trust.Time, cause string) bool {
	return slices.ContainsFunc(r.Gaps, func(g api.UsageGap) bool {
		return g.From <= at &&
			at <= g.Until &&
			cmp.Or(g.Province, verifier) == verifier &&
			cmp.Or(cause, g.Cause) == g.Cause
	})
}

func (d *testManager) receive(uses ...wire.UsageRecord) {
	d.t.Helper()
	if kept, err := d.Receive(d.t.Context(), uses); kept != len(uses) || err != nil {
		d.t.Fatalf("Receive = %d, %v, want %d", kept, err, len(uses))
	}
}

func (d *testManager) cleanup() {
	d.t.Helper()
	if err := d.Cleanup(d.t.Context()); err != nil {
		d.t.Fatal(err)
	}
}

// outgoing returns the records that wait for delivery.
func (d *testManager) outgoing() (uses []wire.UsageRecord) {
	for q := range trusttest.Must(d.store.OldestByQueue()) {
		trusttest.Must(0, d.store.ScanBatches(q, func(b local.Batch) bool {
			uses = append(uses, b.Records...)
			return true
		}))
	}

	return uses
}

func about(home trust.Province, subject trust.Subject, limit uint64) wire.UsageQuery {
	return wire.UsageQuery{
		HomeProvince: home,
		Subjects:     []trust.Subject{subject},
		Limit:        limit,
		EndPosition:  wire.UsagePositionAfter(trust.TimeOf(time.Now())),
	}
}

// judged is a verdict about a credential of a province.
func judged(home trust.Province, subject trust.Subject, result verdict.Result) *verdict.Verdict {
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

// told is a record of another province.
func told(verifier trust.Province, subject trust.Subject, id byte, at trust.Time) wire.UsageRecord {
	return wire.UsageRecord{
		ID:               [16]byte{id},
		Time:             at,
		VerifierProvince: verifier,
		HomeProvince:     sh,
		Authority:        police,
		Subject:          subject,
		Result:           wire.UsageValid,
	}
}

// provinces delivers records like the federation. err simulates an unreachable province.
type provinces struct {
	mu  sync.Mutex
	at  map[trust.Province]*testManager
	err error
}

func (p *provinces) SendUsageRecords(ctx context.Context, home trust.Province, uses []wire.UsageRecord) (int, error) {
	p.mu.Lock()
	err := p.err
	p.mu.Unlock()
	if err != nil {
		return 0, err
	}

	return p.at[home].Receive(ctx, uses)
}

func (p *provinces) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

// bubble runs test on fake time; a goroutine left over fails it.
func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

// later lets d of fake time pass.
func later(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
