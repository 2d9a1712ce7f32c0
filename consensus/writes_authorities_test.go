package consensus

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The events of one authority neither mix with nor crowd out those of another. A history that is
// too long is returned as two entries: an overflow marker and the last event.
func TestEventsOfOneAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		p := c.world.Provinces[local]
		event := consensustest.Revocation("a")
		fullBatch := make([]statuslog.Event, statuslog.MaxEvents)
		for i := range fullBatch {
			fullBatch[i] = event
			fullBatch[i].Effective -= trust.Time(i) // two of one time would contradict each other
		}

		appendPoliceBatch := func(number uint64) {
			t.Helper()
			if _, err := m.AppendBatch(t.Context(), p.SignBatch(number, fullBatch...)); err != nil {
				t.Fatal(err)
			}
		}

		appendPoliceBatch(1)
		if _, err := m.AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{event}); err != nil {
			t.Fatal(err)
		}

		appendPoliceBatch(2)
		assertPositionsAndCount := func(authority string, want []uint64, n int) {
			t.Helper()
			tx := m.ReadTx()
			defer tx.Close()

			entries, err := tx.Events(local, authority, event.Kind, event.Subject)
			var positions []uint64
			for _, e := range entries {
				if len(positions) == 0 || positions[len(positions)-1] != e.Ref.Position {
					positions = append(positions, e.Ref.Position)
				}
			}

			if err != nil {
				t.Fatalf("Events(%q): error = %v, want nil", authority, err)
			}

			if len(entries) != n {
				t.Errorf("Events(%q): number of events = %d, want %d", authority, len(entries), n)
			}

			if fmt.Sprint(positions) != fmt.Sprint(want) {
				t.Errorf("Events(%q): positions = %v, want %v", authority, positions, want)
			}
		}

		assertPositionsAndCount(consensustest.Police, []uint64{0, 2}, 2) // an overflow and the last event
		assertPositionsAndCount(consensustest.Labour, []uint64{1}, 1)
		assertPositionsAndCount(anyAuthority, []uint64{0, 1, 2}, 3)
		for number := range uint64(15) {
			appendPoliceBatch(3 + number)
		}

		assertPositionsAndCount(consensustest.Labour, []uint64{1}, 1)
		assertPositionsAndCount(consensustest.Police, []uint64{0, 17}, 2)
	})
}
