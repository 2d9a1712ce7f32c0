package consensus_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	code  = consensustest.LocalProvince
	start = consensustest.StartTime
	day   = 86400
)

func must[T any](v T, err error) T { return consensustest.Must(v, err) }

// A world is one province with a trust list, and the configuration of a mirror in memory.
type world struct {
	*consensustest.World
	t     testing.TB
	p     *consensustest.Province
	cfg   standalone.Config
	disk  *vfs.MemFS
	ahead atomic.Int64 // seconds by which the mirror's clock is ahead
}

func newWorld(t testing.TB) *world {
	w := &world{World: consensustest.NewWorld(), t: t, disk: vfs.NewCrashableMem()}
	w.p = w.Provinces[code]
	w.p.NextList(nil)
	w.cfg = standalone.Config{
		Dir:   "/mirror",
		Pin:   w.NationalLists[0].Digest,
		FS:    w.disk,
		Clock: func() time.Time { return (start + trust.Time(w.ahead.Load())).Std() },
		Exit:  func(code int) { t.Errorf("the mirror exits with %d", code) },
	}
	return w
}

// open opens the mirror and gives it the national lists.
func (w *world) open() *standalone.Registry {
	w.t.Helper()
	r, err := standalone.Open(w.cfg)
	w.check(err)
	w.t.Cleanup(func() { r.Close() })
	w.check(r.AcceptNationalLists(w.t.Context(), w.RawNationalLists()))
	return r
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) wantRefusal(what string, err error, want trust.RefusalCode) {
	w.t.Helper()
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != want {
		w.t.Errorf("%s: %v, want %s", what, err, want)
	}
}

// revoke logs one batch for each handle and returns the update with the next head and the whole log.
func (w *world) revoke(handles ...string) registry.Update {
	for _, handle := range handles {
		w.p.Append(start, w.p.SignBatch(uint64(len(w.p.Leaves)+1), consensustest.Revocation(handle)))
	}

	return registry.Update{
		Province: code,
		Head:     w.p.NextHead(start, nil).Raw,
		List:     w.p.Lists[len(w.p.Lists)-1].Raw,
		Leaves:   slices.Clone(w.p.Leaves),
	}
}

// nextEntry signs a national list with a changed entry of the province.
func (w *world) nextEntry(change func(*national.Province)) {
	w.NextNational(func(l *national.List) {
		change(&l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == code })])
	})
}

// status returns the status of a credential, which is zero without an event.
func status(t testing.TB, r *standalone.Registry, handle string) statuslog.Status {
	t.Helper()
	d := r.ReadTx()
	defer d.Close()

	entries, err := d.Events(
		code,
		consensustest.Police,
		statuslog.KindCredential,
		consensustest.Revocation(handle).Subject,
	)
	if err != nil {
		t.Fatal(err)
	}

	return statuslog.Fold(entries, start).Status
}

func wantStatus(t testing.TB, r *standalone.Registry, handle string, want statuslog.Status) {
	t.Helper()
	if got := status(t, r, handle); got != want {
		t.Errorf("status(%q) = %v, want %v", handle, got, want)
	}
}
