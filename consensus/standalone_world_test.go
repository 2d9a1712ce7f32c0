package consensus_test

import (
	"fmt"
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
	provinceCode = consensustest.LocalProvince
	startTime    = consensustest.StartTime
	day          = 86400
)

func must[T any](v T, err error) T { return consensustest.Must(v, err) }

// A mirrorFixture is one province with a trust list, and the configuration of a mirror in memory.
type mirrorFixture struct {
	*consensustest.World
	t           testing.TB
	province    *consensustest.Province
	cfg         standalone.Config
	disk        *vfs.MemFS
	clockOffset atomic.Int64 // seconds by which the mirror's clock is ahead
}

func newMirrorFixture(t testing.TB) *mirrorFixture {
	f := &mirrorFixture{World: consensustest.NewWorld(), t: t, disk: vfs.NewCrashableMem()}
	f.province = f.Provinces[provinceCode]
	f.province.NextList(nil)
	f.cfg = standalone.Config{
		Dir:   "/mirror",
		Pin:   f.NationalLists[0].Digest,
		FS:    f.disk,
		Clock: func() time.Time { return (startTime + trust.Time(f.clockOffset.Load())).Std() },
		Exit:  func(code int) { t.Errorf("the mirror exits with %d", code) },
	}
	return f
}

// openMirror opens the mirror and gives it the national lists.
func (f *mirrorFixture) openMirror() *standalone.Registry {
	f.t.Helper()
	r, err := standalone.Open(f.cfg)
	f.assertNoError(err)
	f.t.Cleanup(func() { r.Close() })
	f.assertNoError(r.AcceptNationalLists(f.t.Context(), f.RawNationalLists()))
	return r
}

func (f *mirrorFixture) assertNoError(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *mirrorFixture) assertRefused(what string, err error, want trust.RefusalCode) {
	f.t.Helper()
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != want {
		f.t.Errorf("%s: %v, want %s", what, err, want)
	}
}

// updateRevokingHandles logs one batch for each handle and returns the update with the next head and
// the whole log.
func (f *mirrorFixture) updateRevokingHandles(handles ...string) registry.Update {
	for _, handle := range handles {
		batch := f.province.SignBatch(uint64(len(f.province.Leaves)+1), consensustest.Revocation(handle))
		f.province.Append(startTime, batch)
	}

	return registry.Update{
		Province: provinceCode,
		Head:     f.province.NextHead(startTime, nil).Raw,
		List:     f.province.Lists[len(f.province.Lists)-1].Raw,
		Leaves:   slices.Clone(f.province.Leaves),
	}
}

// updateWithEmptyLog returns the update with the next head of a province whose log has no leaves.
func (f *mirrorFixture) updateWithEmptyLog() registry.Update {
	return f.updateRevokingHandles()
}

// handleOfLeaf returns the handle of the credential that the leaf at index revokes, for tests that
// revoke one credential in each leaf.
func handleOfLeaf[T int | int64 | uint64](index T) string {
	return fmt.Sprint(index)
}

// changeNationalEntry signs a national list with a changed entry of the province.
func (f *mirrorFixture) changeNationalEntry(change func(*national.Province)) {
	f.NextNational(func(l *national.List) {
		i := slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == provinceCode })
		change(&l.Provinces[i])
	})
}

// noStatus is the status of a credential without events.
const noStatus statuslog.Status = 0

// statusOfHandle returns the status of a credential, which is zero without an event.
func statusOfHandle(t testing.TB, r *standalone.Registry, handle string) statuslog.Status {
	t.Helper()
	tx := r.ReadTx()
	defer tx.Close()

	entries, err := tx.Events(
		provinceCode,
		consensustest.Police,
		statuslog.KindCredential,
		consensustest.Revocation(handle).Subject,
	)
	if err != nil {
		t.Fatal(err)
	}

	return statuslog.Fold(entries, startTime).Status
}

func assertHandleStatus(t testing.TB, r *standalone.Registry, handle string, want statuslog.Status) {
	t.Helper()
	if got := statusOfHandle(t, r, handle); got != want {
		t.Errorf("status(%q) = %v, want %v", handle, got, want)
	}
}
