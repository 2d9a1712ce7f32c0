package source

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

// A mysqlConn keeps the server's zone, on which NOW() and CURDATE() in the query depend. The server
// converts a TIMESTAMP to that zone, and leaves a DATETIME as it is.
type mysqlConn struct {
	db *sql.DB
	// tag is a random text in each statement, by which close finds it. A session's number would not do:
	// behind a load balancer, the same number may belong to another client on another server.
	tag                 string
	hasRunningStatement bool
}

func newMySQLDialer(u *url.URL, roots *x509.CertPool) (func(context.Context) (connection, error), error) {
	cfg := mysql.NewConfig()
	cfg.Net = "tcp"
	cfg.Addr = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "3306"))
	cfg.DBName = strings.TrimPrefix(u.Path, "/")
	cfg.User = u.User.Username()
	cfg.Logger = &mysql.NopLogger{}
	cfg.Passwd, _ = u.User.Password()
	err := cfg.Apply(mysql.Charset("utf8mb4", "")) // a server may ignore the character set of the handshake
	if err != nil {
		return nil, err
	}

	if cfg.TLS, err = mysqlTLSConfig(u, roots); err != nil {
		return nil, err
	}

	connector, err := mysql.NewConnector(cfg)
	return func(ctx context.Context) (connection, error) {
		db := sql.OpenDB(connector)
		if err := db.PingContext(ctx); err != nil {
			_ = db.Close() // it has no connection
			return nil, err
		}

		return &mysqlConn{db: db, tag: rand.Text()}, nil
	}, err
}

// mysqlTLSConfig gives sslmode and sslrootcert the meaning that they have for PostgreSQL.
func mysqlTLSConfig(u *url.URL, roots *x509.CertPool) (*tls.Config, error) {
	options := u.Query()
	mode := options.Get("sslmode")
	options.Del("sslmode")
	switch {
	case len(options) > 0:
	case mode == "disable":
		return nil, nil
	case mode == "verify-full":
		return &tls.Config{ServerName: u.Hostname(), RootCAs: roots}, nil
	case mode == "verify-ca" && roots != nil: // the certificate that MySQL makes for itself names no host
		return &tls.Config{
			ServerName:         u.Hostname(),
			InsecureSkipVerify: true,
			VerifyConnection:   func(s tls.ConnectionState) error { return verifyChain(s.PeerCertificates, roots) },
		}, nil
	}

	return nil, errors.New("invalid database address: MySQL supports only sslrootcert and sslmode, which must be verify-full, disable, or verify-ca together with sslrootcert")
}

// verifyChain verifies a server's certificates, but not its name. Package tls ensures that there is one.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, intermediate := range chain[1:] {
		options.Intermediates.AddCert(intermediate)
	}

	_, err := chain[0].Verify(options)
	return err
}

func (m *mysqlConn) query(
	ctx context.Context,
	statement string,
	onHeader func([]resultColumn) error,
	onRow func([][]byte) error,
) error {
	err := m.runQuery(ctx, statement, onHeader, onRow)
	if serverErr, ok := errors.AsType[*mysql.MySQLError](err); ok {
		m.hasRunningStatement = false
		return redactDataError(string(serverErr.SQLState[:]), err)
	}

	return err
}

func (m *mysqlConn) runQuery(
	ctx context.Context,
	statement string,
	onHeader func([]resultColumn) error,
	onRow func([][]byte) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // after a failure, this ends the transaction without reading the rest

	tx, err := m.begin(ctx)
	if err != nil {
		return err
	}

	var utcOffsetSeconds int // the LIMIT overrides sql_select_limit
	err = tx.QueryRowContext(ctx, "SELECT TIMESTAMPDIFF(SECOND, UTC_TIMESTAMP(), NOW()) LIMIT 1").
		Scan(&utcOffsetSeconds)
	if err != nil {
		return err
	}

	zoneName := time.Now().In(time.FixedZone("", utcOffsetSeconds)).Format("-07:00") // such as +08:00
	zone := time.FixedZone(zoneName, utcOffsetSeconds)
	m.hasRunningStatement = true
	rows, err := tx.QueryContext(ctx, strings.Replace(statement, "SELECT", "SELECT /* hutong "+m.tag+" */", 1))
	if err != nil {
		return err
	}

	types, err := rows.ColumnTypes()
	if err != nil {
		return err
	}

	columns := make([]resultColumn, len(types))
	values := make([][]byte, len(types))
	scanTargets := make([]any, len(types))
	for i, t := range types {
		columns[i] = mysqlResultColumn(t, zone)
		scanTargets[i] = (*sql.RawBytes)(&values[i]) // which the driver need not copy
	}

	if err := onHeader(columns); err != nil {
		return err
	}

	for rows.Next() {
		if err := rows.Scan(scanTargets...); err != nil {
			return err
		}

		if err := onRow(values); err != nil {
			return err
		}
	}

	if err := rows.Err(); err != nil {
		return err
	}

	m.hasRunningStatement = false
	return tx.Rollback()
}

// begin starts a transaction. TiDB refuses to make it read-only; the statement is still a derived table, and is
// rolled back.
func (m *mysqlConn) begin(ctx context.Context) (*sql.Tx, error) {
	const errNotSupportedYet = 1235
	tx, err := m.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted, ReadOnly: true})
	if serverErr, ok := errors.AsType[*mysql.MySQLError](err); ok && serverErr.Number == errNotSupportedYet {
		return m.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	}

	return tx, err
}

func mysqlResultColumn(t *sql.ColumnType, zone *time.Location) resultColumn {
	column := resultColumn{name: t.Name(), quotedName: "`" + strings.ReplaceAll(t.Name(), "`", "``") + "`"}
	switch t.DatabaseTypeName() {
	case "TIMESTAMP":
		column.timeLayout = time.DateTime
		column.zone = zone
	case "DATETIME":
		column.timeLayout = time.DateTime
	case "DATE":
		column.timeLayout = time.DateOnly
	}

	return column
}

// maxKillAttempts is the number of new connections that may look for a statement. A load balancer may send
// each to another server.
const maxKillAttempts = 8

// close ends an abandoned statement from another connection. The driver only closes its socket, which a busy
// server does not notice.
func (m *mysqlConn) close() {
	defer m.db.Close() // nothing was written

	if !m.hasRunningStatement {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), cancelTimeout)
	defer cancel()

	m.db.SetMaxIdleConns(0)
	for range maxKillAttempts {
		if err := m.killStatement(ctx); err == nil || ctx.Err() != nil {
			return
		}
	}
}

// killStatement ends the statement with m.tag, if it runs on the server that a new connection reaches. An
// account needs no privilege to see and end its own statements.
func (m *mysqlConn) killStatement(ctx context.Context) error {
	conn, err := m.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	// A proxy that chooses a server for each statement keeps a transaction on one.
	if _, err := conn.ExecContext(ctx, "BEGIN"); err != nil {
		return err
	}

	// The pattern is split, so that the statement does not find itself.
	const findFormat = "SELECT id FROM information_schema.processlist WHERE info LIKE CONCAT('%%hutong ', '%s%%') LIMIT 1"
	var sessionID uint64
	if err := conn.QueryRowContext(ctx, fmt.Sprintf(findFormat, m.tag)).Scan(&sessionID); err != nil {
		return err
	}

	_, err = conn.ExecContext(ctx, fmt.Sprint("KILL QUERY ", sessionID))
	return err
}
