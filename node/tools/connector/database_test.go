//go:build integration

package connector_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// exampleRate is that of configs/node.yaml.
var exampleRate = config.Rate{PerSecond: 200, Burst: 400}

// TestDatabases runs each scenario against a real node and a real database with 100 valid licences. An
// office is an authority with its own table and connector. A held change waits for a person's
// confirmation.
func TestDatabases(t *testing.T) {
	program := tier.HutongBinary(t)
	for name, start := range map[string]func(context.Context) (*servers.Database, error){
		"PostgreSQL": servers.StartPostgreSQL,
		"MariaDB":    servers.StartMariaDB,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := servers.StartForTest(t, start)
			w := startWorld(t, exampleRate, noSecondOfficer)
			for name, test := range map[string]func(*office){
				"changed and deleted rows reach the node":      testIncrementalReads,
				"bad rows are reported until repaired":         testBadRows,
				"a wrong first load sends nothing":             testWrongFirstLoads,
				"mass changes are held until confirmed":        testMassChanges,
				"a restored table reinstates nothing":          testRestoredTable,
				"a restore without change times is held":       testRestoreWithoutTimes,
				"times with and without a zone agree":          testTimeZones,
				"a comment may follow the semicolon":           testTrailingComment,
				"bad queries fail and hide the password":       testBadQueries,
				"two connectors send each event once":          testConcurrentConnectors,
				"a respelled duplicate lifts no suspension":    testDifferentSpellings,
				"rows without an identifier are only reported": testUnnamedRows,
				"a heartbeat has the time of the full read":    testTimeOfHeartbeat,
				"revocations lost in a restore are reported":   testRestoreInPlace,
				"a superseded version stays superseded":        testVersionsInIncrementalReads,
				"a revocation reaches replaced files":          testFilesByPath,
				"files named by digest follow their rows":      testFilesByDigest,
				"an earlier date inside the file is reported":  testFilesWithTaggedExpiry,
				"rows that the server hides fail the pass":     testWithheldRows,
				"a reload during a read changes nothing":       testReloadDuringRead,
				"the table is not locked during parsing":       testStatementEndsBeforeParsing,
				"inserts during a read do not fail it":         testChangingTable,
				"a query runs in the time zone of the server":  testServerTimeZone,
				"GBK text is read once it is converted":        testGBKEncoding,
				"unsupported authentication is explained":      testUnsupportedAuthentication,
				"suspensions survive a restore and lost state": testRestoreWithLostState,
				"a killed connector sends each event once":     func(o *office) { testKilledConnector(o, program) },
			} {
				t.Run(name, func(t *testing.T) { test(w.newDatabaseOffice(t, db, 100)) })
			}

			t.Run("sealed permits follow their rows", func(t *testing.T) { testPermits(t, db, program) })
			// This test comes last, because it changes the server.
			t.Run("a private CA enforces TLS", func(t *testing.T) { testPrivateCA(w.newDatabaseOffice(t, db, 100)) })
			t.Run("only a machine token needs no second officer", func(t *testing.T) {
				const approvalAbove = 3
				testSecondOfficer(startWorld(t, config.Rate{}, approvalAbove).newDatabaseOffice(t, db, 100))
			})

			t.Run("a pass completes despite a rate limit", func(t *testing.T) {
				rate := config.Rate{PerSecond: 2, Burst: 2}
				o := startWorld(t, rate, noSecondOfficer).newDatabaseOffice(t, db, 100)
				o.updateStatus("吊销", "n < 40")
				o.assertPassSends(40) // a pass has more requests than the burst
			})
		})
	}
}

func testIncrementalReads(o *office) {
	o.updateStatus("吊销", "n = 0")
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, closeConnector := o.openConnector()
	listingCount := 99
	assertTotalSentAfterPass := func(sent int) {
		o.Helper()
		if out := must(c.RunPass(o.Context())); out.Sent != listingCount+sent {
			o.Fatalf("RunPass() = %+v, want %d sent so far", out, sent)
		}
	}

	assertTotalSentAfterPass(1)
	if o.fetchProfile().Overdue {
		o.Error("the authority is overdue after its first load")
	}

	o.updateStatus("暂扣", "n IN (1, 2)")
	assertTotalSentAfterPass(3)
	assertTotalSentAfterPass(3)
	o.updateStatus("正常", "n = 1")
	o.execSQL("INSERT INTO $T VALUES (2, '%s', '正常', CURRENT_TIMESTAMP(6))", o.licenceID(2)) // beside the row that suspends it

	// like a late commit, these leave no new time
	o.execSQL("UPDATE $T SET zt = '注销' WHERE n = 3; DELETE FROM $T WHERE n = 4")
	assertTotalSentAfterPass(4)
	o.assertStatuses("revoked valid suspended - -")
	closeConnector()

	o.cfg.CompareInterval = time.Nanosecond
	o.assertPassSends(2)
	c, closeConnector = o.openConnector()
	defer closeConnector()

	listingCount = 0
	assertTotalSentAfterPass(0)
	o.execSQL("UPDATE $T SET zt = '注销' WHERE n = 5; DELETE FROM $T WHERE n = 6")
	o.runPassesUntil(c, "a comparison in the background has found both", func(out connector.PassOutcome) bool {
		return out.Sent == 2
	})

	o.assertStatuses("revoked valid suspended cancelled other cancelled other -")
	o.assertReportedProblems("missing", "twice")
}

