//go:build integration

package connector_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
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

func TestDatabases(t *testing.T) {
	program := tier.HutongBinary(t)
	for name, start := range map[string]func(context.Context) (*servers.Database, error){
		"PostgreSQL": servers.StartPostgreSQL,
		"MariaDB":    servers.StartMariaDB,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := servers.StartForTest(t, start)
			w := newWorld(t, exampleRate, 0)
			for name, test := range map[string]func(*office){
				"following":              following,
				"bad rows":               badRows,
				"first load":             firstLoad,
				"mass changes":           massChanges,
				"restored":               restored,
				"restored without times": restoredWithoutTimes,
				"zones":                  zones,
				"bad queries":            badQueries,
				"two at once":            twoAtOnce,
				"spellings":              spellings,
				"unnamed":                unnamed,
				"time of a heartbeat":    timeOfHeartbeat,
				"restored in place":      restoredInPlace,
				"versions":               versions,
				"files by path":          filesByPath,
				"files by digest":        filesByDigest,
				"tagged expiry":          filesWithTaggedExpiry,
				"withheld rows":          withheldRows,
				"reloaded":               reloaded,
				"changing table":         changingTable,
				"server's zone":          serversZone,
				"encoding":               encoding,
				"sign-in":                signIn,
				"rebuilt":                rebuilt,
				"killed":                 func(o *office) { killed(o, program) },
			} {
				t.Run(name, func(t *testing.T) { test(w.office(t, db, 100)) })
			}

			t.Run("permits", func(t *testing.T) { testPermits(t, db, program) })
			t.Run("TLS", func(t *testing.T) { ownCA(w.office(t, db, 100)) }) // last, because it changes the server
			t.Run("second officer", func(t *testing.T) {
				secondOfficer(newWorld(t, config.Rate{}, 3).office(t, db, 100))
			})

			t.Run("rate limit", func(t *testing.T) {
				o := newWorld(t, config.Rate{PerSecond: 2, Burst: 2}, 0).office(t, db, 100)
				o.set("吊销", "n < 40")
				o.once(40, false) // a pass has more requests than the burst
			})
		})
	}
}

func following(o *office) {
	o.set("吊销", "n = 0")
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, done := o.open()
	pass := func(sent int) {
		o.Helper()
		if out := must(c.RunPass(o.Context())); out.Sent != sent {
			o.Fatalf("RunPass() = %+v, want %d sent so far", out, sent)
		}
	}

	pass(1)
	if o.profile().Overdue {
		o.Error("the authority is overdue after its first load")
	}

	o.set("暂扣", "n IN (1, 2)")
	pass(3)
	pass(3)
	o.set("正常", "n = 1")
	o.sql("INSERT INTO $T VALUES (2, '%s', '正常', CURRENT_TIMESTAMP(6))", o.id(2)) // beside the row that suspends it

	// like a late commit, these leave no new time
	o.sql("UPDATE $T SET zt = '注销' WHERE n = 3; DELETE FROM $T WHERE n = 4")
	pass(4)
	o.want("revoked valid suspended - -")
	done()

	o.cfg.CompareInterval = time.Nanosecond
	o.once(2, false)
	c, done = o.open()
	defer done()

	pass(0)
	o.sql("UPDATE $T SET zt = '注销' WHERE n = 5; DELETE FROM $T WHERE n = 6")
	o.until(c, "a comparison in the background has found both", func(out connector.PassOutcome) bool {
		return out.Sent == 2
	})

	o.want("revoked valid suspended cancelled other cancelled other -")
	o.wantReport("missing", "twice")
}

func badRows(o *office) {
	o.once(0, false) // a first load would refuse the words
	o.set("挂起", "n = 0")
	o.set("吊销", "n = 3")
	o.sql("UPDATE $T SET zt = NULL WHERE n = 1; INSERT INTO $T VALUES (2, '%s', '吊销', NULL), (3, '%s', '吊销', NULL)",
		strings.ToLower(o.id(2)+"x"), o.id(3))
	other := &office{Authority: o.Provinces[province].Authorities[0]}
	o.sql("INSERT INTO $T VALUES (102, '%s', '吊销', NULL), (-1, NULL, '吊销', NULL), (-2, '%s', '吊销', NULL)",
		o.id(2), other.id(1))
	must(0, connector.ConfirmHold(o.cfg.StateDir, o.once(5, true).Hold.Code))
	o.once(0, false)
	o.want("other other other revoked -")
	if got := o.status("verbatim:" + o.id(2) + "X"); got != "revoked" || o.profile().Overdue {
		o.Errorf("the odd identifier is %s, and the authority is overdue: %v", got, o.profile().Overdue)
	}

	o.wantReport("no-licence", "odd-identifier", "other-authority", "twice", "unknown-status")
	o.once(0, false)

	o.cfg.StatusByWord["挂起"] = 2
	o.set("正常", "n = 1")
	o.sql("DELETE FROM $T WHERE n = 102 OR n < 0; UPDATE $T SET id = CONCAT('verbatim:', id) WHERE zt = '吊销' AND n = 2")
	o.once(3, false)
	o.want("suspended valid valid revoked -")
	o.wantReport()

	// The rows above were confirmed before they left the table. This one is not.
	o.sql("INSERT INTO $T VALUES (-3, '%s', '吊销', NULL)", other.id(2))
	o.once(0, true)
	o.sql("DELETE FROM $T WHERE n < 0")
	o.once(0, false)
	got := must(os.ReadFile(filepath.Join(o.cfg.StateDir, connector.DroppedStatusesFile)))
	want := other.id(2) + ",revoked,unconfirmed,,\n"
	if string(got) != want {
		o.Errorf("the dropped rows = %q, want %q", got, want)
	}
}

