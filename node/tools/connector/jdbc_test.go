//go:build integration && linux

package connector_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	ossignal "os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// noisyJavaOptions limits the reader's heap. It also makes the JVM print a notice with a password to standard
// error, and its own messages to standard output.
const noisyJavaOptions = "-Xmx64m -verbose:gc -Djavax.net.ssl.keyStorePassword=" + servers.DatabasePassword

// TestJDBC runs scenarios of TestDatabases through JDBC drivers, and those that concern only JDBC.
func TestJDBC(t *testing.T) {
	program := tier.HutongBinary(t)
	readerJar := tier.JavaClient(t)
	t.Setenv("JAVA_TOOL_OPTIONS", noisyJavaOptions)

	t.Run("H2", func(t *testing.T) { testH2(t, readerJar) })
	t.Run("missing parts are explained", func(t *testing.T) { testMissingJavaParts(t, readerJar) })
	t.Run("the jar is reproducible", func(t *testing.T) { testReproducibleJar(t, readerJar) })

	scenarios := map[string]func(*office){
		"changed and deleted rows reach the node":   testIncrementalReads,
		"a respelled duplicate lifts no suspension": testDifferentSpellings,
		"a heartbeat has the time of the full read": testTimeOfHeartbeat,
		"the table is not locked during parsing":    testStatementEndsBeforeParsing,
		"times without a zone are in --zone":        testZoneOfJDBCTimes,
		"a poll selects by a DATE column":           testDateColumns,
		"bad queries fail and hide the password":    testBadJDBCQueries,
		"a killed reader is replaced":               testKilledReader,
	}
	if tier.Long { // these start Java for each of their many passes
		maps.Copy(scenarios, map[string]func(*office){
			"mass changes are held until confirmed":       testMassChanges,
			"a restore without change times is held":      testRestoreWithoutTimes,
			"two connectors send each event once":         testConcurrentConnectors,
			"revocations without an identifier are held":  testUnnamedRows,
			"revocations lost in a restore are reported":  testRestoreInPlace,
			"a superseded version stays superseded":       testVersionsInIncrementalReads,
			"an earlier date inside the file is reported": testFilesWithTaggedExpiry,
		})
	}

	for name, start := range map[string]func(context.Context) (*servers.Database, error){
		"PostgreSQL": servers.StartPostgreSQLWithJDBC,
		"Derby":      servers.StartDerby,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := servers.StartForTest(t, start)
			w := startWorld(t, exampleRate, noSecondOfficer)
			run := func(name string, test func(*office)) {
				t.Run(name, func(t *testing.T) { test(w.newJDBCOffice(t, db, readerJar, 100)) })
			}

			for name, test := range scenarios {
				run(name, test)
			}

			if name == "PostgreSQL" { // Derby has no type with a zone, and the last three do not depend on the driver
				run("times with and without a zone agree", testTimeZones)
				run("either midnight stands for the last day", testZonedLastDay)
				run("a poll finds a time with a zone", testZonedColumnInPolls)
				run("an abandoned read leaves no session", testAbandonedRead)
				run("a frozen reader is replaced", testFrozenReader)
				run("a signal to the group ends the statement", func(o *office) { testSignalledGroup(o, program) })
				run("the reader ends with a killed connector", func(o *office) { testOrphanedReader(o, program) })
			}

			run("a restarted database is read again", testRestartedDatabase)
		})
	}
}

// newJDBCOffice is like newDatabaseOffice. The reader's class path also has the state directory, by which
// findReaders knows the office's processes.
func (w *world) newJDBCOffice(t testing.TB, db *servers.Database, readerJar string, n int) *office {
	o := w.newDatabaseOffice(t, db, n)
	o.database.ClassPath = db.JDBCDriver + ":" + readerJar + ":" + o.cfg.StateDir
	t.Cleanup(func() {
		if pids := o.findReaders(); len(pids) > 0 {
			t.Errorf("the readers %v have outlived their connector", pids)
		}
	})

	return o
}

