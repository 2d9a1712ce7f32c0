//go:build integration

package source_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const oneRowQuery = "SELECT 'a' AS handle, 'valid' AS status"

// readColumn reads a database whole, and returns a column of its last row.
func readColumn(ctx context.Context, db *source.Database, column source.Column) (value string, err error) {
	_, err = db.Read(ctx, time.Time{}, func(row *source.Row) error {
		value = row.Fields[column]
		return nil
	})

	return value, err
}

// readOnce is like readColumn, but opens and closes the database.
func readOnce(ctx context.Context, cfg source.DatabaseConfig, column source.Column) (string, error) {
	db, err := source.NewDatabase(cfg)
	if err != nil {
		return "", err
	}
	defer db.Close()

	return readColumn(ctx, db, column)
}

// assertOutcome checks that the result or the error of a read has the wanted text.
func assertOutcome(t *testing.T, cfg source.DatabaseConfig, column source.Column, want string) {
	t.Helper()
	if got := fmt.Sprint(readOnce(t.Context(), cfg, column)); !strings.Contains(got, want) {
		t.Errorf("reading %q from %s = %s, want %q", cfg.Query, cfg.Address, got, want)
	}
}

func waitFor(t *testing.T, what string, isDone func() (bool, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	if err := nodetest.WaitFor(ctx, what, isDone); err != nil {
		t.Fatal(err)
	}
}

// waitForStatements waits until db runs the wanted number of statements that contain the text busy.
func waitForStatements(t *testing.T, db *servers.Database, want int) {
	t.Helper()
	query := "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE CONCAT('%bu', 'sy%')"
	if strings.HasPrefix(db.Address, "mysql") {
		query = "SELECT count(*) FROM information_schema.processlist WHERE info LIKE CONCAT('%bu', 'sy%')"
	}

	waitFor(t, fmt.Sprint(want, " statements are running"), func() (bool, error) {
		var count int
		err := db.DB.QueryRow(query).Scan(&count)
		return count == want, err
	})
}

// The statements of these queries run for hours, and never look at their socket.
const (
	busyPostgresQuery = oneRowQuery + " FROM pg_sleep(36000) busy"
	busyMySQLQuery    = oneRowQuery + " FROM seq_1_to_1000000 busy JOIN seq_1_to_1000000 b ON busy.seq + b.seq < 0"
)

func TestPostgresEndsAbandonedStatements(t *testing.T) {
	t.Parallel()
	db := servers.StartForTest(t, servers.StartPostgreSQL)
	cfg := source.DatabaseConfig{Address: db.Address, Query: busyPostgresQuery, Timeout: 2 * time.Second}
	assertOutcome(t, cfg, source.ColumnStatus, "raise --timeout")
	waitForStatements(t, db, 0)

	// The disk is full while the server is idle between two rows.
	trusttest.Must(0, db.Exec(t.Context(), `CREATE FUNCTION busy(n int) RETURNS text STABLE LANGUAGE SQL AS
		'SELECT repeat(''a'', 200000) FROM pg_sleep(CASE WHEN n > 3 THEN 36000 ELSE 0 END)'`))
	cfg.Query = "SELECT busy(n) AS handle, 'valid' AS status FROM generate_series(1, 4) n"
	cfg.Timeout = time.Minute
	table := trusttest.Must(source.NewDatabase(cfg))
	defer table.Close()

	errNoSpace := errors.New("no space")
	_, err := table.Read(t.Context(), time.Time{}, func(*source.Row) error { return errNoSpace })
	if !errors.Is(err, errNoSpace) {
		t.Errorf("Read() = %v, want %v", err, errNoSpace)
	}

	waitForStatements(t, db, 0)
}

func TestMySQLServers(t *testing.T) {
	t.Parallel()
	dbs := []*servers.Database{
		servers.StartForTest(t, servers.StartMariaDB),
		servers.StartForTest(t, servers.StartMariaDB),
	}

	// Behind a load balancer, the connection that ends a statement may reach another server.
	t.Run("an abandoned statement ends, and no other", func(t *testing.T) {
		othersCtx, stopOthers := context.WithCancel(t.Context())
		for _, db := range dbs {
			cfg := source.DatabaseConfig{Address: db.Address, Query: busyMySQLQuery, Timeout: time.Hour}
			go readOnce(othersCtx, cfg, source.ColumnStatus)
			waitForStatements(t, db, 1)
		}

		var connectionCount atomic.Int32
		takeTurns := func() *servers.Database { return dbs[connectionCount.Add(1)%2] }
		cfg := source.DatabaseConfig{Address: startRelay(t, dbs[0], takeTurns, forwardAndClose), Query: busyMySQLQuery}
		ctx, cancel := context.WithCancel(t.Context())
		errCh := make(chan error)
		go func() {
			_, err := readOnce(ctx, cfg, source.ColumnStatus)
			errCh <- err
		}()

		waitForStatements(t, dbs[1], 2)
		cancel()
		if err := <-errCh; !errors.Is(err, context.Canceled) {
			t.Errorf("Read() = %v, want %v", err, context.Canceled)
		}

		waitForStatements(t, dbs[1], 1)
		waitForStatements(t, dbs[0], 1)

		stopOthers()
		waitForStatements(t, dbs[0], 0)
		waitForStatements(t, dbs[1], 0)
	})

	t.Run("a comparison follows the address to a new server", func(t *testing.T) {
		var current atomic.Pointer[servers.Database]
		current.Store(dbs[0])
		db := trusttest.Must(source.NewDatabase(source.DatabaseConfig{
			Address: startRelay(t, dbs[0], current.Load, forwardAndClose),
			Query:   "SELECT @@port AS handle, 'valid' AS status",
		}))
		defer db.Close()

		trusttest.Must(readColumn(t.Context(), db, source.ColumnHandle))
		current.Store(dbs[1])
		waitFor(t, "a read reaches the new server", func() (bool, error) {
			port, err := readColumn(t.Context(), db, source.ColumnHandle)
			return port == fmt.Sprint(dbs[1].Port), err
		})
	})

	t.Run("a server without read-only transactions", func(t *testing.T) {
		address := startRelay(t, dbs[0], func() *servers.Database { return dbs[0] }, refuseReadOnly)
		assertOutcome(t, source.DatabaseConfig{Address: address, Query: oneRowQuery}, source.ColumnStatus, "valid")
	})
}

// createCertificate writes NAME.pem and NAME.key with OpenSSL. Like MySQL's own, the certificate names no host.
func createCertificate(t *testing.T, dir, name string, args ...string) {
	cmd := exec.Command(tier.RequireTool(t, "openssl"), append([]string{
		"req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + name,
		"-keyout", name + ".key", "-out", name + ".pem",
	}, args...)...)
	cmd.Dir = dir
	trusttest.Must(cmd.Output())
	trusttest.Must(0, os.Chmod(filepath.Join(dir, name+".key"), 0o644)) // the server runs as another user
}

func startMariaDB(t *testing.T, options ...string) *servers.Database {
	return servers.StartForTest(t, func(ctx context.Context) (*servers.Database, error) {
		return servers.StartMariaDBWithOptions(ctx, options...)
	})
}

func mariaDBClassPath(t *testing.T) string {
	return tier.RequireTool(t, "/usr/share/java/mariadb-java-client.jar") + ":" + tier.JavaClient(t)
}

func mariaDBJDBCAddress(db *servers.Database) string {
	return fmt.Sprintf("jdbc:mariadb://127.0.0.1:%d/hutong?user=hutong&password=%s", db.Port, servers.DatabasePassword)
}

func TestMySQLWithItsOwnCertificate(t *testing.T) {
	t.Parallel()
	dir := trusttest.Must(os.MkdirTemp("", "hutong-certificates-"))
	defer os.RemoveAll(dir)

	trusttest.Must(0, os.Chmod(dir, 0o755))
	createCertificate(t, dir, "ca")
	createCertificate(t, dir, "other")
	createCertificate(t, dir, "server", "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE")
	markedCA := append([]byte("\ufeff"), trusttest.Must(os.ReadFile(dir+"/ca.pem"))...)
	trusttest.Must(0, os.WriteFile(dir+"/marked.pem", markedCA, 0o600))

	tlsOptions := []string{"--ssl-cert=" + dir + "/server.pem", "--ssl-key=" + dir + "/server.key"}
	db := startMariaDB(t, tlsOptions...)
	for parameters, want := range map[string]string{
		"sslmode=verify-ca&sslrootcert=DIR/ca.pem":     "valid",
		"sslmode=require&sslrootcert=DIR/marked.pem":   "valid",
		"sslrootcert=DIR/ca.pem":                       "sslmode=verify-ca",
		"sslmode=verify-ca&sslrootcert=DIR/other.pem":  "not from a trusted CA",
		"sslmode=verify-ca":                            "verify-ca together with sslrootcert",
		"sslmode=verify-ca&sslrootcert=DIR/server.key": "does not contain a PEM certificate",
	} {
		address := db.Address + "?" + strings.ReplaceAll(parameters, "DIR", dir)
		assertOutcome(t, source.DatabaseConfig{Address: address, Query: oneRowQuery}, source.ColumnStatus, want)
	}

	// Version 2 of MariaDB's JDBC driver does not know sslMode.
	for mode, want := range map[string]string{
		"trust": "TLS_",
		"verify-full&trustServerCertificate=true": "cannot connect to the database",
	} {
		assertOutcome(t, source.DatabaseConfig{
			Address:   mariaDBJDBCAddress(db) + "&sslMode=" + mode,
			ClassPath: mariaDBClassPath(t),
			Query: "SELECT variable_value AS handle, 'valid' AS status FROM information_schema.session_status " +
				"WHERE variable_name = 'Ssl_cipher'",
		}, source.ColumnHandle, want)
	}

	// Go has neither cipher. The first is that of MySQL 5.7, and the second lets the server start if OpenSSL lacks DHE.
	const oldCiphers = "DHE-RSA-AES128-GCM-SHA256:AES256-SHA256"
	db = startMariaDB(t, append(tlsOptions, "--tls-version=TLSv1.2", "--ssl-cipher="+oldCiphers)...)
	address := db.Address + "?sslmode=verify-ca&sslrootcert=" + dir + "/ca.pem"
	assertOutcome(t, source.DatabaseConfig{Address: address, Query: oneRowQuery}, source.ColumnStatus, "TLS handshake")
}

func TestJDBCReadsMySQLTimesOrRefuses(t *testing.T) {
	t.Parallel()
	classPath := mariaDBClassPath(t)
	db := startMariaDB(t, "--default-time-zone=+00:00")
	trusttest.Must(0, db.Exec(t.Context(), `CREATE TABLE licences (zoned TIMESTAMP NULL, plain DATETIME);
		INSERT INTO licences VALUES ('2030-01-01 04:00:00', '2030-01-01 12:00:00')`))

	const (
		noon    = "2030-01-01 12:00:00"
		refusal = "in another time zone"
	)
	for _, c := range []struct{ options, column, want string }{
		{"", "zoned", refusal},
		{"", "plain", noon},
		{"&sessionVariables=time_zone='+08:00'", "zoned", noon},
		{"&useLegacyDatetimeCode=false&serverTimezone=UTC", "plain", refusal},
	} {
		cfg := source.DatabaseConfig{
			Address:   mariaDBJDBCAddress(db) + c.options,
			ClassPath: classPath,
			Query:     oneRowQuery + ", " + c.column + " AS effective FROM licences",
		}
		assertOutcome(t, cfg, source.ColumnEffective, c.want)
	}
}

// In UTC, 08:00 in Beijing would look like midnight, which stands for the whole day.
func TestJDBCWritesAnInstantInTheServersZone(t *testing.T) {
	t.Parallel()
	db := servers.StartForTest(t, servers.StartPostgreSQLWithJDBC)
	trusttest.Must(0, db.Exec(t.Context(), "ALTER SYSTEM SET log_timezone = 'PRC'"))
	db.Stop()
	trusttest.Must(0, db.Start(t.Context()))
	assertOutcome(t, source.DatabaseConfig{
		Address:   db.Address,
		ClassPath: db.JDBCDriver + ":" + tier.JavaClient(t),
		Query:     oneRowQuery + ", timestamptz '2030-06-30 08:00+08' AS expires",
	}, source.ColumnExpires, "2030-06-30 08:00:00+08")
}