func firstLoad(o *office) {
	right := o.database.Query
	for _, wrong := range []string{
		"SELECT id AS identifier, zt AS status FROM $T WHERE n < 0",
		"SELECT CONCAT('1.', n) AS identifier, zt AS status FROM $T",
		"SELECT id AS identifier, '吊销' AS status FROM $T",
	} {
		o.database.Query = strings.ReplaceAll(wrong, "$T", o.table)
		o.once(0, true)
		if !o.profile().Overdue {
			o.Fatalf("an issuer heartbeat after %s", wrong)
		}
	}

	o.database.Query = "SELECT n AS identifier, zt AS status FROM " + o.table
	if _, err := o.try(); !errors.Is(err, source.ErrOnlyPrintedNumbers) || !o.profile().Overdue {
		o.Errorf("RunPass() with printed numbers = %v, want %v and no heartbeat", err, source.ErrOnlyPrintedNumbers)
	}

	o.database.Query = "SELECT id AS identifier, id AS status FROM " + o.table
	if _, err := o.try(); !errors.Is(err, connector.ErrUnmappedStatus) || strings.Contains(err.Error(), "1.2.156") {
		o.Errorf("RunPass() with the wrong column = %v, want %v and none of its values",
			err, connector.ErrUnmappedStatus)
	}

	o.database.Query = right
	o.set("吊销", "n = 0")
	o.set("暂停", "n = 1")
	_, err := o.try()
	if !errors.Is(err, connector.ErrUnmappedStatus) ||
		!strings.Contains(err.Error(), `"暂停"`) ||
		len(o.events()) > 0 ||
		!o.profile().Overdue {
		o.Fatalf("RunPass() with a word that is not mapped = %v, want an error that names it, and nothing sent", err)
	}

	o.cfg.StatusByWord["暂停"] = statuslog.StatusSuspended
	o.once(2, false)
	if o.profile().Overdue {
		o.Error("no issuer heartbeat after the right query")
	}

	o.wantReport()
}

func massChanges(o *office) {
	o.cfg.CompareInterval = time.Nanosecond
	c, done := o.open()
	defer done()

	held := func(out connector.PassOutcome) bool { return out.Hold != nil }
	free := func(out connector.PassOutcome) bool { return out.Hold == nil }
	o.until(c, "the first load", free)

	o.sql("DELETE FROM $T")
	o.until(c, "an empty table is held", held)
	o.insert(0, 50)
	o.until(c, "half a table is held",
		func(out connector.PassOutcome) bool { return held(out) && out.Hold.Missing == 50 })
	o.set("吊销", "n = 0")
	o.until(c, "one revocation passes the hold",
		func(out connector.PassOutcome) bool { return held(out) && out.Sent == 1 })
	o.insert(50, 100)
	o.until(c, "the table is whole again", free)

	o.set("暂扣", "n BETWEEN 1 AND 20")
	o.until(c, "the first slice passes", func(out connector.PassOutcome) bool { return out.Sent == 21 })
	o.set("暂扣", "n BETWEEN 21 AND 40")
	code := o.until(c, "the second slice is held", held).Hold.Code
	o.wantReport("unconfirmed")
	o.set("暂扣", "n > 40")
	if connector.ConfirmHold(o.cfg.StateDir, "1-0123456789") == nil {
		o.Error("Confirm accepts a wrong code")
	}

	must(0, connector.ConfirmHold(o.cfg.StateDir, code))
	out := o.until(c, "the confirmed slice passes", func(out connector.PassOutcome) bool { return out.Sent > 41 })
	if out.Sent != 120 || out.Hold == nil || out.Hold.Adverse != 59 {
		o.Fatalf("after the confirmation: %+v with the hold %+v, want 41 statuses and 79 marks sent, and the later 59 held", out, out.Hold)
	}

	o.set("正常", "n > 0")
	o.until(c, "the reinstatements are held", func(out connector.PassOutcome) bool {
		return held(out) && out.Hold.Lifted == 40 && out.Sent == 120+59 // only the marks end
	})
}

