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
	w := newWorld(b)
	w.cfg.FS = nil
	w.cfg.Dir = b.TempDir()
	r := w.open()
	w.check(r.AcceptUpdate(b.Context(), w.revoke()))
	events := make([]statuslog.Event, statuslog.MaxEvents)
	n := 0
	slowest := time.Duration(0)
	for b.Loop() {
		b.StopTimer()
		from := w.p.Tree.Size()
		for w.p.Leaves = nil; len(w.p.Leaves) < 16; {
			for i := range events {
				n++
				events[i] = consensustest.Revocation(fmt.Sprint(n))
			}

			w.p.Append(start, w.p.SignBatch(w.p.Tree.Size()+1, events...))
		}

		u := registry.Update{
			Province:       code,
			Head:           w.p.NextHead(start, nil).Raw,
			FirstLeafIndex: from,
			Leaves:         w.p.Leaves,
		}
		b.StartTimer()
		w.check(r.AcceptUpdate(b.Context(), u))

		b.StopTimer()
		begun := time.Now()
		reader := must(standalone.OpenReadOnly(w.cfg.Dir, standalone.Config{}))
		wantStatus(b, reader, fmt.Sprint(n), statuslog.StatusRevoked)
		slowest = max(slowest, time.Since(begun))
		w.check(reader.Close())
		b.StartTimer()
	}

	b.ReportMetric(float64(n)/b.Elapsed().Seconds(), "events/s")
	b.ReportMetric(slowest.Seconds(), "slowest-read-s")
	b.ReportMetric(float64(r.Health().StoreUsage.DiskBytes>>20), "disk-MiB")
}