func testBadRows(o *office) {
	o.assertPassSends(0) // a first load would refuse the words
	o.updateStatus("挂起", "n = 0")
	o.updateStatus("吊销", "n = 3")
	o.execSQL("UPDATE $T SET zt = NULL WHERE n = 1; INSERT INTO $T VALUES (2, '%s', '吊销', NULL), (3, '%s', '吊销', NULL)",
		strings.ToLower(o.licenceID(2)+"x"), o.licenceID(3))
	other := &office{Authority: o.Provinces[province].Authorities[0]}
	o.execSQL("INSERT INTO $T VALUES (102, '%s', '吊销', NULL), (-1, NULL, '吊销', NULL), (-2, '%s', '吊销', NULL)",
		o.licenceID(2), other.licenceID(1))
	o.assertPassSends(5)
	o.assertPassSends(0)
	o.assertStatuses("other other other revoked -")
	if got := o.lookUpStatus("verbatim:" + o.licenceID(2) + "X"); got != "revoked" {
		o.Errorf("the odd identifier is %s, want revoked", got)
	}

	if o.fetchProfile().Overdue {
		o.Error("the bad rows have stopped the issuer heartbeat")
	}

	o.assertReportedProblems("no-licence", "odd-identifier", "other-authority", "twice", "unknown-status")
	o.assertPassSends(0)

	o.cfg.StatusByWord["挂起"] = 2
	o.updateStatus("正常", "n = 1")
	o.execSQL("DELETE FROM $T WHERE n = 102 OR n < 0; UPDATE $T SET id = CONCAT('verbatim:', id) WHERE zt = '吊销' AND n = 2")
	o.assertPassSends(3)
	o.assertStatuses("suspended valid valid revoked -")
	o.assertReportedProblems()
}

func testWrongFirstLoads(o *office) {
	right := o.database.Query
	for _, wrong := range []string{
		"SELECT id AS identifier, zt AS status FROM $T WHERE n < 0",
		"SELECT CONCAT('1.', n) AS identifier, zt AS status FROM $T",
		"SELECT id AS identifier, '吊销' AS status FROM $T",
	} {
		o.database.Query = strings.ReplaceAll(wrong, "$T", o.table)
		o.assertPassHoldsAndSends(0)
		if !o.fetchProfile().Overdue {
			o.Fatalf("an issuer heartbeat after %s", wrong)
		}
	}

	o.database.Query = "SELECT n AS identifier, zt AS status FROM " + o.table
	if _, err := o.runPass(); !errors.Is(err, source.ErrOnlyPrintedNumbers) {
		o.Errorf("RunPass() with printed numbers = %v, want %v", err, source.ErrOnlyPrintedNumbers)
	}

	if !o.fetchProfile().Overdue {
		o.Error("a table of printed numbers has caused an issuer heartbeat")
	}

	o.database.Query = "SELECT id AS identifier, id AS status FROM " + o.table
	if _, err := o.runPass(); !errors.Is(err, connector.ErrUnmappedStatus) || strings.Contains(err.Error(), "1.2.156") {
		o.Errorf("RunPass() with the wrong column = %v, want %v and none of its values",
			err, connector.ErrUnmappedStatus)
	}

	o.database.Query = right
	o.updateStatus("吊销", "n = 0")
	o.updateStatus("暂停", "n = 1")
	_, err := o.runPass()
	if !errors.Is(err, connector.ErrUnmappedStatus) || !strings.Contains(err.Error(), `"暂停"`) {
		o.Fatalf("RunPass() with a word that is not mapped = %v, want an error that names it", err)
	}

	if got := len(o.countEventsBySubject()); got > 0 {
		o.Fatalf("%d licences have events, want none", got)
	}

	if !o.fetchProfile().Overdue {
		o.Fatal("a refused first load has sent an issuer heartbeat")
	}

	o.cfg.StatusByWord["暂停"] = statuslog.StatusSuspended
	o.assertPassSends(2)
	if o.fetchProfile().Overdue {
		o.Error("no issuer heartbeat after the right query")
	}

	o.assertReportedProblems()
}