// findReaders returns the IDs of the office's Java processes.
func (o *office) findReaders() (pids []int) {
	for _, path := range must(filepath.Glob("/proc/[0-9]*/cmdline")) {
		commandLine, _ := os.ReadFile(path) // the process may have ended
		if bytes.Contains(commandLine, []byte("\x00-cp\x00"+o.database.ClassPath)) {
			pids = append(pids, must(strconv.Atoi(filepath.Base(filepath.Dir(path)))))
		}
	}

	return pids
}

func (o *office) waitFor(what string, isDone func() bool) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	if err := nodetest.WaitFor(ctx, what, func() (bool, error) { return isDone(), nil }); err != nil {
		o.Fatal(err)
	}
}

// assertExplains checks that err has the given text, and not the password.
func assertExplains(t testing.TB, what string, err error, want string) {
	t.Helper()
	if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, servers.DatabasePassword) {
		t.Errorf("error for %s = %v, want %q and no password", what, err, want)
	}
}

// readRows returns the rows of one read.
func readRows(ctx context.Context, db *source.Database, since time.Time) (rows []source.Row, err error) {
	_, err = db.Read(ctx, since, func(row *source.Row) error {
		rows = append(rows, *row)
		return nil
	})

	return rows, err
}

// assertPollFinds checks the number of rows that have changed since a time in RFC 3339.
func (o *office) assertPollFinds(db *source.Database, since string, want int) {
	o.Helper()
	rows, err := readRows(o.Context(), db, must(time.Parse(time.RFC3339, since)))
	if err != nil || len(rows) != want {
		o.Errorf("Read(since %s) = %d rows, %v, want %d rows", since, len(rows), err, want)
	}
}

func testZoneOfJDBCTimes(o *office) {
	o.database.Zone = must(source.ParseZone("-05:00"))
	o.execSQL("UPDATE $T SET changed = '2025-07-01 12:00:00.25' WHERE n = 0")
	o.database.Query = "SELECT id AS identifier, zt AS status, changed FROM " + o.table + " WHERE n < 2"
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	var times []string
	for _, row := range must(readRows(o.Context(), db, time.Time{})) {
		times = append(times, row.Fields[source.ColumnChangedAt])
	}

	slices.Sort(times)
	if want := []string{"2024-01-01 08:00:00.0", "2025-07-01 12:00:00.25"}; !slices.Equal(times, want) {
		o.Errorf("times = %q, want %q", times, want)
	}

	o.assertPollFinds(db, "2025-07-01T17:00:00Z", 1)
	o.assertPollFinds(db, "2025-07-01T17:00:01Z", 0)
}

// testZonedColumnInPolls has a zone with summer time, in which neither the server nor the machine is.
func testZonedColumnInPolls(o *office) {
	o.database.Zone = must(source.ParseZone("America/New_York"))
	o.database.Query = "SELECT 'a' AS identifier, 'valid' AS status, timestamptz '2025-07-01 12:00:00+00' AS changed, " +
		"timestamptz '2025-01-01 12:00:00+00' AS effective, timestamptz 'infinity' AS expires"
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	fields := must(readRows(o.Context(), db, time.Time{}))[0].Fields
	got := []string{fields[source.ColumnChangedAt], fields[source.ColumnEffective], fields[source.ColumnExpires]}
	if want := []string{"2025-07-01 12:00:00+00", "2025-01-01 12:00:00+00", "infinity"}; !slices.Equal(got, want) {
		o.Errorf("times = %q, want %q", got, want)
	}

	o.assertPollFinds(db, "2025-07-01T12:00:00Z", 1)
	o.assertPollFinds(db, "2025-07-01T12:00:01Z", 0)
}