func restored(o *office) {
	o.once(0, false)
	o.sql("CREATE TABLE b$T AS SELECT * FROM $T")
	o.set("吊销", "n = 0")
	o.set("暂扣", "n = 1")
	o.state(2, "suspended")
	o.insert(100, 101)
	o.once(2, false)
	o.sql("DELETE FROM $T; INSERT INTO $T SELECT * FROM b$T")
	o.once(1, false)
	o.set("正常", "n < 3") // a change of address
	o.once(0, false)
	o.want("revoked suspended suspended -")
	o.wantReport("by-person", "final", "missing", "older")

	o.loseState()
	o.sql("UPDATE $T SET changed = %s WHERE n = 1", unknownTime)
	o.once(0, false)
	o.wantReport("by-person", "final", "missing", "older")
}

// rebuilt loses the state directory, and the table returns to a backup from before two suspensions.
// One of them was backdated.
func rebuilt(o *office) {
	o.sql("ALTER TABLE $T ADD began varchar(20); UPDATE $T SET changed = '2025-01-01 08:00:00'; CREATE TABLE b$T AS SELECT * FROM $T")
	o.database.Query = "SELECT id AS identifier, zt AS status, changed, began AS effective FROM " + o.table
	o.once(0, false)
	o.sql("UPDATE $T SET began = '2024-06-01' WHERE n = 1")
	o.set("暂扣", "n < 2")
	o.once(2, false)
	o.sql("DELETE FROM $T; INSERT INTO $T SELECT * FROM b$T")
	for _, query := range []string{o.database.Query, "SELECT id AS identifier, zt AS status FROM " + o.table} {
		o.loseState()
		o.database.Query = query
		o.once(0, false)
		o.want("suspended suspended -")
		o.wantReport("older")
	}
}

func restoredWithoutTimes(o *office) {
	o.database.Query = "SELECT id AS identifier, zt AS status FROM " + o.table
	o.set("吊销", "n = 0")
	o.set("暂扣", "n IN (1, 2)")
	o.once(3, false)
	o.set("正常", "n = 2")
	o.once(1, false)
	o.set("正常", "n < 2")
	o.once(0, true)
	code := o.once(0, true).Hold.Code
	o.want("revoked suspended valid")
	must(0, connector.ConfirmHold(o.cfg.StateDir, code))
	o.once(1, false)
	o.want("revoked valid valid")
}

func zones(o *office) {
	zoned := "timestamptz"
	if o.mySQL() {
		zoned = "timestamp NULL"
	}

	o.sql("ALTER TABLE $T ADD zoned %s; UPDATE $T SET zoned = %s, changed = %[2]s", zoned, unknownTime)
	for n, column := range []string{"zoned", "changed"} {
		o.database.Query = "SELECT id AS identifier, zt AS status, " + column + " AS effective FROM " + o.table
		o.sql("UPDATE $T SET zt = '吊销' WHERE n = %d", n)
		o.once(1, false)
	}

	for _, b := range must(o.node.AuthorityBatches(o.Context(), o.Token, "")).Batches {
		if got := must(b.Entries())[0].Effective.String(); got != "2024-01-01T00:00:00Z" {
			o.Errorf("effective = %s, want 2024-01-01T00:00:00Z", got)
		}
	}
}

func badQueries(o *office) {
	sleep := "pg_sleep(600) IS NULL"
	write := "nextval('s$T') > 0"
	if o.mySQL() {
		sleep = "SLEEP(600) = 0"
		write = "NEXTVAL(s$T) > 0"
	}

	o.sql("CREATE SEQUENCE s$T")
	const start = "SELECT id AS identifier, zt AS status FROM $T"
	fails := func(what, want string) {
		o.Helper()
		_, err := o.try()
		if err == nil ||
			!strings.Contains(strings.ToLower(err.Error()), want) ||
			strings.Contains(err.Error(), servers.DatabasePassword) {
			o.Errorf("RunPass() with %s = %v, want an error with %q and no password", what, err, want)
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
		fails(query, want)
	}

	o.database.Address = strings.Replace(o.db.Address, "127.0.0.1", "0.0.0.0", 1) // not loopback by its name
	fails("a server without TLS", "tls")
	o.database.Address = strings.Replace(o.db.Address, "@", "x@", 1)
	fails("a wrong password", "password")
	o.database = source.DatabaseConfig{
		Address: o.db.Address,
		Query:   strings.ReplaceAll(start, "$T", o.table) + " WHERE " + sleep,
		Timeout: 200 * time.Millisecond,
	}
	fails("a database that hangs", "has sent nothing")
	if !o.profile().Overdue {
		o.Error("an issuer heartbeat without a successful read")
	}
}
