//go:build integration

package connector_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// These tests follow sealed PDFs without an identifier through a real database and an officer's real
// commands, and check the verdict that a clerk gets.

const (
	pastDate   = "2020-01-01"
	futureDate = "2999-01-01"

	dailyAllowance = 5
)

// A permitOffice is an authority with a table of sealed files.
type permitOffice struct {
	*office
	program      string
	dir          string        // of the files
	fileA, fileB pdfbuild.File // two files that have no row yet
}

func testPermits(t *testing.T, db *servers.Database, program string) {
	run := func(w *world, tests map[string]func(*permitOffice)) {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				o := &permitOffice{office: w.newDatabaseOffice(t, db, 0), program: program, dir: t.TempDir()}
				o.fileA = o.newSealedPDF(-1)
				o.fileB = o.newSealedPDF(-2)
				o.execSQL("ALTER TABLE $T ADD pdf varchar(500), ADD expires varchar(20)")
				o.selectColumns("pdf AS file, expires, changed")
				test(o)
			})
		}
	}

	run(startWorld(t, config.Rate{}, noSecondOfficer), map[string]func(*permitOffice){
		"the query has no expiry column":              withoutExpiryColumn,
		"an empty date affirms nothing":               emptyDateOfNewFile,
		"an empty date renews nothing":                emptyDateOfExpiredFile,
		"an officer cannot shorten the table's date":  officerShortensDate,
		"an officer cannot extend the table's date":   officerExtendsDate,
		"the table takes over a matching date":        tableTakesOverDate,
		"the table links an earlier revision":         tableLinksEarlierRevision,
		"a link does not revive an expired file":      tableLinksExpiredFile,
		"a revocation reaches a regenerated file":     revocationReachesNewCopy,
		"a suspension reaches a regenerated file":     suspensionReachesNewCopy,
		"a superseded copy leaves its licence valid":  supersededCopy,
		"an officer corrects the table's revocation":  officerCorrectsTable,
		"a list of changes is refused":                listOfChanges,
		"checksums of whole files fail":               wholeFileChecksums,
		"renewals and archiving are not mass changes": manyRenewals,
		"an officer's identifier replaces the key":    officerAddsIdentifier,
		"the table's identifier replaces the key":     tableAddsIdentifier,
		"a new identifier escapes no revocation":      identifierAfterRevocation,
		"a key's suspension ends under an identifier": identifierDuringSuspension,
		"a placeholder is not a key":                  placeholderKeys,
		"a placeholder is not an identifier":          placeholderIdentifier,
		"a mistyped year affects one licence":         mistypedYear,
		"the copy that was suspended is reinstated":   reinstateOtherCopy,
	})

	run(startWorld(t, config.Rate{}, dailyAllowance), map[string]func(*permitOffice){
		"the table needs no approval":   tableNeedsNoApproval,
		"another program is not exempt": otherProgramProposes,
	})
}

func (o *permitOffice) selectColumns(columns string) {
	o.database.Query = "SELECT n AS licence, zt AS status, " + columns + " FROM " + o.table
}

// saveFile writes a file to the disk, and returns its path.
func (o *permitOffice) saveFile(f pdfbuild.File) string {
	path := filepath.Join(o.dir, fmt.Sprintf("%s.pdf", sm3.Sum(f.Data)))
	must(0, os.WriteFile(path, f.Data, 0o600))
	return path
}

func (o *permitOffice) addRow(licenceKey int, f pdfbuild.File, expires string) {
	o.execSQL("INSERT INTO $T VALUES (%d, NULL, '正常', %s, '%s', '%s')", licenceKey, initialChangeTime, o.saveFile(f), expires)
}

// addPermits adds permanent permits with the keys from 100 on.
func (o *permitOffice) addPermits(count int) (files []pdfbuild.File) {
	for i := range count {
		files = append(files, o.newSealedPDF(i))
		o.addRow(100+i, files[i], "长期")
	}

	return files
}

func (o *permitOffice) replaceFile(licenceKey int, f pdfbuild.File) {
	o.execSQL("UPDATE $T SET pdf = '%s', changed = CURRENT_TIMESTAMP(6) WHERE n = %d", o.saveFile(f), licenceKey)
}

// assertIssuerExits runs `hutong issuer` as an officer, checks its exit code and returns its output.
func (o *permitOffice) assertIssuerExits(wantCode int, args ...string) string {
	o.Helper()
	cmd := exec.CommandContext(o.Context(), o.program, append([]string{"issuer"}, args...)...)
	cmd.Args = append(cmd.Args, "--node", o.node.BaseURL())
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+o.Token, "HUTONG_LANG=en")
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantCode {
		o.Fatalf("%s = %v, want exit code %d\n%s", cmd, err, wantCode, output)
	}

	return string(output)
}

