package consensus_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// BenchmarkAccept accepts updates of 65,536 events on a real disk; -benchtime 153x makes ten
// million. After each update a reader opens the folder, amid flushes and compactions, and must find
// the last event.
func BenchmarkAccept(b *testing.B) {
	f := newMirrorFixture(b)
	f.cfg.FS = nil
	f.cfg.Dir = b.TempDir()
	r := f.openMirror()
	f.assertNoError(r.AcceptUpdate(b.Context(), f.updateWithEmptyLog()))
	events := make([]statuslog.Event, statuslog.MaxEvents)
	n := 0
	slowest := time.Duration(0)
	for b.Loop() {
		b.StopTimer()
		from := f.province.Tree.Size()
		for f.province.Leaves = nil; len(f.province.Leaves) < 16; {
			for i := range events {
				n++
				events[i] = consensustest.Revocation(fmt.Sprint(n))
			}

			f.province.Append(startTime, f.province.SignBatch(f.province.Tree.Size()+1, events...))
		}

		u := registry.Update{
			Province:       provinceCode,
			Head:           f.province.NextHead(startTime, nil).Raw,
			FirstLeafIndex: from,
			Leaves:         f.province.Leaves,
		}
		b.StartTimer()
		f.assertNoError(r.AcceptUpdate(b.Context(), u))

		b.StopTimer()
		begun := time.Now()
		reader := must(standalone.OpenReadOnly(f.cfg.Dir, standalone.Config{}))
		assertHandleStatus(b, reader, fmt.Sprint(n), statuslog.StatusRevoked)
		slowest = max(slowest, time.Since(begun))
		f.assertNoError(reader.Close())
		b.StartTimer()
	}

	b.ReportMetric(float64(n)/b.Elapsed().Seconds(), "events/s")
	b.ReportMetric(slowest.Seconds(), "slowest-read-s")
	b.ReportMetric(float64(r.Health().StoreUsage.DiskBytes>>20), "disk-MiB")
}