func testZonedLastDay(o *office) {
	o.execSQL("ALTER TABLE $T ADD jzrq timestamptz DEFAULT '2090-06-30 00:00+00'")
	o.execSQL("UPDATE $T SET jzrq = '2090-06-30 00:00+08' WHERE n = 1")
	o.execSQL("UPDATE $T SET jzrq = '2090-06-30 17:30+08' WHERE n = 2")
	o.database.Query = "SELECT id AS identifier, zt AS status, jzrq AS expires FROM " + o.table
	must(o.runPass())
	for n, want := range []string{"2090-06-30T15:59:59Z", "2090-06-30T15:59:59Z", "2090-06-30T09:30:00Z"} {
		got := o.loggedState(statuslog.KindCredential, o.lookUpSubject(o.licenceID(n))).Expires
		if got.String() != want {
			o.Errorf("expiry of licence %d = %s, want %s", n, got, want)
		}
	}
}

func testDateColumns(o *office) {
	o.execSQL("ALTER TABLE $T ADD gxrq date; ALTER TABLE $T ADD jzrq date; UPDATE $T SET gxrq = '2024-01-01', jzrq = '9999-12-31'")
	o.execSQL("UPDATE $T SET jzrq = '2025-06-30' WHERE n = 1")
	o.database.Query = "SELECT id AS identifier, zt AS status, gxrq AS changed, jzrq AS expires FROM " + o.table
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, closeConnector := o.openConnector()
	defer closeConnector()

	must(c.RunPass(o.Context()))
	expiresAt := o.loggedState(statuslog.KindCredential, o.lookUpSubject(o.licenceID(1))).Expires
	if got := expiresAt.String(); got != "2025-06-30T15:59:59Z" {
		o.Errorf("expiry = %s, want the end of 2025-06-30 in Beijing", got)
	}

	// The poll starts at a time of this day, and must not miss the day's other changes.
	o.execSQL("UPDATE $T SET zt = '吊销' WHERE n = 0")
	must(c.RunPass(o.Context()))
	o.assertStatuses("revoked")
	o.assertReportedProblems()
}

func testBadJDBCQueries(o *office) {
	start := "SELECT id AS identifier, zt AS status FROM " + o.table
	for query, want := range map[string]string{
		start + "; DELETE FROM " + o.table:       "SQLSTATE 42",
		start + " WHERE CAST(id AS integer) > 0": "SQLSTATE 22",
	} {
		o.database.Query = query
		_, err := o.runPass()
		assertExplains(o, query, err, want)
		if strings.Contains(fmt.Sprint(err), o.Code) {
			o.Errorf("error for %s = %v, which quotes a value", query, err)
		}
	}

	o.database.Address += "x"
	_, err := o.runPass()
	assertExplains(o, "a wrong password", err, "cannot connect to the database (SQLSTATE")
	if !o.fetchProfile().Overdue {
		o.Error("an issuer heartbeat without a successful read")
	}
}

func testKilledReader(o *office) {
	o.assertReaderIsReplaced(syscall.SIGKILL, "the JDBC reader has ended unexpectedly")
}

func testFrozenReader(o *office) {
	o.database.Timeout = 3 * time.Second
	o.assertReaderIsReplaced(syscall.SIGSTOP, "has sent nothing")
}

// assertReaderIsReplaced sends a signal to the reader in the middle of a result. That pass must fail with wantErr
// and send no heartbeat, and a later pass must succeed.
func (o *office) assertReaderIsReplaced(signal syscall.Signal, wantErr string) {
	o.insertValidRows(100, 5000) // more than the pipe can buffer
	o.updateStatus("吊销", "n = 0")
	var hasSignalled atomic.Bool
	o.cfg.Progress.OnRead = func(uint64, uint64) { // a read calls this with its first row
		if !hasSignalled.Swap(true) {
			must(0, syscall.Kill(o.findReaders()[0], signal))
		}
	}

	c, closeConnector := o.openConnector()
	defer closeConnector()

	// On a busy machine, a short timeout can end a pass while Java is still starting.
	var err error
	o.waitFor("a reader has sent its first row", func() bool {
		_, err = c.RunPass(o.Context())
		return hasSignalled.Load()
	})

	assertExplains(o, signal.String(), err, wantErr)
	if pids := o.findReaders(); len(pids) > 0 {
		o.Errorf("the failed readers %v are still there", pids)
	}

	if !o.fetchProfile().Overdue {
		o.Error("an issuer heartbeat after a part of the table")
	}

	o.waitFor("another reader has read the table", func() bool {
		_, err := c.RunPass(o.Context())
		return err == nil
	})

	o.assertStatuses("revoked -")
	if o.fetchProfile().Overdue {
		o.Error("no issuer heartbeat after the reader was replaced")
	}
}

