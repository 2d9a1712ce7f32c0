package state

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// reopen loads the stored state and migrates it, as a start of the connector does.
func reopen(s *Store) *Store { return trusttest.Must(s.db.OpenStore("", statuslog.DefaultSource)) }

// Whichever release has left them, the rows that release 1.0 had proposed to a second officer need a confirmation.
func TestProposedRowsNeedConfirmation(t *testing.T) {
	rows := []rules.Row{
		{Key: rules.NewRowKey(statuslog.KindCredential, trust.Subject{1}), Status: statuslog.StatusRevoked},
		{Key: rules.NewRowKey(statuslog.KindCredential, trust.Subject{2}), Status: statuslog.StatusSuspended},
	}

	for name, storeProposals := range map[string]func(*Store, *Batch){
		"left by 1.0": func(_ *Store, w *Batch) { w.set(tableProposed, rows[0].Key[:], nil) },
		"marked by 1.3": func(s *Store, w *Batch) {
			s.Pass++
			for _, r := range rows {
				r.FirstSeenPass = s.Pass
				value := appendRow(nil, &r)[len(r.Key):]
				flags, size := binary.Varint(value)
				marked := append(binary.AppendVarint(r.Key[:], flags|proposedRowFlag), value[size:]...)
				w.set(TablePending, r.Key[:], marked)
			}
		},
		"killed after the migration's first commit": func(s *Store, w *Batch) {
			w.set(tableProposed, rows[0].Key[:], nil)
			s.Pass++
			s.ProposedPass = s.Pass
			r := rows[0]
			r.FirstSeenPass = s.Pass
			w.SetRow(TablePending, &r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			s.Record = Record{Pass: 1, ChangeBudget: ChangeBudget{ClearedPass: 1}}
			w := s.NewBatch()
			for _, r := range rows {
				r.FirstSeenPass = 1
				w.SetRow(TablePending, &r)
			}

			storeProposals(s, w)
			trusttest.Must(0, w.Commit(false))
			s = reopen(reopen(s)) // killed before the first pass

			v := s.NewView()
			defer v.Close()

			for _, r := range rows {
				stored := v.Pending(r.Key)
				d := v.Decide(stored, trust.TimeOf(time.Now()))
				if !d.Effect.NeedsConfirmation || !s.Holds(stored, d.Effect) {
					t.Errorf("Decide(%s).Effect = %+v, want a hold until a confirmation", r.Status, d.Effect)
				}
			}
		})
	}
}

func TestHoldSurchargeIsRemoved(t *testing.T) {
	s := newStore(t)
	w := s.NewBatch()
	w.set(tableState, nil, []byte(`{"Used":[1000000000002,1000000000000,3,4]}`))
	trusttest.Must(0, w.batch.Commit(nil))

	if got, want := reopen(s).Used, [3]float64{2, 0, 3}; got != want {
		t.Errorf("used budgets = %v, want %v", got, want)
	}
}

func TestMigrationOfCurrentStateWritesNothing(t *testing.T) {
	s := newStore(t)
	s.Pass = 1
	w := s.NewBatch()
	w.SetRow(TablePending, &rules.Row{Status: statuslog.StatusRevoked, FirstSeenPass: 1})
	trusttest.Must(0, w.Commit(false))

	bytesBefore := s.db.BytesWritten()
	reopen(s)
	if written := s.db.BytesWritten() - bytesBefore; written != 0 {
		t.Errorf("the migration wrote %d bytes to the database, want 0", written)
	}
}
