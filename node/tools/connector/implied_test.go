//go:build integration

package connector_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func (o *office) versionID(n, version int) string {
	return must(identifier.NewLicence(licenceType, o.Code, fmt.Sprint(n), version)).Text()
}

// assertExportSends compares lines as the whole table, twice. The second pass must send nothing.
func (o *office) assertExportSends(sent int, lines ...string) {
	o.Helper()
	o.setExport(lines...)
	o.assertPassSends(sent)
	o.assertPassSends(0)
}

// setExport makes lines the source.
func (o *office) setExport(lines ...string) {
	o.cfg.Source = source.File{Content: strings.NewReader(strings.Join(lines, "\n")), ExportedAt: time.Now()}
}

// assertStatusesByID checks pairs of a name and its status.
func (o *office) assertStatusesByID(pairs ...string) {
	o.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got := o.lookUpStatus(pair[0]); got != pair[1] {
			o.Errorf("%s is %s, want %s", pair[0], got, pair[1])
		}
	}
}

// loggedState returns the state that the log has for a licence or a file.
func (o *office) loggedState(kind statuslog.Kind, subject trust.Subject) statuslog.State {
	var entries []statuslog.Entry
	for _, b := range must(o.node.AuthorityBatches(o.Context(), o.Token, "")).Batches {
		entries = append(entries, slices.DeleteFunc(must(b.Entries()), func(e statuslog.Entry) bool {
			return e.Kind != kind || (!subject.IsZero() && e.Subject != subject)
		})...)
	}

	return statuslog.Fold(entries, trust.TimeOf(time.Now())+1)
}

func (o *office) lookUpSubject(name string) trust.Subject {
	return must(o.node.LookupStatus(o.Context(), o.Token, api.StatusRequest{
		Province:   province,
		Identifier: name,
	})).Subject
}

// TestImpliedRows checks the events that a row implies for lower versions, expiry dates and linked files.
// Each scenario feeds CSV exports to the connector of its own authority, on one real node.
func TestImpliedRows(t *testing.T) {
	w := startWorld(t, config.Rate{}, noSecondOfficer)
	for name, test := range map[string]func(*office){
		"a higher version supersedes the lower ones":             testLowerVersions,
		"near and past expiry dates and their renewals are sent": testExpiryDates,
		"a file is linked to its licence and revoked with it":    testLinkedFiles,
		"a mass change of expiry dates awaits confirmation":      testMassChangeOfExpiry,
		"a date set by an officer stays until the table agrees":  testOfficersExpiry,
		"versions whose rows are deleted become indeterminate":   testDeletedVersions,
		"a new version cannot evade a penalty by an officer":     testReplacementsAfterPenalty,
		"lower versions that cannot be derived are reported":     testIrregularVersions,
	} {
		t.Run(name, func(t *testing.T) { test(w.newFileOffice(t)) })
	}
}

func testLowerVersions(o *office) {
	rows := []string{
		"identifier,status,effective",
		o.versionID(0, 2) + ",revoked,",
		o.versionID(1, 1) + ",valid,",
		o.versionID(1, 2) + ",valid,",
		o.versionID(2, 1) + ",cancelled,",
		o.versionID(2, 2) + ",valid,",
		o.versionID(3, 1) + ",valid,",
		o.versionID(3, 2) + ",valid,2999-01-01",
		o.versionID(4, 2) + ",not-active,",
	}
	for n := 10; n < 40; n++ { // more than the limit
		rows = append(rows, o.versionID(n, 3)+",valid,")
	}

	o.assertExportSends(97, rows...)
	o.assertStatuses("superseded superseded cancelled - unlisted")
	o.assertStatusesByID(o.versionID(1, 2), "valid", o.versionID(2, 2), "valid", o.versionID(10, 2), "superseded")
	o.assertReportedProblems()

	for n := 10; n < 40; n++ { // a wrong query
		rows[n-1] = o.versionID(n, 4) + ",valid,"
	}

	o.setExport(rows...)
	o.assertPassHoldsAndSends(60) // the new versions, and a hold mark for each old one
}

