package connector

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// reopenStore loads the stored state and migrates it, as a start of the connector does.
func (n *offlineConnector) reopenStore() {
	reopened := trusttest.Must(n.store.db.openStore(n.store.prefix, statuslog.DefaultSource))
	trusttest.Must(0, reopened.migrate())
	n.store.syncState = reopened.syncState
}

// markAsProposed stores the pending rows as releases 1.1 to 1.3 do after they have found proposals.
func markAsProposed(w *writeBatch) {
	v := w.newView()
	defer v.close()

	w.Pass++
	for r := range v.rows(tablePending) {
		r.FirstSeenPass = w.Pass
		value := appendRow(nil, r)[len(r.Key):]
		flags, size := binary.Varint(value)
		w.set(tablePending, r.Key[:], append(binary.AppendVarint(r.Key[:], flags|proposedRowFlag), value[size:]...))
	}
}

// Changes that release 1.0 had proposed to a second officer need a confirmation after the upgrade,
// although they are below the daily limit. The new suspension of d is sent at once.
//
// Rows are "licences,status,other columns", with one letter per licence. Each step expects the events sent
// (+end: with an expiry date; other: indeterminate) and the [problems] reported (held: waits for
// "confirm").
func TestProposedRowsWaitForConfirmation(t *testing.T) {
	for name, storeProposals := range map[string]func(*writeBatch){
		"left by 1.0":   func(w *writeBatch) { w.set(tableProposed, placeholderKey[:], nil) },
		"marked by 1.3": markAsProposed,
		"killed after the migration's first commit": func(w *writeBatch) {
			v := w.newView()
			defer v.close()

			w.set(tableProposed, placeholderKey[:], nil)
			w.Pass++
			w.ProposedPass = w.Pass
			for r := range v.rows(tablePending) {
				r.FirstSeenPass = w.Pass
				w.setRow(tablePending, r)
				break
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			const proposedRows = "a,revoked b,valid,2998-01-01 c,valid,2996-01-01"
			n := newOfflineConnector(t)
			n.cfg.DailyChangeLimit = 10
			n.assertDatedSync("abcd,valid,2997-01-01", "valid+end valid+end valid+end valid+end")

			// The rows have passed the limit, and are still pending.
			n.cfg.Source = newExport([]string{"expires"}, proposedRows+" d,valid,2997-01-01")
			trusttest.Must(0, n.refreshTableCopy())
			n.store.ChangeBudget = ChangeBudget{Cleared: n.store.Pass}
			n.store.Revision = 0
			w := n.store.newWriteBatch()
			storeProposals(w)
			trusttest.Must(0, w.commit(false))

			n.reopenStore()
			n.reopenStore() // killed before the first pass
			n.assertDatedSync(proposedRows+" d,suspended", "other other suspended [held] [unconfirmed]")
			n.reopenStore()
			n.assertDatedSync(proposedRows+" d,suspended", "[held] [unconfirmed]")
			n.assertDatedSync("confirm "+proposedRows+" d,suspended", "revoked valid+end valid+end")
		})
	}
}

func TestHoldSurchargeIsRemoved(t *testing.T) {
	n := newHeldRevocations(t)
	w := n.store.newWriteBatch()
	w.set(tableState, nil, []byte(`{"Used":[1000000000002,1000000000000,3,4]}`))
	trusttest.Must(0, w.batch.Commit(nil))

	n.reopenStore()
	if got, want := n.store.Used, [3]float64{2, 0, 3}; got != want {
		t.Errorf("used budgets = %v, want %v", got, want)
	}
}

func TestMigrationOfCurrentStateWritesNothing(t *testing.T) {
	n := newHeldRevocations(t)
	bytesBefore := n.store.db.Metrics().WAL.BytesIn
	n.reopenStore()
	if written := n.store.db.Metrics().WAL.BytesIn - bytesBefore; written != 0 {
		t.Errorf("the migration wrote %d bytes to the database, want 0", written)
	}
}

// Release 1.2 has held three revocations, and a person has confirmed them before the upgrade.
func TestUpgradeKeepsConfirmation(t *testing.T) {
	for name, storeAsBefore := range map[string]func(*rules.Row){
		"stored with its remark": func(r *rules.Row) { r.Reason, r.SourceStatus = "张三", "张三" },
		"stored with a flaw":     func(r *rules.Row) { r.Flaw = rules.ProblemBadReason },
	} {
		t.Run(name, func(t *testing.T) {
			n := newOfflineConnector(t)
			n.assertSync(remarkColumns, "abcdefg,valid", "")
			n.assertSync(remarkColumns, "abc,revoked defg,valid", "other other other [held] [unconfirmed]")

			v := n.store.newView()
			w := n.store.newWriteBatch()
			for r := range v.rows(tablePending) {
				storeAsBefore(r)
				w.setRow(tablePending, r)
			}

			trusttest.Must(0, v.close())
			trusttest.Must(0, w.commit(false))

			recorder := &remarkRecorder{Signer: n}
			n.cfg.Signer = recorder
			n.assertSync(remarkColumns, "confirm abc,revoked,张三 defg,valid", "revoked revoked revoked")
			if published := strings.Join(recorder.remarks, " "); strings.Contains(published, "张三") {
				t.Errorf("published remarks = %q, want no name", published)
			}
		})
	}
}
