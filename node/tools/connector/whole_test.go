//go:build integration

package connector_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// The ways in which a real server shows the connector other rows than a person who runs the query.

// testWithheldRows has a limit on rows in MariaDB, and a policy in PostgreSQL.
func testWithheldRows(o *office) {
	hide := "SET GLOBAL sql_select_limit = 3"
	show := "SET GLOBAL sql_select_limit = DEFAULT"
	cause := "3 of 100 rows"
	if !o.isMySQL() {
		o.execSQL("CREATE ROLE r$T LOGIN PASSWORD '%s'; GRANT SELECT ON $T TO r$T; CREATE POLICY p ON $T USING (n < 3)",
			servers.DatabasePassword)
		o.database.Address = strings.Replace(o.db.Address, "hutong:", "r"+o.table+":", 1)
		hide = "ALTER TABLE $T ENABLE ROW LEVEL SECURITY"
		show = "ALTER TABLE $T DISABLE ROW LEVEL SECURITY"
		cause = "row-level security"
	}

	assertHiddenRowsFailPass := func() {
		o.Helper()
		o.execSQL("%s", hide)
		defer o.execSQL("%s", show)

		if _, err := o.runPass(); !errors.Is(err, source.ErrIncomplete) || !strings.Contains(err.Error(), cause) {
			o.Errorf("RunPass() = %v, want %v with %q", err, source.ErrIncomplete, cause)
		}
	}

	o.updateStatus("暂扣", "n IN (0, 99)")
	assertHiddenRowsFailPass()
	if !o.fetchProfile().Overdue {
		o.Error("an issuer heartbeat after a part of the table")
	}

	o.assertPassSends(2)
	o.updateStatus("正常", "n = 0")
	assertHiddenRowsFailPass()
	o.assertStatuses("suspended")
}

// testReloadDuringRead empties and refills a joined table in one transaction, while the connector reads.
func testReloadDuringRead(o *office) {
	o.execSQL("CREATE TABLE s$T (n int); INSERT INTO s$T VALUES (0)")
	o.database.Query = strings.ReplaceAll("SELECT id AS identifier, CASE WHEN s.n IS NULL THEN 'valid' ELSE 'suspended' END AS status FROM $T l LEFT JOIN s$T s ON s.n = l.n",
		"$T", o.table)
	o.assertPassSends(1)
	reload := must(o.db.DB.BeginTx(o.Context(), nil))
	if o.isMySQL() { // its TRUNCATE commits, and its readers do not wait
		must(reload.Exec("DELETE FROM s" + o.table))
		defer reload.Rollback()

		o.assertPassSends(0)
		return
	}

	must(reload.Exec(strings.ReplaceAll("TRUNCATE s$T; INSERT INTO s$T VALUES (0)", "$T", o.table)))
	var job sync.WaitGroup
	defer job.Wait()

	job.Go(func() {
		ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
		defer cancel()

		err := nodetest.WaitFor(ctx, "the connector waits for the lock", func() (waits bool, err error) {
			err = o.db.DB.QueryRow("SELECT count(*) > 0 FROM pg_locks WHERE NOT granted").Scan(&waits)
			return waits, err
		})
		if err = errors.Join(err, reload.Commit()); err != nil {
			o.Error(err)
		}
	})

	o.assertPassSends(0)
}