func testRestartedDatabase(o *office) {
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, closeConnector := o.openConnector()
	defer closeConnector()

	must(c.RunPass(o.Context()))
	o.db.Stop()
	_, err := c.RunPass(o.Context())
	assertExplains(o, "a session that was cut off", err, "the query has failed")
	_, err = c.RunPass(o.Context())
	assertExplains(o, "a stopped database", err, "cannot connect to the database (SQLSTATE 08")

	must(0, o.db.Start(o.Context()))
	o.updateStatus("吊销", "n = 0")
	o.waitFor("a reader has connected again", func() bool {
		_, err := c.RunPass(o.Context())
		return err == nil
	})

	o.assertStatuses("revoked -")
}

// testAbandonedRead gives up a read that waits for a lock, as a timeout does.
func testAbandonedRead(o *office) {
	lockHolder := must(o.db.DB.Begin())
	defer lockHolder.Rollback()

	must(lockHolder.Exec("LOCK TABLE " + o.table))
	isReaderBlocked := func() (isBlocked bool) {
		const query = "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted AND relation = $1::text::regclass"
		must(0, lockHolder.QueryRow(query, o.table).Scan(&isBlocked))
		return isBlocked
	}

	db := must(source.NewDatabase(o.database))
	defer db.Close()

	var read sync.WaitGroup
	defer read.Wait()

	ctx, cancel := context.WithCancel(o.Context())
	defer cancel()

	read.Go(func() {
		if _, err := readRows(ctx, db, time.Time{}); !errors.Is(err, context.Canceled) {
			o.Errorf("Read() = %v, want %v", err, context.Canceled)
		}
	})

	o.waitFor("the reader waits for the lock", isReaderBlocked)
	cancel()
	o.waitFor("the server has ended the statement", func() bool { return !isReaderBlocked() })
}

// isQuerySleeping reports whether a query of the office's table is in pg_sleep.
func (o *office) isQuerySleeping() (isSleeping bool) {
	const query = "SELECT count(*) > 0 FROM pg_stat_activity JOIN pg_locks USING (pid) " +
		"WHERE wait_event = 'PgSleep' AND relation = $1::text::regclass"
	must(0, o.db.DB.QueryRow(query, o.table).Scan(&isSleeping))
	return isSleeping
}

// testSignalledGroup signals the program and its reader together, as a terminal and systemd do. The reader's
// connections are slow, so that its input ends while it is still cancelling the statement because of the signal.
func testSignalledGroup(o *office, program string) {
	classes := o.TempDir()
	compile := exec.Command("javac", "-Xlint:all", "-Werror", "-d", classes, "testdata/SlowSockets.java")
	if output, err := compile.CombinedOutput(); err != nil {
		o.Fatalf("javac: %v\n%s", err, output)
	}

	address := o.db.Address + "&socketFactory=SlowSockets"
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		if ossignal.Ignored(signal) { // as under nohup; the program would inherit that
			continue
		}

		cmd := exec.CommandContext(
			o.Context(), program, "issuer", "sync", "--node", o.node.BaseURL(), "--state", o.cfg.StateDir,
			"--jdbc", o.database.ClassPath+":"+classes,
			o.writeQuery("SELECT id AS identifier, zt AS status FROM "+o.table+" WHERE pg_sleep(600) IS NULL"),
		)
		cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+o.cfg.Token, "HUTONG_DATABASE="+address)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		must(0, cmd.Start())
		o.waitFor("the query runs", o.isQuerySleeping)
		must(0, syscall.Kill(-cmd.Process.Pid, signal))
		if err := cmd.Wait(); err != nil {
			o.Errorf("after %v, the connector ends with %v, want exit code 0", signal, err)
		}

		o.waitFor("the server has ended the statement", func() bool { return !o.isQuerySleeping() })
	}
}