// testReplacementsAfterPenalty has new versions of licences against which an officer has stated something.
func testReplacementsAfterPenalty(o *office) {
	stateAsOfficer := func(name, status string) {
		in := api.Events{Authority: o.Code, Events: []api.Event{{Identifier: name, Status: status}}}
		must(o.node.PushEvents(o.Context(), o.Token, in))
	}

	stateAsOfficer(o.versionID(0, 1), "suspended")
	stateAsOfficer(o.versionID(1, 1), "revoked")
	rows := []string{
		"identifier,status,expires,digest",
		o.versionID(0, 2) + ",superseded,,",
		o.versionID(0, 3) + ",valid,长期,range:" + trust.Digest{1}.String(),
		o.versionID(1, 2) + ",valid,,",
	}
	o.assertExportSends(0, rows...)
	o.assertStatusesByID(o.versionID(0, 1), "suspended", o.versionID(0, 3), "in-doubt", o.versionID(1, 2), "in-doubt")
	o.assertReportedProblems("by-person")

	stateAsOfficer(o.versionID(0, 3), "valid")
	subject := o.lookUpSubject(o.versionID(1, 2)) // by its identifier, the node would supersede version 1
	reinstatement := api.Events{Authority: o.Code, Events: []api.Event{{Subject: &subject, Status: "valid"}}}
	must(o.node.PushEvents(o.Context(), o.Token, reinstatement))
	o.assertExportSends(2, rows...) // the date and the affirmation
	o.assertReportedProblems()

	// The officer is asked only once, even if the row is missing for a while.
	o.assertExportSends(1, rows[:3]...)
	o.assertExportSends(1, rows...)
	o.assertStatusesByID(o.versionID(1, 2), "valid")
}

// testIrregularVersions has a second version whose check character is wrong, so that the first cannot be derived.
func testIrregularVersions(o *office) {
	odd := o.versionID(0, 2)
	odd = odd[:len(odd)-1]
	if strings.HasSuffix(o.versionID(0, 2), "0") {
		odd += "1"
	} else {
		odd += "0"
	}

	// The only row, and still no mass of bad ones.
	o.assertExportSends(0, "identifier,status", identifier.VerbatimPrefix+odd+",valid")
	o.assertReportedProblems("lower-versions")
	o.loseState()
	o.assertExportSends(0, "identifier,status", odd+",valid", o.licenceID(1)+",valid")
	o.assertReportedProblems("lower-versions")
	if !strings.Contains(o.log.String(), "lower versions cannot be derived") {
		o.Errorf("the log = %q, want a warning of the lower versions", &o.log)
	}
}

// A lower version whose row is gone must not pass after a correction, even if the higher one is
// gone too.
func testDeletedVersions(o *office) {
	const header = "identifier,status"
	other := o.licenceID(1) + ",valid"
	o.assertExportSends(1, header, other, o.licenceID(0)+",revoked")
	revocation := o.loggedState(statuslog.KindCredential, o.lookUpSubject(o.licenceID(0))).Entry.Ref
	o.assertExportSends(1, header, other, o.versionID(0, 2)+",valid")
	subject := o.lookUpSubject(o.licenceID(0)) // by its identifier, the node would keep it superseded
	correction := api.Event{Subject: &subject, Status: "valid", Corrects: new(api.Position(revocation))}
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{Authority: o.Code, Events: []api.Event{correction}}))
	o.assertExportSends(2, header, other)
	o.assertStatusesByID(o.licenceID(0), "other", o.versionID(0, 2), "other")
}

func testExpiryDates(o *office) {
	soon := time.Now().Add(time.Hour).UTC().Truncate(time.Minute).Add(time.Second).Format(time.RFC3339)
	assertDatesSend := func(sent int, ends ...string) {
		o.Helper()
		rows := []string{"identifier,status,有效期至"}
		for n, end := range ends {
			rows = append(rows, o.licenceID(n)+",valid,"+end)
		}

		o.assertExportSends(sent, rows...)
	}

	const neverExpires = ""
	assertLoggedExpiry := func(n int, want string) {
		o.Helper()
		got := o.loggedState(statuslog.KindCredential, o.lookUpSubject(o.licenceID(n))).Expires
		if got.IsZero() != (want == "") || (want != "" && got.String() != want) {
			o.Errorf("the end of licence %d = %s, want %q", n, got, want)
		}
	}

	assertDatesSend(5, "2020-01-01 00:00:00", "2020-01-01", soon, "2999-01-01", "长期")
	o.assertStatuses("expired expired - - -")
	assertLoggedExpiry(0, "2020-01-01T15:59:59Z")
	assertLoggedExpiry(2, soon)
	assertDatesSend(4, "2999-01-01", "长期", "unreadable", "2998-01-01", "")
	o.assertStatuses("valid valid other valid -")
	assertLoggedExpiry(0, "2999-01-01T15:59:59Z")
	assertLoggedExpiry(1, neverExpires)
	assertLoggedExpiry(2, soon)
	assertDatesSend(2, "2021-01-01", "长期", soon, "2998-01-01", "")
	got := o.loggedState(statuslog.KindCredential, o.lookUpSubject(o.licenceID(0))).Expires
	if got > trust.TimeOf(time.Now())+1 {
		o.Errorf("the end after a renewal was taken back = %s, want now", got)
	}
}

