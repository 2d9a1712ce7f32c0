package connector

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// assertDatedSync fails unless reading rows, which have the columns expires and changed, has the result want.
func (n *offlineConnector) assertDatedSync(rows, want string) {
	n.t.Helper()
	n.assertSync([]string{"expires", "changed"}, rows, want)
}

// newHeldRevocations returns a connector that holds the revocations of a, b and c.
func newHeldRevocations(t *testing.T) *offlineConnector {
	n := newOfflineConnector(t)
	n.assertDatedSync("abcdefg,valid,,2020-01-01", noEventsOrProblems)
	n.assertDatedSync("abc,revoked,,2020-01-02 defg,valid", "other other other [held] [unconfirmed]")
	if !n.hold.Contained {
		t.Fatal("the hold stops the heartbeat")
	}

	return n
}

// The revocations of licences a, b and c await confirmation. Reading the same table again reports them
// again, and writes nothing to disk.
func TestUnchangedTableWritesNothingDuringHold(t *testing.T) {
	n := newHeldRevocations(t)
	bytesBefore := n.store.db.Metrics().WAL.BytesIn
	n.assertDatedSync("abc,revoked,,2020-01-02 defg,valid", "[held] [unconfirmed]")
	if written := n.store.db.Metrics().WAL.BytesIn - bytesBefore; written != 0 {
		t.Errorf("the pass wrote %d bytes to the database, want 0", written)
	}
}

// isHeldAfterRollback reports whether release 1.0 would hold a change a month from now.
func (n *offlineConnector) isHeldAfterRollback(change ChangeCounts) bool {
	var budget ChangeBudget
	trusttest.Must(0, json.Unmarshal(trusttest.Must(n.store.marshal()), &budget))
	return !budget.spend(change, n.dailyLimits(n.store.Rows), trust.TimeOf(time.Now().AddDate(0, 1, 0)))
}

// The revocations of licences a, b and c await confirmation, and the table takes two back. The third is
// below the daily limit, but the saved state must make release 1.0 withhold it too, until the table takes
// it back as well.
//
// Rows are "licences,status,other columns", with one letter per licence. Each step expects the events sent
// and the [problems] reported.
func TestRollbackKeepsHoldBelowDailyLimit(t *testing.T) {
	n := newHeldRevocations(t)
	n.assertDatedSync("ab,valid,,2020-01-03 c,revoked defg,valid", "valid valid [dropped] [held] [unconfirmed]")
	for _, change := range []ChangeCounts{{Adverse: 1}, {Lifted: 1}} {
		if !n.isHeldAfterRollback(change) {
			t.Errorf("release 1.0 would send %+v without a confirmation", change)
		}
	}

	var restarted syncState
	trusttest.Must(0, restarted.unmarshal(trusttest.Must(n.store.marshal())))
	if restarted.Used != n.store.Used {
		t.Errorf("used budgets after a restart = %v, want %v", restarted.Used, n.store.Used)
	}

	n.assertDatedSync("abc,valid,,2020-01-03 defg,valid", "valid [dropped]")
	if n.isHeldAfterRollback(ChangeCounts{Adverse: 1}) {
		t.Error("release 1.0 would hold a single revocation after the hold has ended")
	}
}

// The revocations of a, b and c, changed on 2020-01-02, await confirmation. Then the table shows the given
// rows, with the columns expires and changed. A confirmation sends the revocations that remain. A newer
// valid row drops its revocation and reinstates the licence, but an older one from a backup does not
// reinstate it.
//
// Rows are "licences,status,other columns", with one letter per licence. Each step expects the events sent
// (other: indeterminate) and the [problems] reported (held: waits for "confirm").
func TestEndOfHold(t *testing.T) {
	const keepsState, losesState = false, true
	for name, test := range map[string]struct {
		losesState bool
		rows, want string
	}{
		"confirmed": {keepsState, "confirm abc,revoked", "revoked revoked revoked"},
		"repaired":  {keepsState, "abc,valid,,2020-01-03", "valid valid valid [dropped]"},
		"repaired in part": {
			keepsState, "ab,valid,,2020-01-03 c,revoked", "valid valid [dropped] [held] [unconfirmed]",
		},
		"edited after the code": {
			keepsState, "confirm ab,revoked c,cancelled", "revoked revoked [held] [unconfirmed]",
		},
		"deleted":                 {keepsState, "confirm ab,revoked", "other revoked revoked [dropped] [missing]"},
		"restored":                {keepsState, "abc,valid,,2020-01-01", "[dropped] [held] [unconfirmed]"},
		"new directory":           {losesState, "abc,revoked", "[held] [unconfirmed]"},
		"restored, new directory": {losesState, "a,valid,,2020-01-01 bc,revoked", "[held] [unconfirmed]"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newHeldRevocations(t)
			if test.losesState {
				n.loseState()
			}

			n.assertDatedSync(test.rows+" defg,valid", test.want)
		})
	}
}