// testOrphanedReader kills the program while its reader waits for the database.
func testOrphanedReader(o *office, program string) {
	cmd := exec.Command(
		program, "issuer", "sync", "--once", "--node", o.node.BaseURL(), "--state", o.cfg.StateDir,
		"--jdbc", o.database.ClassPath,
		o.writeQuery("SELECT id AS identifier, zt AS status FROM "+o.table+" WHERE pg_sleep(600) IS NULL"),
	)
	cmd.Env = append(os.Environ(), "JAVA_TOOL_OPTIONS=", "HUTONG_TOKEN="+o.cfg.Token, "HUTONG_DATABASE="+o.db.Address)
	must(0, cmd.Start())
	defer cmd.Wait()
	defer cmd.Process.Kill()

	o.waitFor("the query runs", o.isQuerySleeping)
	pids := o.findReaders()
	if len(pids) != 1 {
		o.Fatalf("readers = %v, want one", pids)
	}

	for _, name := range []string{"cmdline", "environ"} {
		text := string(must(os.ReadFile(fmt.Sprintf("/proc/%d/%s", pids[0], name))))
		if strings.Contains(text, servers.DatabasePassword) || strings.Contains(text, o.cfg.Token) {
			o.Errorf("the reader's %s has the password or the token", name)
		}
	}

	must(0, cmd.Process.Kill())
	o.waitFor("the reader has exited", func() bool { return len(o.findReaders()) == 0 })
}

// testH2 has a driver that prints its trace to standard output, and quotes the address in its exceptions.
func testH2(t *testing.T, readerJar string) {
	cfg := source.DatabaseConfig{
		Address:   "jdbc:h2:mem:;MODE=Oracle;TRACE_LEVEL_SYSTEM_OUT=3;PASSWORD=" + servers.DatabasePassword,
		ClassPath: tier.RequireTool(t, "/usr/share/java/h2.jar") + ":" + readerJar,
		Query: `SELECT 'a"\' || CHR(10) || '𠮷' AS 证照标识, 1 AS status, CAST(NULL AS DATE) AS expires, ` +
			`TIMESTAMP WITH TIME ZONE '2025-07-01 12:00:00+05:30' AS effective, ` +
			`CAST(TIMESTAMP '2025-07-01 12:00:00' AS DATE) AS changed FROM DUAL`,
	}
	db := must(source.NewDatabase(cfg))
	defer db.Close()

	var want source.Row
	want.Fields[source.ColumnIdentifier] = "a\"\\\n𠮷"
	want.Fields[source.ColumnStatus] = "1"
	want.Fields[source.ColumnEffective] = "2025-07-01 12:00:00+0530"
	want.Fields[source.ColumnChangedAt] = "2025-07-01 12:00:00.0"
	for _, since := range []time.Time{{}, time.Date(2025, 7, 1, 4, 0, 0, 0, time.UTC)} {
		rows, err := readRows(t.Context(), db, since)
		if err != nil || len(rows) != 1 || rows[0].Fields != want.Fields {
			t.Errorf("Read(since %s) = %v, %v, want one row with %q", since, rows, err, want.Fields)
		}
	}

	cfg.Address = "jdbc:h2:relative;PASSWORD=" + servers.DatabasePassword
	_, err := readRows(t.Context(), must(source.NewDatabase(cfg)), time.Time{})
	assertExplains(t, "an address that the driver refuses", err, "(SQLSTATE 90011 vendorCode 90011)")
}

