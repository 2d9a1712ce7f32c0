package connector

import (
	"testing"
	"time"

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
