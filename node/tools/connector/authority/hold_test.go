package authority

import (
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// assertDatedSync fails unless reading rows, which have the columns expires and changed, has the result want.
func (n *offlineAuthority) assertDatedSync(rows, want string) {
	n.t.Helper()
	n.assertSync([]string{"expires", "changed"}, rows, want)
}

// newHeldRevocations returns a connector that holds the revocations of a, b and c.
func newHeldRevocations(t *testing.T) *offlineAuthority {
	n := newOffline(t)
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
	n.assertDatedSync("abc,revoked,,2020-01-02 defg,valid", "[held] [unconfirmed]") // updates the memo
	bytesBefore := n.shared.DB.BytesWritten()
	n.assertDatedSync("abc,revoked,,2020-01-02 defg,valid", "[held] [unconfirmed]")
	if written := n.shared.DB.BytesWritten() - bytesBefore; written != 0 {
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
	n := newOffline(t)
	n.assertDatedSync("abcd,valid ???,cancelled", "[no-licence]")
	n.assertDatedSync("a,valid ???,valid ???,cancelled", "[held] [missing] [no-licence]")
}

// The renewals of a, b and c are held. An officer then gives a and d an earlier date, and the table renews
// d after that. The export has no times, so only the times of its reads show the order.
func TestOfficersDateOutlastsOnlyEarlierRenewals(t *testing.T) {
	const renewedRows = "abcd,valid,2999-01-01 efg,valid"
	n := newOffline(t)
	n.assertDatedSync("abcd,valid,2020-01-01 efg,valid", "valid+end valid+end valid+end valid+end")
	n.assertDatedSync("abc,valid,2999-01-01 d,valid,2020-01-01 efg,valid", "[held] [unconfirmed]")
	n.assertDatedSync("officer ad,valid,2021-01-01", "valid+end valid+end")

	laterExport := newExport([]string{"expires"}, renewedRows)
	laterExport.ExportedAt = time.Now().Add(2 * time.Second)
	n.source = laterExport
	trusttest.Must(0, n.refreshTableCopy())

	n.assertDatedSync("confirm "+renewedRows, "valid+end valid+end valid+end [by-person]")
}

// A source that was taken over is held until a person confirms it.
func TestHoldsOfASource(t *testing.T) {
	for _, c := range []struct {
		name    string
		highest uint64 // the newest registered instance; this connector is instance 1
		want    limit.Hold
	}{
		{"no hold", 1, limit.Hold{}},
		{"taken over by another instance", 2, limit.Hold{Replaces: true, TakenOver: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newOffline(t)
			n.info.Interval = 60
			n.store.Sources = state.Sources{Source: n.shared.SourceName, Instance: 1, HighestInstance: c.highest}
			n.table.comparison = &storedComparison{info: n.info}
			var got limit.Hold
			if hold := trusttest.Must(n.registerSource(t.Context())); hold != nil {
				trusttest.Must(0, n.folder.RecordHold(hold))
				trusttest.Must(0, report.Confirm(n.folder.Dir(), hold.Code))
				trusttest.Must(0, n.refreshConfirmedCode())
				n.agenda.needsReconcile = false // there is no node to ask for the profile
				got = *hold
				got.Code = ""
			}

			if got != c.want {
				t.Errorf("registerSource() = %+v, want %+v", got, c.want)
			}

			if hold := trusttest.Must(n.registerSource(t.Context())); hold != nil {
				t.Errorf("registerSource() after the confirmation = %+v, want nil", hold)
			}
		})
	}
}

// Another authority of the store has nearly all the hold marks. The daily limit of this one is 20.
func TestHoldMarksAreLimitedForTheTable(t *testing.T) {
	const maxHoldMarks = 100_000
	const held, incomplete = "holding, 26 other", "stopped"
	for _, test := range []struct {
		name, status string
		changedRows  int
		freeMarks    int
		want         string
	}{
		{"room for the marks", "吊销", 26, 26, held},
		{"no room for them", "吊销", 26, 25, incomplete},
		{"no room for the marks of bad rows", "gibberish", 26, 25, incomplete},
		{"revocations within the limit need none", "吊销", 3, 0, "running, 3 revoked"},
		{"neither do a few bad rows", "gibberish", 3, 0, "running, 3 other"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newOffline(t)
			table := trusttest.Must(limit.LoadStoreTable(n.shared.DB, 0))
			table.Inspect([]limit.ShareSize{{Accepted: 10_000, Read: 10_000}})
			table.Admit(&state.Store{Record: state.Record{Marks: maxHoldMarks - test.freeMarks}})
			n.shared.Limits = table
			validTable := exportOf("identifier,status", numberedRows(1, 80, "$ID,正常"))
			n.syncFile(validTable)

			n.syncFile(exportOf("identifier,status",
				numberedRows(1, test.changedRows, "$ID,"+test.status)+numberedRows(test.changedRows+1, 80, "$ID,正常")))
			if got := n.summary(); got != test.want {
				t.Errorf("the authority is %s, want %s", got, test.want)
			}

			wantMarks := 0
			if test.want == held {
				wantMarks = test.changedRows
			}

			if got := trusttest.Must(n.shared.DB.OpenStore("", n.shared.SourceName)).Marks; got != wantMarks {
				t.Errorf("stored marks = %d, want %d", got, wantMarks)
			}

			n.syncFile(validTable)
			if n.store.Marks != 0 {
				t.Errorf("reserved marks after the repair = %d, want 0", n.store.Marks)
			}
		})
	}
}
