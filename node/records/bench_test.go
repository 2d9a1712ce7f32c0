package records

import (
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/verdict"
)

// BenchmarkJudged measures the cost of a record to its verdict.
func BenchmarkJudged(b *testing.B) {
	k := &Manager{metrics: newMetrics(), pendingRecords: make([]wire.UsageRecord, 0, maxPendingRecords)}
	v := judged(sh, one, verdict.Valid)
	for b.Loop() {
		k.RecordVerdict(v, "")
		if len(k.pendingRecords) == maxPendingRecords {
			k.pendingRecords = k.pendingRecords[:0]
		}
	}
}