// suspendByHand suspends a file as an officer, and returns once the next second has begun. Only a row
// that changes in a later second can lift the suspension.
func (o *permitOffice) suspendByHand(file pdfbuild.File) {
	o.Helper()
	o.assertIssuerExits(0, "suspend", o.saveFile(file))
	waitForNextSecond()
}

func withoutExpiryColumn(o *permitOffice) {
	o.addRow(2, o.fileB, futureDate)
	o.assertPassSends(1)

	o.addRow(1, o.fileA, pastDate)
	o.selectColumns("pdf AS file")
	if _, err := o.runPass(); err == nil || !strings.Contains(err.Error(), `"expires" is missing`) {
		o.Errorf("RunPass() = %v, want an error that names the column", err)
	}

	o.assertVerdict("file-status-not-stated", o.fileA)
}

func emptyDateOfNewFile(o *permitOffice) {
	o.addRow(1, o.fileA, "")
	o.addRow(2, o.fileB, "长期")
	o.assertPassSends(1)
	o.assertVerdict("file-status-not-stated", o.fileA)
	o.assertVerdict("valid", o.fileB)
	o.assertReportedProblems("bad-time")
}

func emptyDateOfExpiredFile(o *permitOffice) {
	o.addRow(1, o.fileA, pastDate)
	o.addRow(2, o.fileB, pastDate)
	o.assertPassSends(2)

	o.execSQL("UPDATE $T SET expires = CASE WHEN n = 2 THEN '1900-01-01' END")
	o.assertPassSends(0)
	o.assertVerdict("expired", o.fileA, o.fileB)
	o.assertReportedProblems("bad-time")
}

func officerShortensDate(o *permitOffice) {
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.assertIssuerExits(1, "affirm", o.saveFile(o.fileA), "--expires", pastDate)
	o.assertVerdict("valid", o.fileA)

	o.assertIssuerExits(0, "revoke", o.saveFile(o.fileA), "--status", "cancelled")
	for _, replacement := range []pdfbuild.File{o.sealAgain(o.fileA), o.fileB} {
		o.replaceFile(1, replacement)
		must(o.runPass())
		o.assertVerdict("credential-cancelled", o.fileA, replacement)
	}
}

func officerExtendsDate(o *permitOffice) {
	o.addRow(1, o.fileA, pastDate)
	o.assertPassSends(1)
	o.assertIssuerExits(1, "affirm", o.saveFile(o.fileA), "--expires", futureDate)
	o.assertVerdict("expired", o.fileA)
}

func tableTakesOverDate(o *permitOffice) {
	otherPermits := o.addPermits(1)
	o.assertPassSends(1)
	o.assertVerdict("valid", otherPermits...)
	o.assertIssuerExits(0, "affirm", o.saveFile(o.fileA), "--unlisted", "--expires", futureDate)
	officerShortensDate(o)
}

func tableLinksEarlierRevision(o *permitOffice) {
	o.addRow(1, o.fileB, futureDate)
	o.assertPassSends(1)
	o.assertVerdict("valid", o.fileB)
	o.assertIssuerExits(0, "affirm", o.saveFile(o.fileA), "--unlisted", "--expires", futureDate)
	o.addRow(1, o.sealAgain(o.fileA), futureDate)
	o.assertPassSends(2)

	o.assertIssuerExits(0, "revoke", o.saveFile(o.fileB))
	o.assertVerdict("credential-revoked", o.fileA)
}

func tableLinksExpiredFile(o *permitOffice) {
	o.addRow(1, o.fileA, pastDate)
	o.assertPassSends(1)
	want := o.loggedState(statuslog.KindAffirmation, trust.Subject{}).Expires

	o.selectColumns("pdf AS file, expires, '000102030405060708090a0b0c0d0e0f' AS handle")
	o.assertPassSends(2)
	o.assertPassSends(0)
	o.assertVerdict("expired", o.fileA)
	if got := o.loggedState(statuslog.KindAffirmation, trust.Subject{}).Expires; got != want {
		o.Errorf("expiry date after the link = %s, want %s", got, want)
	}
}

func officerAddsIdentifier(o *permitOffice) {
	resealed := o.sealAgain(o.fileA)
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.replaceFile(1, resealed)
	o.assertPassSends(1)
	o.assertVerdict("valid", o.fileA, resealed)

	o.assertIssuerExits(0, "affirm", o.saveFile(resealed), "--identifier", o.licenceID(1))
	o.assertIssuerExits(1, "affirm", o.saveFile(resealed), "--expires", "never") // the date still belongs to the table
	o.assertPassSends(1)                                                         // the identifier has no row
	o.assertVerdict("credential-status-other", o.fileA, resealed)
	o.assertIssuerExits(0, "revoke", o.licenceID(1))
	o.assertVerdict("credential-revoked", o.fileA, resealed)
}