// A licence without a row is not listed, so rows without an identifier are only
// reported. If three listed licences lose their identifiers, that is a mass change.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. Each step
// expects the events sent and the [problems] reported.
func TestEmptyIdentifierIsOnlyReported(t *testing.T) {
	n := newOfflineConnector(t)
	n.assertDatedSync("abcd,valid ???,cancelled", "[no-licence]")
	n.assertDatedSync("a,valid ???,valid ???,cancelled", "[held] [missing] [no-licence]")
}

// Changes that release 1.0 had proposed to a second officer need a confirmation after the upgrade,
// although they are below the daily limit. The new suspension of d is sent at once.
//
// Rows are "licences,status,other columns", with one letter per licence. Each step expects the events sent
// (+end: with an expiry date; other: indeterminate) and the [problems] reported (held: waits for
// "confirm").
func TestUpgradeHoldsProposedRows(t *testing.T) {
	const proposedRows = "a,revoked b,valid,2998-01-01 c,valid,2996-01-01"
	n := newOfflineConnector(t)
	n.cfg.DailyChangeLimit = 10
	n.assertDatedSync("abcd,valid,2997-01-01", "valid+end valid+end valid+end valid+end")

	// Release 1.0 clears the rows, records its proposal, and leaves the rows pending.
	n.cfg.Source = newExport([]string{"expires"}, proposedRows+" d,valid,2997-01-01")
	trusttest.Must(0, n.refreshTableCopy())
	n.store.ChangeBudget = ChangeBudget{Cleared: n.store.Pass}
	w := n.store.newWriteBatch()
	w.set(tableProposed, placeholderKey[:], nil)
	trusttest.Must(0, w.commit(false))

	trusttest.Must(0, n.store.holdProposedRows())
	n.assertDatedSync(proposedRows+" d,suspended", "other other suspended [held] [unconfirmed]")
	n.assertDatedSync("confirm "+proposedRows+" d,suspended", "revoked valid+end valid+end")
}

func TestUpgradeKeepsRowsWithUnreadableExpiry(t *testing.T) {
	n := newOfflineConnector(t)
	n.assertDatedSync("abcd,valid", noEventsOrProblems)

	// Release 1.0 stores such rows with only this flaw.
	v := n.store.newView()
	w := n.store.newWriteBatch()
	for r := range v.rows(tableReconciled) {
		r.Flaw = rules.ProblemBadTime
		w.setRow(tableReconciled, r)
	}

	trusttest.Must(0, v.close())
	trusttest.Must(0, w.commit(false))

	n.assertDatedSync("abcd,valid,soon", "[bad-time]")
	n.assertDatedSync("a,valid,2999-01-01 bcd,valid,soon", "valid+end [bad-time]")
	n.assertDatedSync("abcd,valid,soon", "other [bad-time] [malformed]")
}

// The renewals of a, b and c are held. An officer then gives a and d an earlier date, and the table renews
// d after that. The export has no times, so only the times of its reads show the order.
func TestOfficersDateOutlastsOnlyEarlierRenewals(t *testing.T) {
	const renewedRows = "abcd,valid,2999-01-01 efg,valid"
	n := newOfflineConnector(t)
	n.assertDatedSync("abcd,valid,2020-01-01 efg,valid", "valid+end valid+end valid+end valid+end")
	n.assertDatedSync("abc,valid,2999-01-01 d,valid,2020-01-01 efg,valid", "[held] [unconfirmed]")
	n.assertDatedSync("officer ad,valid,2021-01-01", "valid+end valid+end")

	laterExport := newExport([]string{"expires"}, renewedRows)
	laterExport.ExportedAt = time.Now().Add(2 * time.Second)
	n.cfg.Source = laterExport
	trusttest.Must(0, n.refreshTableCopy())

	n.assertDatedSync("confirm "+renewedRows, "valid+end valid+end valid+end [by-person]")
}
