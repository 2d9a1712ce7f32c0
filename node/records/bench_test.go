package records

import (
	"crypto/rand"
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/verdict"
)

// BenchmarkJudged is what a verdict pays for its record.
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

// BenchmarkWrite is what a record costs in the background, in groups of a thousand, and how much room it takes.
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
	size, _, err := k.store.sizes()
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(size)/float64(n), "bytes/record")
}
