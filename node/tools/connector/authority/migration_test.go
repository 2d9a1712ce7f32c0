package authority

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Changes that release 1.0 had proposed to a second officer need a confirmation after the upgrade,
// although they are below the daily limit. The new suspension of d is sent at once.
//
// Rows are "licences,status,other columns", with one letter per licence. Each step expects the events sent
// (+end: with an expiry date; other: indeterminate) and the [problems] reported (held: waits for
// "confirm").
func TestProposedRowsWaitForConfirmation(t *testing.T) {
	const proposedRows = "a,revoked b,valid,2998-01-01 c,valid,2996-01-01"
	n := newOffline(t)
	n.shared.Limits = limit.SingleTable{CustomLimit: 10}
	n.assertDatedSync("abcd,valid,2997-01-01", "valid+end valid+end valid+end valid+end")

	// The rows are still pending, and the migration has given them a pass of their own.
	n.source = newExport([]string{"expires"}, proposedRows+" d,valid,2997-01-01")
	trusttest.Must(0, n.refreshTableCopy())
	n.store.ProposedPass = n.store.Pass

	n.assertDatedSync(proposedRows+" d,suspended", "other other suspended [held] [unconfirmed]")
	n.assertDatedSync(proposedRows+" d,suspended", "[held] [unconfirmed]")
	n.assertDatedSync("confirm "+proposedRows+" d,suspended", "revoked valid+end valid+end")
}

// Release 1.2 has held three revocations, and a person has confirmed them before the upgrade.
func TestUpgradeKeepsConfirmation(t *testing.T) {
	for name, storeAsBefore := range map[string]func(*rules.Row){
		"stored with its remark": func(r *rules.Row) { r.Reason, r.SourceStatus = "张三", "张三" },
		"stored with a flaw":     func(r *rules.Row) { r.Flaw = rules.ProblemBadReason },
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			n.assertSync(remarkColumns, "abcdefg,valid", "")
			n.assertSync(remarkColumns, "abc,revoked defg,valid", "other other other [held] [unconfirmed]")

			v := n.store.NewView()
			w := n.store.NewBatch()
			for r := range v.Rows(state.TablePending) {
				storeAsBefore(r)
				w.SetRow(state.TablePending, r)
			}

			trusttest.Must(0, v.Close())
			trusttest.Must(0, w.Commit(false))

			recorder := &remarkRecorder{Signer: n}
			n.shared.Node.Signer = recorder
			n.assertSync(remarkColumns, "confirm abc,revoked,张三 defg,valid", "revoked revoked revoked")
			if published := strings.Join(recorder.remarks, " "); strings.Contains(published, "张三") {
				t.Errorf("published remarks = %q, want no name", published)
			}
		})
	}
}
