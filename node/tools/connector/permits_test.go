//go:build integration

package connector_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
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
	program string
	dir     string        // of the files
	a, b    pdfbuild.File // two files that have no row yet
}

func testPermits(t *testing.T, db *servers.Database, program string) {
	run := func(w *world, tests map[string]func(*permitOffice)) {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				o := &permitOffice{office: w.office(t, db, 0), program: program, dir: t.TempDir()}
				o.a = o.pdf(-1)
				o.b = o.pdf(-2)
				o.sql("ALTER TABLE $T ADD pdf varchar(500), ADD expires varchar(20)")
				o.selectColumns("pdf AS file, expires, changed")
				o.useMachineToken()
				test(o)
			})
		}
	}

	run(newWorld(t, config.Rate{}, 0), map[string]func(*permitOffice){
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

	run(newWorld(t, config.Rate{}, dailyAllowance), map[string]func(*permitOffice){
		"the table needs no approval":   tableNeedsNoApproval,
		"another program is not exempt": otherProgramProposes,
	})
}

// useMachineToken gives the connector the token of a program, as in an authority's profile.
func (o *office) useMachineToken() {
	principal := access.Principal{Name: "program-" + o.ID, Authority: o.Code, Machine: true}
	o.cfg.Token = must(o.Nodes()[0].AddToken(principal))

	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	must(0, nodetest.WaitUntil(ctx, "the node knows the token", func() (bool, error) {
		_, err := o.node.AuthorityProfile(ctx, o.cfg.Token)
		return err == nil, nil
	}))
}

func (o *permitOffice) selectColumns(columns string) {
	o.database.Query = "SELECT n AS licence, zt AS status, " + columns + " FROM " + o.table
}

// save writes a file to the disk, and returns its path.
func (o *permitOffice) save(f pdfbuild.File) string {
	path := filepath.Join(o.dir, fmt.Sprintf("%s.pdf", sm3.Sum(f.Data)))
	must(0, os.WriteFile(path, f.Data, 0o600))
	return path
}

func (o *permitOffice) addRow(licenceKey int, f pdfbuild.File, expires string) {
	o.sql("INSERT INTO $T VALUES (%d, NULL, '正常', %s, '%s', '%s')", licenceKey, unknownTime, o.save(f), expires)
}

// addPermits adds permanent permits with the keys from 100 on.
func (o *permitOffice) addPermits(count int) (files []pdfbuild.File) {
	for i := range count {
		files = append(files, o.pdf(i))
		o.addRow(100+i, files[i], "长期")
	}

	return files
}

func (o *permitOffice) replaceFile(licenceKey int, f pdfbuild.File) {
	o.sql("UPDATE $T SET pdf = '%s', changed = CURRENT_TIMESTAMP(6) WHERE n = %d", o.save(f), licenceKey)
}

// runIssuer runs `hutong issuer` as an officer, checks its exit code and returns its output.
func (o *permitOffice) runIssuer(wantCode int, args ...string) string {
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
	o.runIssuer(0, "suspend", o.save(file))
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
}

// loadLongAgo makes a pass whose heartbeat is already overdue. No licence is valid until the
// cluster accepts a later heartbeat.
func (o *permitOffice) loadLongAgo(sent int) {
	o.Helper()
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	o.cfg.Source = comparedAt{db, time.Now().Add(-2 * time.Hour)}
	o.once(sent, false)
	o.cfg.Source = nil
}

func withoutExpiryColumn(o *permitOffice) {
	o.addRow(2, o.b, futureDate)
	o.once(1, false)

	o.addRow(1, o.a, pastDate)
	o.selectColumns("pdf AS file")
	if _, err := o.try(); err == nil || !strings.Contains(err.Error(), `"expires" is missing`) {
		o.Errorf("RunPass() = %v, want an error that names the column", err)
	}

	o.wantVerdict("file-status-not-stated", o.a)
}

func emptyDateOfNewFile(o *permitOffice) {
	o.addRow(1, o.a, "")
	o.addRow(2, o.b, "长期")
	o.once(1, false)
	o.wantVerdict("file-status-not-stated", o.a)
	o.wantVerdict("valid", o.b)
	o.wantReport("bad-time")
}

func emptyDateOfExpiredFile(o *permitOffice) {
	o.addRow(1, o.a, pastDate)
	o.addRow(2, o.b, pastDate)
	o.once(2, false)

	o.sql("UPDATE $T SET expires = CASE WHEN n = 2 THEN '1900-01-01' END")
	o.once(0, false)
	o.wantVerdict("expired", o.a, o.b)
	o.wantReport("bad-time")
}

func officerShortensDate(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.runIssuer(1, "affirm", o.save(o.a), "--expires", pastDate)
	o.wantVerdict("valid", o.a)

	o.runIssuer(0, "revoke", o.save(o.a), "--status", "cancelled")
	for _, replacement := range []pdfbuild.File{o.sealAgain(o.a), o.b} {
		o.replaceFile(1, replacement)
		must(o.try())
		o.wantVerdict("credential-cancelled", o.a, replacement)
	}
}

func officerExtendsDate(o *permitOffice) {
	o.addRow(1, o.a, pastDate)
	o.once(1, false)
	o.runIssuer(1, "affirm", o.save(o.a), "--expires", futureDate)
	o.wantVerdict("expired", o.a)
}

func tableTakesOverDate(o *permitOffice) {
	otherPermits := o.addPermits(1)
	o.once(1, false)
	o.wantVerdict("valid", otherPermits...)
	o.runIssuer(0, "affirm", o.save(o.a), "--unlisted", "--expires", futureDate)
	officerShortensDate(o)
}

func tableLinksEarlierRevision(o *permitOffice) {
	o.addRow(1, o.b, futureDate)
	o.once(1, false)
	o.wantVerdict("valid", o.b)
	o.runIssuer(0, "affirm", o.save(o.a), "--unlisted", "--expires", futureDate)
	o.addRow(1, o.sealAgain(o.a), futureDate)
	o.once(2, false)

	o.runIssuer(0, "revoke", o.save(o.b))
	o.wantVerdict("credential-revoked", o.a)
}

func tableLinksExpiredFile(o *permitOffice) {
	o.addRow(1, o.a, pastDate)
	o.once(1, false)
	want := o.folded(statuslog.KindAffirmation, trust.Subject{}).Expires

	o.selectColumns("pdf AS file, expires, '000102030405060708090a0b0c0d0e0f' AS handle")
	o.once(2, false)
	o.once(0, false)
	o.wantVerdict("expired", o.a)
	if got := o.folded(statuslog.KindAffirmation, trust.Subject{}).Expires; got != want {
		o.Errorf("expiry date after the link = %s, want %s", got, want)
	}
}

func officerAddsIdentifier(o *permitOffice) {
	resealed := o.sealAgain(o.a)
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.replaceFile(1, resealed)
	o.once(1, false)
	o.wantVerdict("valid", o.a, resealed)

	o.runIssuer(0, "affirm", o.save(resealed), "--identifier", o.id(1))
	o.runIssuer(1, "affirm", o.save(resealed), "--expires", "never") // the date still belongs to the table
	o.once(0, false)
	o.runIssuer(0, "revoke", o.id(1))
	o.wantVerdict("credential-revoked", o.a, resealed)
}

// tableAddsIdentifier seals two files again. Only the earlier revision of b keeps a row.
func tableAddsIdentifier(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires")
	o.addRow(1, o.a, futureDate)
	o.addRow(2, o.b, futureDate)
	o.once(2, false)

	o.replaceFile(1, o.sealAgain(o.a))
	o.addRow(2, o.sealAgain(o.b), futureDate)
	o.sql("UPDATE $T SET id = '%s' WHERE pdf <> '%s'", o.id(1), o.save(o.b))
	must(o.try())
	o.once(0, false)
	o.runIssuer(0, "revoke", o.id(1))
	o.wantVerdict("credential-revoked", o.a, o.b)
}

func identifierAfterRevocation(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires")
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.runIssuer(0, "revoke", o.save(o.a))

	o.sql("UPDATE $T SET id = '%s'", o.id(1))
	o.replaceFile(1, o.b)

	// A duplicate row without the key must not hide the key.
	o.database.Query += " UNION ALL SELECT NULL, zt, id, pdf, expires FROM " + o.table
	must(o.try())
	o.wantReport("by-person", "final")
	o.wantVerdict("credential-revoked", o.a)
	o.wantVerdict("file-status-not-stated", o.b)
}

func identifierDuringSuspension(o *permitOffice) {
	o.selectColumns("id AS identifier, pdf AS file, expires, changed")
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.suspendByHand(o.a)

	o.addRow(1, o.b, futureDate)
	o.sql("UPDATE $T SET id = '%s'", o.id(1))
	must(o.try())
	o.wantVerdict("credential-suspended", o.a)
	o.wantVerdict("file-status-not-stated", o.b)

	o.set("暂扣", "n = 1")
	must(o.try())
	o.set("正常", "n = 1")
	must(o.try())
	must(o.try()) // the files can be linked to the identifier once the key's suspension has ended
	o.wantVerdict("valid", o.a, o.b)

	o.runIssuer(0, "revoke", o.id(1))
	o.wantVerdict("credential-revoked", o.a, o.b)
}

func placeholderKeys(o *permitOffice) {
	o.database.Query = "SELECT id AS licence, zt AS status, pdf AS file, expires FROM " + o.table
	keys := []string{"123457E17", "1.23457E+17", "NULL", "无"}
	files := o.addPermits(len(keys))
	for i, key := range keys {
		o.sql("UPDATE $T SET id = '%s' WHERE pdf = '%s'", key, o.save(files[i]))
	}

	o.once(1, false)
	o.wantVerdict("valid", files[0])
	o.wantVerdict("file-status-not-stated", files[1:]...)
	o.wantReport("no-key")
}

func placeholderIdentifier(o *permitOffice) {
	o.selectColumns("'NULL' AS identifier, pdf AS file, expires")
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.wantVerdict("valid", o.a)
}

func mistypedYear(o *permitOffice) {
	o.addRow(1, o.a, "0226-05-01")
	o.addRow(2, o.b, futureDate)
	o.once(2, false)
	o.wantVerdict("expired", o.a)
	o.wantVerdict("valid", o.b)
}

func reinstateOtherCopy(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.addRow(1, o.b, futureDate)
	o.once(2, false)
	o.suspendByHand(o.a)
	if got := o.runIssuer(1, "reinstate", o.save(o.b)); !strings.Contains(got, "reinstate that copy") {
		o.Errorf("the refusal is %q, want advice to reinstate the other copy", got)
	}

	o.runIssuer(0, "reinstate", o.save(o.a))
	o.wantVerdict("valid", o.a, o.b)
}

func revocationReachesNewCopy(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.runIssuer(0, "revoke", o.save(o.a))

	must(0, os.WriteFile(o.save(o.a), o.b.Data, 0o600))
	o.once(1, false)
	o.wantVerdict("credential-revoked", o.a, o.b)
	o.wantReport("final")

	thirdCopy := o.pdf(3)
	o.loseState()
	o.replaceFile(1, thirdCopy)
	o.once(1, true) // the second copy has lost its row
	o.wantVerdict("credential-revoked", thirdCopy)
}

func suspensionReachesNewCopy(o *permitOffice) {
	o.addRow(1, o.pdf(3), futureDate)
	o.set("superseded", "n = 1")
	o.addRow(1, o.a, futureDate)
	o.once(2, false)
	o.suspendByHand(o.a)

	const currentRow = "zt <> 'superseded'"
	o.sql("UPDATE $T SET pdf = '%s' WHERE %s", o.save(o.b), currentRow)
	o.once(1, false)
	o.wantVerdict("credential-suspended", o.a, o.b)
	o.wantReport("by-person", "missing")

	o.set("暂扣", currentRow)
	o.once(1, false)
	o.set("正常", currentRow)
	o.once(2, false)
	o.wantVerdict("valid", o.b)
	o.wantVerdict("credential-suspended", o.a)
}

func supersededCopy(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.runIssuer(0, "revoke", o.save(o.a), "--status", "superseded")
	o.replaceFile(1, o.b)
	o.once(1, false)
	o.wantVerdict("credential-superseded", o.a)
	o.wantVerdict("valid", o.b)
}

func officerCorrectsTable(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.set("吊销", "n = 1")
	o.once(1, false)
	o.set("正常", "n = 1")
	o.once(0, false)
	o.wantVerdict("credential-revoked", o.a)

	revocation := o.folded(statuslog.KindFile, trust.Subject{}).Entry.Ref
	o.runIssuer(0, "reinstate", o.save(o.a), "--corrects", fmt.Sprint(revocation.Position))
	o.once(0, false)
	o.wantVerdict("valid", o.a)
}

func listOfChanges(o *permitOffice) {
	o.addRow(1, o.a, futureDate)
	o.once(1, false)
	o.suspendByHand(o.a)

	list := filepath.Join(o.dir, "list.csv")
	must(0, os.WriteFile(list, []byte("licence,status,expires,file\n1,valid,never,"+o.save(o.a)), 0o600))
	o.runIssuer(3, "sync", list)
	o.wantVerdict("credential-suspended", o.a)
}

func wholeFileChecksums(o *permitOffice) {
	o.addRow(2, o.b, futureDate)
	o.loadLongAgo(1)
	o.runIssuer(2, "affirm", o.save(o.a), "--unlisted", "--expires", futureDate) // it reports the overdue heartbeat

	o.sql("INSERT INTO $T (n, id, zt) VALUES (1, '%s', '吊销')", sm3.Sum(o.a.Data))
	o.selectColumns("pdf AS file, id AS digest, expires")
	o.once(0, true)
	o.wantReport("bad-digest")
	o.wantOverdue(o.a)
}

func manyRenewals(o *permitOffice) {
	o.cfg.DailyChangeLimit = 2
	files := o.addPermits(6)
	o.once(6, false)

	var renewedFiles []pdfbuild.File
	for i := range 3 {
		renewedFiles = append(renewedFiles, o.pdf(10+i))
		o.replaceFile(100+i, renewedFiles[i])
		must(0, os.Remove(o.save(files[3+i])))
	}

	o.once(6, false)
	o.wantVerdict("credential-status-other", files[:3]...)
	o.wantVerdict("valid", append(renewedFiles, files[3:]...)...)
}

func tableNeedsNoApproval(o *permitOffice) {
	files := o.addPermits(dailyAllowance + 1)
	o.addRow(1, o.a, pastDate)
	o.once(dailyAllowance+2, false)

	o.sql("UPDATE $T SET expires = '长期'")
	o.set("注销", "n = 100")
	o.once(2, false)
	o.wantVerdict("credential-cancelled", files[0])
	o.wantVerdict("valid", o.a, files[1])
}

// otherProgramProposes has a program whose source status code happens to be that of a connector.
func otherProgramProposes(o *permitOffice) {
	must(o.node.Propose(o.Context(), o.cfg.Token, "sync-1", api.Events{
		Authority: o.Code,
		Events:    []api.Event{{Identifier: o.id(1), Status: "revoked", SourceStatusCode: "sync"}},
	}))

	o.addRow(2, o.a, futureDate)
	o.once(1, false)
	if !o.profile().Overdue {
		o.Error("the first heartbeat counts although a program's proposal is open")
	}
}

// wantOverdue checks that no heartbeat has followed loadLongAgo, so that the file is indeterminate.
func (o *permitOffice) wantOverdue(f pdfbuild.File) {
	o.Helper()
	if !o.profile().Overdue {
		o.Error("the connector has sent a heartbeat, want it withheld")
	}

	o.wantVerdict(string(verdict.HeartbeatOverdue), f)
}