// tableAddsIdentifier seals two files again. Only the earlier revision of b keeps a row.
func tableAddsIdentifier(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires")
	o.addRow(1, o.fileA, futureDate)
	o.addRow(2, o.fileB, futureDate)
	o.assertPassSends(2)

	o.replaceFile(1, o.sealAgain(o.fileA))
	o.addRow(2, o.sealAgain(o.fileB), futureDate)
	o.execSQL("UPDATE $T SET id = '%s' WHERE pdf <> '%s'", o.licenceID(1), o.saveFile(o.fileB))
	must(o.runPass())
	o.assertPassSends(0)
	o.assertIssuerExits(0, "revoke", o.licenceID(1))
	o.assertVerdict("credential-revoked", o.fileA, o.fileB)
}

func identifierAfterRevocation(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires")
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.assertIssuerExits(0, "revoke", o.saveFile(o.fileA))

	o.execSQL("UPDATE $T SET id = '%s'", o.licenceID(1))
	o.replaceFile(1, o.fileB)

	// A duplicate row without the key must not hide the key.
	o.database.Query += " UNION ALL SELECT NULL, zt, id, pdf, expires FROM " + o.table
	must(o.runPass())
	o.assertReportedProblems("by-person", "final")
	o.assertVerdict("credential-revoked", o.fileA)
	o.assertVerdict("file-status-not-stated", o.fileB)
}

func identifierDuringSuspension(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires, changed")
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.suspendByHand(o.fileA)

	o.addRow(1, o.fileB, futureDate)
	o.execSQL("UPDATE $T SET id = '%s'", o.licenceID(1))
	must(o.runPass())
	o.assertVerdict("credential-suspended", o.fileA)
	o.assertVerdict("file-status-not-stated", o.fileB)

	o.updateStatus("暂扣", "n = 1")
	must(o.runPass())
	o.updateStatus("正常", "n = 1")
	must(o.runPass())
	must(o.runPass()) // the files can be linked to the identifier once the key's suspension has ended
	o.assertVerdict("valid", o.fileA, o.fileB)

	o.assertIssuerExits(0, "revoke", o.licenceID(1))
	o.assertVerdict("credential-revoked", o.fileA, o.fileB)
}

func placeholderKeys(o *permitOffice) {
	o.database.Query = "SELECT id AS licence, zt AS status, pdf AS file, expires FROM " + o.table
	keys := []string{"123457E17", "1.23457E+17", "NULL", "无"}
	files := o.addPermits(len(keys))
	for i, key := range keys {
		o.execSQL("UPDATE $T SET id = '%s' WHERE pdf = '%s'", key, o.saveFile(files[i]))
	}

	o.assertPassSends(1)
	o.assertVerdict("valid", files[0])
	o.assertVerdict("file-status-not-stated", files[1:]...)
	o.assertReportedProblems("no-key")
}

func placeholderIdentifier(o *permitOffice) {
	o.selectColumns("'NULL' AS identifier, pdf AS file, expires")
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.assertVerdict("valid", o.fileA)
}

func mistypedYear(o *permitOffice) {
	o.addRow(1, o.fileA, "0226-05-01")
	o.addRow(2, o.fileB, futureDate)
	o.assertPassSends(2)
	o.assertVerdict("expired", o.fileA)
	o.assertVerdict("valid", o.fileB)
}

func reinstateOtherCopy(o *permitOffice) {
	o.addRow(1, o.fileA, futureDate)
	o.addRow(1, o.fileB, futureDate)
	o.assertPassSends(2)
	o.suspendByHand(o.fileA)
	if got := o.assertIssuerExits(1, "reinstate", o.saveFile(o.fileB)); !strings.Contains(got, "reinstate that copy") {
		o.Errorf("the refusal is %q, want advice to reinstate the other copy", got)
	}

	o.assertIssuerExits(0, "reinstate", o.saveFile(o.fileA))
	o.assertVerdict("valid", o.fileA, o.fileB)
}

func revocationReachesNewCopy(o *permitOffice) {
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.assertIssuerExits(0, "revoke", o.saveFile(o.fileA))

	must(0, os.WriteFile(o.saveFile(o.fileA), o.fileB.Data, 0o600))
	o.assertPassSends(1)
	o.assertVerdict("credential-revoked", o.fileA, o.fileB)
	o.assertReportedProblems("final")

	thirdCopy := o.newSealedPDF(3)
	o.loseState()
	o.replaceFile(1, thirdCopy)
	o.assertPassHoldsAndSends(1) // the second copy has lost its row
	o.assertVerdict("credential-revoked", thirdCopy)
}