func testMassChanges(o *office) {
	o.cfg.CompareInterval = time.Nanosecond
	c, closeConnector := o.openConnector()
	defer closeConnector()

	hasHold := func(out connector.PassOutcome) bool { return out.Hold != nil }
	hasNoHold := func(out connector.PassOutcome) bool { return out.Hold == nil }
	listingCount := o.runPassesUntil(c, "the first load", hasNoHold).Sent

	o.execSQL("DELETE FROM $T")
	o.runPassesUntil(c, "an empty table is held", hasHold)
	o.insertValidRows(0, 50)
	o.runPassesUntil(c, "half a table is held",
		func(out connector.PassOutcome) bool { return hasHold(out) && out.Hold.Missing == 50 })
	o.updateStatus("吊销", "n = 0")
	o.runPassesUntil(c, "one revocation passes the hold",
		func(out connector.PassOutcome) bool { return hasHold(out) && out.Sent == listingCount+1 })
	o.insertValidRows(50, 100)
	o.runPassesUntil(c, "the table is whole again", hasNoHold)

	o.updateStatus("暂扣", "n BETWEEN 1 AND 20")
	o.runPassesUntil(c, "the first slice passes", func(out connector.PassOutcome) bool {
		return out.Sent == listingCount+21
	})
	o.updateStatus("暂扣", "n BETWEEN 21 AND 40")
	code := o.runPassesUntil(c, "the second slice is held", hasHold).Hold.Code
	o.assertReportedProblems("unconfirmed")
	o.updateStatus("暂扣", "n > 40")
	if connector.ConfirmHold(o.cfg.StateDir, "1-0123456789") == nil {
		o.Error("Confirm accepts a wrong code")
	}

	must(0, connector.ConfirmHold(o.cfg.StateDir, code))
	out := o.runPassesUntil(c, "the confirmed slice passes", func(out connector.PassOutcome) bool {
		return out.Sent > listingCount+41
	})
	if got := out.Sent - listingCount; got != 120 {
		o.Fatalf("events sent after the confirmation = %d, want 41 statuses and 79 marks", got)
	}

	if out.Hold == nil || out.Hold.Adverse != 59 {
		o.Fatalf("hold after the confirmation = %+v, want the later 59 statuses", out.Hold)
	}

	o.updateStatus("正常", "n > 0")
	o.runPassesUntil(c, "the reinstatements are held", func(out connector.PassOutcome) bool {
		return hasHold(out) && out.Hold.Lifted == 40 && out.Sent == listingCount+120+59 // only the marks end
	})
}

func testRestoredTable(o *office) {
	o.assertPassSends(0)
	o.execSQL("CREATE TABLE b$T AS SELECT * FROM $T")
	o.updateStatus("吊销", "n = 0")
	o.updateStatus("暂扣", "n = 1")
	o.stateAsOfficer(2, "suspended")
	o.insertValidRows(100, 101)
	o.assertPassSends(2)
	o.execSQL("DELETE FROM $T; INSERT INTO $T SELECT * FROM b$T")
	o.assertPassSends(1)
	o.updateStatus("正常", "n < 3") // a change of address
	o.assertPassSends(0)
	o.assertStatuses("revoked suspended suspended -")
	o.assertReportedProblems("by-person", "final", "missing", "older")

	o.loseState()
	o.execSQL("UPDATE $T SET changed = %s WHERE n = 1", initialChangeTime)
	o.assertPassSends(0)
	o.assertReportedProblems("by-person", "final", "missing", "older")
}

// testRestoreWithLostState loses the state directory, and the table returns to a backup from before two suspensions.
// One of them was backdated.
func testRestoreWithLostState(o *office) {
	o.execSQL("ALTER TABLE $T ADD began varchar(20); UPDATE $T SET changed = '2025-01-01 08:00:00'; CREATE TABLE b$T AS SELECT * FROM $T")
	o.database.Query = "SELECT id AS identifier, zt AS status, changed, began AS effective FROM " + o.table
	o.assertPassSends(0)
	o.execSQL("UPDATE $T SET began = '2024-06-01' WHERE n = 1")
	o.updateStatus("暂扣", "n < 2")
	o.assertPassSends(2)
	o.execSQL("DELETE FROM $T; INSERT INTO $T SELECT * FROM b$T")
	for _, query := range []string{o.database.Query, "SELECT id AS identifier, zt AS status FROM " + o.table} {
		o.loseState()
		o.database.Query = query
		o.assertPassSends(0)
		o.assertStatuses("suspended suspended -")
		o.assertReportedProblems("older")
	}
}