func testMissingJavaParts(t *testing.T, readerJar string) {
	zoneData := must(os.ReadFile("/usr/share/zoneinfo/America/New_York")) // PostgreSQL's package depends on tzdata
	for _, test := range []struct {
		name, classPath, javaOptions string
		zone                         *time.Location
		want                         string
	}{
		{name: "no driver", classPath: readerJar, want: "no JDBC driver accepts the address"},
		{name: "no reader", classPath: t.TempDir(), want: "add hutong-client.jar to --jdbc"},
		{
			name:        "no reader, in Chinese",
			classPath:   t.TempDir(),
			javaOptions: "-Duser.language=zh -Duser.country=CN",
			want:        "add hutong-client.jar to --jdbc",
		},
		{name: "a wrong option", classPath: readerJar, javaOptions: "-Xwrong", want: "java has exited before"},
		{
			name:      "a zone that only Go knows",
			classPath: readerJar,
			zone:      must(time.LoadLocationFromTZData("Unknown/Zone", zoneData)),
			want:      "java does not know the time zone",
		},
	} {
		t.Setenv("JAVA_TOOL_OPTIONS", noisyJavaOptions+" "+test.javaOptions)
		db := must(source.NewDatabase(source.DatabaseConfig{
			Address:   "jdbc:oracle:thin:reader/" + servers.DatabasePassword + "@localhost:1521:licences",
			ClassPath: test.classPath,
			Zone:      test.zone,
		}))
		_, err := readRows(t.Context(), db, time.Time{})
		assertExplains(t, test.name, err, test.want)
	}

	db := must(source.NewDatabase(source.DatabaseConfig{
		Address:   "jdbc:postgresql://127.0.0.1/licences?socketFactory=Missing&password=" + servers.DatabasePassword,
		ClassPath: tier.RequireTool(t, "/usr/share/java/postgresql.jar") + ":" + readerJar,
	}))
	_, err := readRows(t.Context(), db, time.Time{})
	assertExplains(t, "a missing class behind an SQLException", err, "add the driver's other jar files")
}

// testReproducibleJar builds the jar again, later and from a copy of the sources, with another zone and umask.
func testReproducibleJar(t *testing.T, readerJar string) {
	dir := t.TempDir()
	must(0, os.CopyFS(dir, os.DirFS("../../../deploy/java")))
	build := exec.Command("sh", "-c", "umask 077 && TZ=America/New_York ./build.sh out")
	build.Dir = dir
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build.sh: %v\n%s", err, output)
	}

	if !bytes.Equal(must(os.ReadFile(filepath.Join(dir, "out/hutong-client.jar"))), must(os.ReadFile(readerJar))) {
		t.Error("two builds of the jar differ")
	}
}

// BenchmarkJDBCComparison compares a table of 200,000 rows through PostgreSQL's JDBC driver and through the
// native one, by turns. Each comparison opens its own connection, and so includes the start of Java, whose heap is
// limited to 64 MB. It reports the medians and their ratio, which should be at most 2.
//
//	go test -tags integration ./node/tools/connector -run '^$' -bench JDBCComparison -benchtime 7x
func BenchmarkJDBCComparison(b *testing.B) {
	const rowCount = 200_000
	readerJar := tier.JavaClient(b)
	b.Setenv("JAVA_TOOL_OPTIONS", "-Xmx64m")
	db := servers.StartForTest(b, servers.StartPostgreSQLWithJDBC)
	o := startWorld(b, config.Rate{}, noSecondOfficer).newJDBCOffice(b, db, readerJar, rowCount)
	o.database.Query = "SELECT id AS identifier, zt AS status, DATE '2099-12-31' AS expires, changed FROM " + o.table
	compare := func(address string) (seconds float64) {
		o.database.Address = address
		startedAt := time.Now()
		if outcome := o.assertPassSends(0); outcome.Rows != rowCount {
			b.Fatalf("the comparison has read %d rows, want %d", outcome.Rows, rowCount)
		}

		return time.Since(startedAt).Seconds()
	}

	nativeAddress := fmt.Sprintf("postgres://hutong:%s@127.0.0.1:%d/postgres", servers.DatabasePassword, db.Port)
	compare(nativeAddress) // the first load
	var native, jdbc []float64
	for b.Loop() {
		native = append(native, compare(nativeAddress))
		jdbc = append(jdbc, compare(db.Address))
	}

	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	b.ReportMetric(median(native), "native-s")
	b.ReportMetric(median(jdbc), "jdbc-s")
	b.ReportMetric(median(jdbc)/median(native), "jdbc/native")
}