func suspensionReachesNewCopy(o *permitOffice) {
	o.addRow(1, o.newSealedPDF(3), futureDate)
	o.updateStatus("superseded", "n = 1")
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(2)
	o.suspendByHand(o.fileA)

	const currentRow = "zt <> 'superseded'"
	o.execSQL("UPDATE $T SET pdf = '%s' WHERE %s", o.saveFile(o.fileB), currentRow)
	o.assertPassSends(1)
	o.assertVerdict("credential-suspended", o.fileA, o.fileB)
	o.assertReportedProblems("by-person", "missing")

	o.updateStatus("暂扣", currentRow)
	o.assertPassSends(1)
	o.updateStatus("正常", currentRow)
	o.assertPassSends(2)
	o.assertVerdict("valid", o.fileB)
	o.assertVerdict("credential-suspended", o.fileA)
}

func supersededCopy(o *permitOffice) {
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.assertIssuerExits(0, "revoke", o.saveFile(o.fileA), "--status", "superseded")
	o.replaceFile(1, o.fileB)
	o.assertPassSends(1)
	o.assertVerdict("credential-superseded", o.fileA)
	o.assertVerdict("valid", o.fileB)
}

func officerCorrectsTable(o *permitOffice) {
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.updateStatus("吊销", "n = 1")
	o.assertPassSends(1)
	o.updateStatus("正常", "n = 1")
	o.assertPassSends(0)
	o.assertVerdict("credential-revoked", o.fileA)

	revocation := o.loggedState(statuslog.KindFile, trust.Subject{}).Entry.Ref
	o.assertIssuerExits(0, "reinstate", o.saveFile(o.fileA), "--corrects", fmt.Sprint(revocation.Position))
	o.assertPassSends(0)
	o.assertVerdict("valid", o.fileA)
}

func listOfChanges(o *permitOffice) {
	o.addRow(1, o.fileA, futureDate)
	o.assertPassSends(1)
	o.suspendByHand(o.fileA)

	list := filepath.Join(o.dir, "list.csv")
	must(0, os.WriteFile(list, []byte("licence,status,expires,file\n1,valid,never,"+o.saveFile(o.fileA)), 0o600))
	o.assertIssuerExits(3, "sync", list)
	o.assertVerdict("credential-suspended", o.fileA)
}

func wholeFileChecksums(o *permitOffice) {
	o.addRow(2, o.fileB, futureDate)
	o.assertPassSends(1)

	o.execSQL("INSERT INTO $T (n, id, zt) VALUES (1, '%s', '正常')", sm3.Sum(o.fileA.Data))
	o.selectColumns("pdf AS file, id AS digest, expires")
	o.assertPassSends(0)
	o.assertReportedProblems("bad-digest")
	o.assertVerdict("file-status-not-stated", o.fileA)
}

func manyRenewals(o *permitOffice) {
	o.cfg.DailyChangeLimit = 2
	files := o.addPermits(6)
	o.assertPassSends(6)

	var renewedFiles []pdfbuild.File
	for i := range 3 {
		renewedFiles = append(renewedFiles, o.newSealedPDF(10+i))
		o.replaceFile(100+i, renewedFiles[i])
		must(0, os.Remove(o.saveFile(files[3+i])))
	}

	o.assertPassSends(6)
	o.assertVerdict("credential-status-other", files[:3]...)
	o.assertVerdict("valid", append(renewedFiles, files[3:]...)...)
}

func tableNeedsNoApproval(o *permitOffice) {
	files := o.addPermits(dailyAllowance + 1)
	o.addRow(1, o.fileA, pastDate)
	o.assertPassSends(dailyAllowance + 2)

	o.execSQL("UPDATE $T SET expires = '长期'")
	o.updateStatus("注销", "n = 100")
	o.assertPassSends(2)
	o.assertVerdict("credential-cancelled", files[0])
	o.assertVerdict("valid", o.fileA, files[1])
}

// otherProgramProposes has a program whose source status code happens to be that of a connector.
func otherProgramProposes(o *permitOffice) {
	must(o.node.Propose(o.Context(), o.cfg.Token, "sync-1", api.Events{
		Authority: o.Code,
		Events:    []api.Event{{Identifier: o.licenceID(1), Status: "revoked", SourceStatusCode: "sync"}},
	}))

	o.addRow(2, o.fileA, futureDate)
	o.assertPassSends(1)
	if !o.fetchProfile().Overdue {
		o.Error("the first heartbeat counts although a program's proposal is open")
	}
}