func testRestoreWithoutTimes(o *office) {
	o.database.Query = "SELECT id AS identifier, zt AS status FROM " + o.table
	o.updateStatus("吊销", "n = 0")
	o.updateStatus("暂扣", "n IN (1, 2)")
	o.assertPassSends(3)
	o.updateStatus("正常", "n = 2")
	o.assertPassSends(1)
	o.updateStatus("正常", "n < 2")
	o.assertPassHoldsAndSends(0)
	code := o.assertPassHoldsAndSends(0).Hold.Code
	o.assertStatuses("revoked suspended valid")
	must(0, connector.ConfirmHold(o.cfg.StateDir, code))
	o.assertPassSends(1)
	o.assertStatuses("revoked valid valid")
}

func testTimeZones(o *office) {
	zoned := "timestamptz"
	if o.isMySQL() {
		zoned = "timestamp NULL"
	}

	o.execSQL("ALTER TABLE $T ADD zoned %s; UPDATE $T SET zoned = %s, changed = %[2]s", zoned, initialChangeTime)
	for n, column := range []string{"zoned", "changed"} {
		o.database.Query = "SELECT id AS identifier, zt AS status, " + column + " AS effective FROM " + o.table
		o.execSQL("UPDATE $T SET zt = '吊销' WHERE n = %d", n)
		o.assertPassSends(1)
	}

	o.forEachEvent(func(e *statuslog.Event) {
		if got := e.Effective.String(); e.Status == statuslog.StatusRevoked && got != "2024-01-01T00:00:00Z" {
			o.Errorf("effective = %s, want 2024-01-01T00:00:00Z", got)
		}
	})
}

func testTrailingComment(o *office) {
	o.database.Query += "-- 全部证照\n-- SELECT 1;\n"
	o.updateStatus("吊销", "n = 0")
	o.assertPassSends(1)
}

func testBadQueries(o *office) {
	sleep := "pg_sleep(600) IS NULL"
	write := "nextval('s$T') > 0"
	if o.isMySQL() {
		sleep = "SLEEP(600) = 0"
		write = "NEXTVAL(s$T) > 0"
	}

	o.execSQL("CREATE SEQUENCE s$T")
	const start = "SELECT id AS identifier, zt AS status FROM $T"
	assertPassFails := func(what, want string) {
		o.Helper()
		_, err := o.runPass()
		if err == nil || !strings.Contains(strings.ToLower(err.Error()), want) {
			o.Errorf("RunPass() with %s = %v, want an error with %q", what, err, want)
		}

		if err != nil && strings.Contains(err.Error(), servers.DatabasePassword) {
			o.Errorf("RunPass() with %s = %v, which contains the password", what, err)
		}
	}

	queries := map[string]string{
		"DELETE FROM $T":           "syntax",
		start + "; DELETE FROM $T": "syntax",
		start + " WHERE " + write:  "only transaction",
		"SELECT * FROM $T":         `unknown name "n"`,
	}
	if strings.HasPrefix(o.db.Address, "postgres") {
		queries[start+" WHERE id::int > 0"] = "failed on a value"
	}

	for query, want := range queries {
		o.database.Query = strings.ReplaceAll(query, "$T", o.table)
		assertPassFails(query, want)
	}

	o.database.Address = strings.Replace(o.db.Address, "127.0.0.1", "0.0.0.0", 1) // not loopback by its name
	assertPassFails("a server without TLS", "tls")
	o.database.Address = strings.Replace(o.db.Address, "@", "x@", 1)
	assertPassFails("a wrong password", "password")
	o.database = source.DatabaseConfig{
		Address: o.db.Address,
		Query:   strings.ReplaceAll(start, "$T", o.table) + " WHERE " + sleep,
		Timeout: 2 * time.Second, // it includes the login
	}
	assertPassFails("a database that hangs", "has sent nothing")
	if !o.fetchProfile().Overdue {
		o.Error("an issuer heartbeat without a successful read")
	}
}

// Dropping a table waits for every transaction that has read it.
func testStatementEndsBeforeParsing(o *office) {
	o.insertValidRows(100, 5000)
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	dropTable := sync.OnceValue(func() error { return o.db.Exec(ctx, "DROP TABLE "+o.table) })
	o.cfg.Progress.OnRead = func(parsedCount, _ uint64) {
		if parsedCount > 0 {
			must(0, dropTable())
		}
	}
	o.database.Query = "SELECT id AS identifier, zt AS status FROM " + o.table // so that no poll follows
	o.cfg.DryRun = true
	if outcome, err := o.runPass(); err != nil || outcome.Rows != 5000 {
		o.Errorf("RunPass() = %v after %d rows, want 5000 rows", err, outcome.Rows)
	}
}