// testChangingTable gets rows all the time, which the count must not take for a limit.
func testChangingTable(o *office) {
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	ctx, stop := context.WithCancel(o.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()

	writer.Go(func() {
		for o.db.Exec(ctx, "INSERT INTO "+o.table+" (n) VALUES (-1)") == nil {
		}
	})

	for sizes, deadline := map[int]bool{}, time.Now().Add(time.Minute); len(sizes) < 50; {
		rows := 0
		_, err := db.Read(ctx, time.Time{}, func(*source.Row) error {
			rows++
			return nil
		})
		if err != nil || time.Now().After(deadline) {
			o.Fatalf("Read() after %d sizes of the table = %v", len(sizes), err)
		}

		sizes[rows] = true
	}
}

// testServerTimeZone has a query that depends on the session's zone, and another zone for the times
// without one.
func testServerTimeZone(o *office) {
	// no comparison follows the first
	o.cfg.Zone = must(source.ParseZone("+12:00"))
	o.cfg.PollInterval = time.Hour
	o.database.Zone = o.cfg.Zone
	zoned := "timestamptz"
	if o.isMySQL() {
		zoned = "timestamp(6) NULL"
	}

	o.execSQL("ALTER TABLE $T ADD zoned %s; UPDATE $T SET zoned = NOW() - INTERVAL '1' HOUR, changed = NULL", zoned)
	o.execSQL("UPDATE $T SET changed = NOW() - INTERVAL '3' HOUR WHERE n = 0")
	o.database.Query = "SELECT id AS identifier, zoned AS changed, " +
		"CASE WHEN NOW() BETWEEN changed AND changed + INTERVAL '4' HOUR THEN 'suspended' ELSE zt END AS status FROM " +
		o.table
	c, closeConnector := o.openConnector()
	defer closeConnector()

	must(c.RunPass(o.Context()))
	o.execSQL("UPDATE $T SET zt = '吊销', zoned = NOW() WHERE n = 1")
	must(c.RunPass(o.Context()))
	o.assertStatuses("suspended revoked -")
	o.assertReportedProblems()
}

// testGBKEncoding has GBK: in a column that MariaDB converts, and as bare bytes in PostgreSQL, which cannot.
func testGBKEncoding(o *office) {
	if o.isMySQL() {
		o.execSQL("ALTER TABLE $T MODIFY zt varchar(20) CHARACTER SET gbk")
		o.updateStatus("吊销", "n = 0")
		o.assertPassSends(1)
		return
	}

	o.execSQL("CREATE DATABASE legacy ENCODING 'SQL_ASCII' TEMPLATE template0")
	o.database.Address = strings.TrimSuffix(o.db.Address, "postgres") + "legacy"
	from := " AS status, '" + o.licenceID(0) +
		`' AS identifier, '9999-12-31 23:59:59+00'::timestamptz AS effective FROM (SELECT convert_from('\xb5f5cffa', 'SQL_ASCII') AS zt) t`
	o.database.Query = "SELECT zt" + from
	if _, err := o.runPass(); err == nil || !strings.Contains(err.Error(), "the encoding SQL_ASCII") {
		o.Errorf("RunPass() = %v, want an error that names the encoding", err)
	}

	// as on the page
	o.database.Query = "SELECT convert_from(convert(convert_to(zt, 'SQL_ASCII'), 'GBK', 'UTF8'), 'UTF8')" + from
	o.assertPassSends(1)
	o.assertStatuses("revoked")
	o.assertReportedProblems()
}

// testUnsupportedAuthentication has an account with PAM in MariaDB, and one with GSSAPI in PostgreSQL.
func testUnsupportedAuthentication(o *office) {
	if o.isMySQL() {
		o.execSQL("INSTALL SONAME 'auth_pam_v1'; CREATE USER foreigner@'127.0.0.1' IDENTIFIED VIA pam")
	} else {
		o.execSQL("COPY (SELECT WHERE false) TO PROGRAM 'sed -i \"1i host all foreigner 127.0.0.1/32 gss\" pg_hba.conf'; SELECT pg_reload_conf()")
	}

	o.database.Address = strings.Replace(o.db.Address, "hutong:", "foreigner:", 1)
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	var last error
	refused := func() (bool, error) {
		_, last = o.runPass()
		return last != nil && strings.Contains(last.Error(), "authentication method is not supported"), nil
	}
	if nodetest.WaitFor(ctx, "the server has reloaded its rules", refused) != nil {
		o.Errorf("RunPass() = %v, want an error about the sign-in method", last)
	}
}
