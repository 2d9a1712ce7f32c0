package authority

import (
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// byOfficer is the source status code of an event that was entered by hand.
const byOfficer = ""

var fileColumns = []string{"expires", "digest", "licence"}

// fileRow returns the valid row of the made-up file n, for fileColumns.
func fileRow(n byte) string { return fmt.Sprintf("?,valid,2999-01-01,%s,key%d ", rangeText(n), n) }

// appendEvent appends another writer's event to the copy of the log. It takes effect now by default.
func (n *offlineAuthority) appendEvent(e statuslog.Event) {
	if e.Effective.IsZero() {
		e.Effective = trust.TimeOf(time.Now())
	}

	trusttest.Must(0, n.Append(n.t.Context(), n.store.Number+1, []statuslog.Event{e}))
}

// newFileEvent returns a valid event about the made-up file, under the newest subject key.
func (n *offlineAuthority) newFileEvent(kind statuslog.Kind, file byte, sourceStatusCode string) statuslog.Event {
	return statuslog.Event{
		Kind:             kind,
		Subject:          n.info.Shared.SubjectKeys[0].FileSubject(trust.Digest{file}),
		Status:           statuslog.StatusValid,
		SourceStatusCode: sourceStatusCode,
	}
}

func (n *offlineAuthority) appendAffirmation(file byte, sourceStatusCode string) {
	n.appendEvent(n.newFileEvent(statuslog.KindAffirmation, file, sourceStatusCode))
}

func (n *offlineAuthority) licenceSubject(letter rune) trust.Subject {
	licence := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, fmt.Sprint(letter), 1))
	return n.info.Shared.SubjectKeys[0].Subject(licence.Text())
}

// loseState keeps only the copy of the log, as a new state directory would have it.
func (n *offlineAuthority) loseState() {
	w := n.store.NewBatch()
	for _, table := range []state.Table{state.TablePending, state.TableReconciled, state.TableProblems} {
		w.Clear(table)
	}

	n.store.Record = state.Record{Number: n.store.Number, JournalNumber: n.store.JournalNumber + 1}
	trusttest.Must(0, w.Commit(false))
}

// Officers affirmed files 2 and 3 before the first read of a table that has only file 1. After a
// confirmation, file 2 is indeterminate until it gets a row. File 3 is exempt once it is marked as
// unlisted.
//
// Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems]
// reported (held: waits for "confirm").
func TestArchiveAffirmedBeforeTheTable(t *testing.T) {
	n := newOffline(t)
	n.appendAffirmation(2, byOfficer)
	n.appendAffirmation(3, byOfficer)
	n.assertSync(fileColumns, fileRow(1), "affirmation-valid+end [held] [missing]")
	if n.hold.WithoutRow != 2 {
		t.Errorf("the hold counts %d files without a row, want 2", n.hold.WithoutRow)
	}

	n.appendAffirmation(3, statement.UnlistedStatusCode)
	n.assertSync(fileColumns, "confirm "+fileRow(1), "file-other [missing]")
	n.assertSync(fileColumns, fileRow(1), "[missing]")

	// A reinstatement does not account for the file, but a row does.
	n.appendEvent(n.newFileEvent(statuslog.KindFile, 2, byOfficer))
	n.assertSync(fileColumns, fileRow(1), "file-other [missing]")
	n.assertSync(fileColumns, fileRow(1)+fileRow(2), "affirmation-valid+end file-valid")
	n.assertSync(fileColumns, fileRow(1)+fileRow(2), noEventsOrProblems)
}

// An affirmed file without a row (2) needs a confirmation before it becomes indeterminate. If another (3)
// appears meanwhile, the first confirmation releases neither.
//
// Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems]
// reported (held: waits for "confirm").
func TestConfirmationDoesNotCoverMoreOrphans(t *testing.T) {
	n := newOffline(t)
	n.appendAffirmation(2, byOfficer)
	n.assertSync(fileColumns, fileRow(1), "affirmation-valid+end [held] [missing]")
	n.appendAffirmation(3, byOfficer)
	n.assertSync(fileColumns, "confirm "+fileRow(1), "[held] [missing]")
	n.assertSync(fileColumns, "confirm "+fileRow(1), "file-other file-other [missing]")
}

// The table has only file 1, and someone else affirms file 2. The connector makes file 2 indeterminate and
// reports it, except in the cases that want nothing.
//
// Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems]
// reported.
func TestFileAffirmedBesideTheTable(t *testing.T) {
	subjectKey := newInfo(1).Shared.SubjectKeys[0]
	licenceKey := statement.LicenceKeySubject(subjectKey, localAuthority, statuslog.DefaultSource, "1")
	for name, c := range map[string]struct {
		edit func(*statuslog.Event)
		want string
	}{
		"by hand":                  {func(*statuslog.Event) {}, "file-other [missing]"},
		"linked to a licence key":  {func(e *statuslog.Event) { e.Licence = &licenceKey }, "file-other [missing]"},
		"linked to an identifier":  {func(e *statuslog.Event) { e.Licence = &trust.Subject{1} }, ""},
		"marked":                   {func(e *statuslog.Event) { e.SourceStatusCode = "unlisted" }, ""},
		"by another source":        {func(e *statuslog.Event) { e.SourceStatusCode = "sync@drugs" }, ""},
		"by another unnamed table": {func(e *statuslog.Event) { e.SourceStatusCode = "sync" }, ""},
		"expired":                  {func(e *statuslog.Event) { e.Effective, e.Expires = 1e6, 2e6 }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			n.assertSync(fileColumns, fileRow(1), "affirmation-valid+end")
			affirmation := n.newFileEvent(statuslog.KindAffirmation, 2, byOfficer)
			c.edit(&affirmation)
			n.appendEvent(affirmation)
			n.assertSync(fileColumns, fileRow(1), c.want)
		})
	}
}

