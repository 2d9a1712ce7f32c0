package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

// A mysqlConn keeps the server's zone, on which NOW() and CURDATE() in the query depend. The server
// converts a TIMESTAMP to that zone, and leaves a DATETIME as it is.
type mysqlConn struct{ db *sql.DB }

func newMySQLDialer(u *url.URL) (func(context.Context) (connection, error), error) {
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

	if cfg.TLS, err = mysqlTLSConfig(u); err != nil {
		return nil, err
	}

	connector, err := mysql.NewConnector(cfg)
	return func(ctx context.Context) (connection, error) {
		db := sql.OpenDB(connector)
		if err := db.PingContext(ctx); err != nil {
			_ = db.Close() // it has no connection
			return nil, err
		}

		return mysqlConn{db}, nil
	}, err
}

// mysqlTLSConfig gives sslmode and sslrootcert the meaning that they have for PostgreSQL.
func mysqlTLSConfig(u *url.URL) (*tls.Config, error) {
	options := u.Query()
	mode := options.Get("sslmode")
	caFile := options.Get("sslrootcert")
	options.Del("sslmode")
	options.Del("sslrootcert")
	switch {
	case len(options) > 0 || (mode != "disable" && mode != "verify-full"):
		return nil, errors.New("invalid database address: MySQL supports only sslmode=verify-full or disable, and sslrootcert")
	case mode == "disable":
		return nil, nil
	case caFile == "":
		return &tls.Config{ServerName: u.Hostname()}, nil
	}

	text, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s does not contain a PEM certificate", caFile)
	}

	return &tls.Config{ServerName: u.Hostname(), RootCAs: roots}, nil
}

func (m mysqlConn) query(
	ctx context.Context,
	statement string,
	onHeader func([]resultColumn) error,
	onRow func([][]byte) error,
) error {
	err := m.runQuery(ctx, statement, onHeader, onRow)
	if serverErr, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return redactDataError(string(serverErr.SQLState[:]), err)
	}

	return err
}

func (m mysqlConn) runQuery(
	ctx context.Context,
	statement string,
	onHeader func([]resultColumn) error,
	onRow func([][]byte) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // after a failure, this ends the transaction without reading the rest

	tx, err := m.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted, ReadOnly: true})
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
	rows, err := tx.QueryContext(ctx, statement)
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
		scanTargets[i] = &values[i]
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

	return tx.Rollback()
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

func (m mysqlConn) close() { _ = m.db.Close() } // nothing was written
