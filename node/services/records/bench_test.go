package records

import (
	"crypto/rand"
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/verdict"
)

// BenchmarkJudged measures the cost of a record to its verdict.
func BenchmarkJudged(b *testing.B) {
	k := &Keeper{metrics: newMetrics(), pending: make([]wire.Use, 0, maxPending)}
	v := judged(sh, one, verdict.Valid)
	for b.Loop() {
		k.Judged(v, "")
		if len(k.pending) == maxPending {
			k.pending = k.pending[:0]
		}
	}
}

// BenchmarkWrite measures the background time and disk space of a record, in batches of a thousand.
func BenchmarkWrite(b *testing.B) {
	k := Open(Config{Dir: b.TempDir(), Own: sh, Registry: noLists{}, Logger: discard})
	defer k.Close()
	var spare []wire.Use
	v := judged(sh, one, verdict.Valid)
	n := 0
	for b.Loop() {
		_, _ = rand.Read(v.Subject[:])
		k.Judged(v, "")
		if n++; n%10000 == 0 {
			spare = k.write(spare)
		}
	}
	k.write(spare)
	if err := k.store.db.Flush(); err != nil {
		b.Fatal(err)
	}
	size, _, err := k.store.sizes(false)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(size)/float64(n), "bytes/record")
}
