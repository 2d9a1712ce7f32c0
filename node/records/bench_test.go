package records

import (
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/verdict"
)

// BenchmarkJudged measures the cost of a record to its verdict.
func BenchmarkJudged(b *testing.B) {
	m := &Manager{metrics: newMetrics(), pendingRecords: make([]wire.UsageRecord, 0, maxPendingRecords)}
	v := newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid)
	for b.Loop() {
		m.RecordVerdict(v, noRequester)
		if len(m.pendingRecords) == maxPendingRecords {
			m.pendingRecords = m.pendingRecords[:0]
		}
	}
}