// rowsWithExpiry returns a table of n valid rows that end together.
func (o *office) rowsWithExpiry(n int, end string) []string {
	rows := []string{"identifier,status,expires"}
	for i := range n {
		rows = append(rows, o.licenceID(i)+",valid,"+end)
	}

	return rows
}

func testMassChangeOfExpiry(o *office) {
	assertExpiryIsHeld := func(end string, markCount int) {
		o.Helper()
		o.setExport(o.rowsWithExpiry(30, end)...)
		o.assertPassHoldsAndSends(markCount)
	}

	o.assertExportSends(30, o.rowsWithExpiry(30, "2020-01-01")...)
	assertExpiryIsHeld("长期", 0)
	o.loseState()
	waitForNextSecond()
	o.assertExportSends(30, o.rowsWithExpiry(30, "2999-01-01")...)
	assertExpiryIsHeld("2020-01-01", 30)
}

func testOfficersExpiry(o *office) {
	o.assertExportSends(1, o.rowsWithExpiry(1, "2998-01-01")...)
	now := trust.TimeOf(time.Now())
	ending := api.Event{Identifier: o.licenceID(0), Status: "valid", Effective: new(now - 7200), Expires: now - 3600}
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{Authority: o.Code, Events: []api.Event{ending}}))
	o.assertExportSends(0, o.rowsWithExpiry(1, "2998-01-01")...)
	o.assertStatuses("expired")
	o.assertReportedProblems("by-person")
	o.assertExportSends(0, o.rowsWithExpiry(1, "2999-01-01")...)
	o.assertStatuses("expired")

	o.assertExportSends(0, o.rowsWithExpiry(1, "2020-01-01")...)
	waitForNextSecond()
	o.assertExportSends(1, o.rowsWithExpiry(1, "2999-01-01")...)
	o.assertStatuses("valid")
	o.assertReportedProblems()
}

func testLinkedFiles(o *office) {
	file := o.newSealedPDF(1)
	path := filepath.Join(o.TempDir(), "1.pdf")
	must(0, os.WriteFile(path, file.Data, 0o600))
	o.assertExportSends(1, "licence,file,status,expires", "1,"+path+",valid,长期")
	o.assertExportSends(2, "identifier,file,status,expires", o.licenceID(1)+","+path+",valid,长期")
	got := o.loggedState(statuslog.KindAffirmation, trust.Subject{}).Licence
	if got == nil || *got != o.lookUpSubject(o.licenceID(1)) {
		o.Errorf("the file is linked to %v, want its licence", got)
	}

	o.assertStatuses("unlisted -")
	o.assertVerdict("valid", file)
	o.stateAsOfficer(1, "revoked")
	o.assertExportSends(0, "identifier,file,status,expires", o.licenceID(1)+","+path+",valid,长期")
	o.assertVerdict("credential-revoked", file)
}

// testVersionsInIncrementalReads follows changes, which show the row of one version without the other.
func testVersionsInIncrementalReads(o *office) {
	o.database.Query = "SELECT id AS identifier, zt AS status, changed FROM " + o.table
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, closeConnector := o.openConnector()
	must(c.RunPass(o.Context()))
	o.execSQL("INSERT INTO $T VALUES (0, '%s', '正常', CURRENT_TIMESTAMP(6))", o.versionID(0, 2))
	must(c.RunPass(o.Context()))
	o.execSQL("UPDATE $T SET changed = %s", initialChangeTime)
	o.updateStatus("注销", fmt.Sprintf("id = '%s'", o.licenceID(0)))
	must(c.RunPass(o.Context()))
	closeConnector()
	o.assertPassSends(0)
	o.assertStatusesByID(o.licenceID(0), "superseded", o.versionID(0, 2), "valid")
	o.assertReportedProblems()
}
