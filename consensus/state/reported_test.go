package state

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A revocation was cut from the log by a new epoch, and is appended again after a gap in the
// positions. TruncatedEvents reports it only for log sizes that do not include the repetition.
func TestTruncatedEventsOmitRepetitionsAfterAGap(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	m := r.all[0]
	log := &m.provinces[consensustest.LocalProvince].log
	signed := r.world.Provinces[log.province].SignBatch(2, consensustest.Revocation("repeated"))
	truncated := consensustest.Must(statuslog.ReadBatch(signed)).Entries(1, consensustest.StartTime)[0]

	b := m.store.NewBatch()
	b.Set(encodeTruncatedRow(log.province, &truncated, notSettled))
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	log.truncatedEventCount = MaxReportedEvents // only a long result omits repetitions
	log.skipLostPositions(later)
	another := r.world.Provinces[log.province].SignBatch(3, consensustest.Revocation("another"))
	r.apply(&AppendBatches{Now: later, Batches: [][]byte{signed, another}})

	tx := NewReadTx(m.View(), consensustest.Must(m.store.View()))
	defer tx.Close()

	// The second of three leaves is the repetition.
	for size, want := range []int{1, 1, 0, 0, 0} {
		t.Run(fmt.Sprintf("log size %d", size), func(t *testing.T) {
			got := consensustest.Must(tx.TruncatedEvents(log.province, uint64(size)))
			if len(got) != want {
				t.Errorf("TruncatedEvents(size %d) has %d events, want %d", size, len(got), want)
			}
		})
	}
}