// The row of file 2 vanishes along with the connector's state. The connector still notices, and makes the
// file indeterminate once, after a confirmation.
//
// Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems]
// reported (held: waits for "confirm").
func TestRowDeletedWhileTheStateWasLost(t *testing.T) {
	n := newOffline(t)
	n.assertSync(fileColumns, fileRow(1)+fileRow(2), "affirmation-valid+end affirmation-valid+end")
	n.loseState()
	n.assertSync(fileColumns, fileRow(1), "[held] [missing]")
	n.assertSync(fileColumns, "confirm "+fileRow(1), "file-other [missing]")
	n.assertSync(fileColumns, fileRow(1), "[missing]")
}

// File 2 becomes indeterminate when its row is deleted. Once an officer marks it as unlisted and
// reinstates it, the connector leaves it alone.
//
// Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems]
// reported.
func TestUnlistedMarkReleasesADeletedRow(t *testing.T) {
	n := newOffline(t)
	n.assertSync(fileColumns, fileRow(1)+fileRow(2), "affirmation-valid+end affirmation-valid+end")
	n.assertSync(fileColumns, fileRow(1), "file-other [missing]")
	n.appendAffirmation(2, statement.UnlistedStatusCode)
	n.appendEvent(n.newFileEvent(statuslog.KindFile, 2, byOfficer))
	n.assertSync(fileColumns, fileRow(1), noEventsOrProblems)

	// The file loses its mark when its row returns.
	n.assertSync(fileColumns, fileRow(1)+fileRow(2), "affirmation-valid+end")
	n.assertSync(fileColumns, fileRow(1), "file-other [missing]")
}

// Affirmed files without a row become indeterminate under the old subject key (file 3) and the new one
// (file 2). When their rows appear, file 2 is reinstated, but file 3 keeps an officer's suspension.
//
// Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems]
// reported (by-person: an officer's decision prevails).
func TestOrphansAfterKeyRotation(t *testing.T) {
	n := newOffline(t)
	n.assertSync(fileColumns, fileRow(1), "affirmation-valid+end")
	n.appendAffirmation(3, byOfficer)
	n.rotateSubjectKey()

	// The affirmation of file 2 is under another subject than the key of its row.
	n.appendAffirmation(2, byOfficer)
	suspension := n.newFileEvent(statuslog.KindFile, 3, byOfficer)
	suspension.Status = statuslog.StatusSuspended
	n.appendEvent(suspension)
	n.assertSync(fileColumns, fileRow(1), "file-other file-other [missing]")

	// The report about file 3 has not replaced its suspension, which its row therefore cannot lift.
	wholeTable := fileRow(1) + fileRow(2) + fileRow(3)
	n.assertSync(fileColumns, wholeTable, "affirmation-valid+end affirmation-valid+end file-valid [by-person]")
	n.assertSync(fileColumns, wholeTable, "[by-person]")
}

// Every valid row is listed at once. A licence without a row becomes indeterminate when positive coverage starts.
//
// Rows are "licences,status,other columns", with one letter per licence. "officer" rows are entered by
// hand. Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the
// [problems] reported.
func TestPositiveCoverage(t *testing.T) {
	columns := []string{"expires"}
	now := trust.TimeOf(time.Now())
	n := newOffline(t)
	table := "a,valid,2999-01-01 b,valid,长期 c,valid d,suspended"
	n.startCoverage(now + 3600)
	n.assertSync(columns, table, "suspended valid+end valid+end")

	// Officers have linked a file to e and reinstated f. Neither has a row.
	n.appendEvent(*statement.PinEvent(n.licenceSubject('e'), statuslog.State{}))
	n.syncRows(columns, "officer f,valid")

	v := n.store.NewView()
	for letter, want := range map[rune]trust.Time{'b': statuslog.NoExpiry, 'c': 0} {
		e := v.History(statuslog.KindCredential, n.licenceSubject(letter))[0]
		if !statement.IsListing(&e.Event) || e.Expires != want {
			t.Errorf("the event of %c = %+v, want a listing that expires at %d", letter, e.Event, want)
		}
	}

	v.Close()
	n.assertSync(columns, table, noEventsOrProblems)

	n.startCoverage(now)
	n.assertSync(columns, table, "other other [missing]")
	n.assertSync(columns, table+" ef,valid", "valid valid")

	// A new or changed date is written at once.
	table = "a,valid,2998-01-01 bc,valid,长期 d,suspended ef,valid"
	n.assertSync(columns, table, "valid+end valid+end")
	n.assertSync(columns, table, noEventsOrProblems)
}

// A licence's first date is a listing, and a renewal is not.
func TestFirstDateIsAListing(t *testing.T) {
	n := newOffline(t)
	n.assertSync([]string{"expires"}, "a,valid,2998-01-01", "valid+end")
	n.assertSync([]string{"expires"}, "a,valid,2999-01-01", "valid+end")

	v := n.store.NewView()
	defer v.Close()

	entries := v.History(statuslog.KindCredential, n.licenceSubject('a'))
	if !statement.IsListing(&entries[0].Event) || statement.IsListing(&entries[1].Event) {
		t.Errorf("the events = %+v, want a listing and then a renewal that is not one", entries)
	}
}
