// Package postgres stores records of use in PostgreSQL 13 or later, in one table with a partition for each day.
//
// Rows are encrypted, and found by a tag that changes every day. The database's administrator sees how many rows arrive when, and which rows
// of one day and kind belong together, but no subject, place, office or result. Each day's ledger is a row of its partition, so a database
// that has lost a day or returned to a backup says so itself. See docs/formats/records.md.
package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

const schemaVersion = 1

const schema = `
CREATE TABLE hutong_records_schema (version integer PRIMARY KEY, keys bytea[] NOT NULL);
CREATE TABLE hutong_records (tag uuid, id bigint, day integer, sealed bytea NOT NULL, PRIMARY KEY (tag, id, day)) PARTITION BY RANGE (day)`

var (
	// ErrAddress is returned for a malformed address. It does not repeat the address, which may have a password.
	ErrAddress = errors.New("want an address such as postgres://hutong@db.example/records?sslmode=verify-full, and readable files where it names any")
	// ErrSchema is returned when the tables are of another version.
	ErrSchema = errors.New("the database has another version of the schema")
	// ErrKey is returned when the database belongs to another cluster, or its secret is no longer listed.
	ErrKey = errors.New("neither keys.secret nor keys.earlierSecrets opens the key of the database")
)

// A Store is safe for concurrent use, also by several nodes. It keeps no state, so the database may be replaced at any time.
type Store struct {
	pool    *pgxpool.Pool
	secrets []*sm4.Cipher
}

// New returns a store that connects when it is used. secrets derive from the cluster's secrets, and encrypt the key of the rows. Its only
// error is ErrAddress.
func New(address string, secrets [][sm4.KeySize]byte) (*Store, error) {
	cfg, err := pgxpool.ParseConfig(address)
	if err != nil || strings.Contains(cfg.ConnConfig.Database, "@") { // the rest of a password that is not escaped
		return nil, ErrAddress
	}
	cfg.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		if again, err := pgx.ParseConfig(address); err == nil { // the passfile may have changed
			c.Password = again.Password
		}
		return nil
	}
	if cfg.ConnConfig.ConnectTimeout == 0 {
		cfg.ConnConfig.ConnectTimeout = 5 * time.Second
	}
	s := new(Store)
	for _, secret := range secrets {
		s.secrets = append(s.secrets, sm4.New(secret))
	}
	if s.pool, err = pgxpool.NewWithConfig(context.Background(), cfg); err != nil {
		return nil, ErrAddress
	}
	return s, nil
}

// Check returns an error if the address is malformed or its passfile is unreadable. It does not connect.
func Check(address string) error {
	s, err := New(address, nil)
	if err != nil {
		return err
	}
	s.Close()
	if u, malformed := url.Parse(address); malformed == nil && u.Query().Has("passfile") {
		_, err = os.ReadFile(u.Query().Get("passfile")) // the driver would go on without a password
	}
	return err
}

// Close waits for running calls.
func (s *Store) Close() { s.pool.Close() }

// Prepare creates the tables if there are none, and lets each of the secrets open the key.
func (s *Store) Prepare(ctx context.Context) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var exists bool
		if err := tx.QueryRow(ctx, `SELECT to_regclass('hutong_records_schema') IS NOT NULL`).Scan(&exists); err != nil {
			return err
		}
		key, lacking := make([]byte, 32), s.secrets
		var err error
		if exists {
			key, lacking, err = s.key(ctx, tx)
		} else { // of two nodes that do this at once, one fails
			_, _ = rand.Read(key)
			_, err = tx.Exec(ctx, fmt.Sprintf(`%s; INSERT INTO hutong_records_schema VALUES (%d, '{}')`, schema, schemaVersion))
		}
		for i := 0; i < len(lacking) && err == nil; i++ {
			_, err = tx.Exec(ctx, `UPDATE hutong_records_schema SET keys = array_append(keys, $1)`, lacking[i].Seal(key, nil))
		}
		return err
	})
}

// key returns the key of the rows, and the secrets that do not open it.
func (s *Store) key(ctx context.Context, tx pgx.Tx) (key []byte, lacking []*sm4.Cipher, _ error) {
	var version int
	var sealed [][]byte
	if err := tx.QueryRow(ctx, `SELECT version, keys FROM hutong_records_schema`).Scan(&version, &sealed); err != nil {
		return nil, nil, err
	}
	if version != schemaVersion {
		return nil, nil, fmt.Errorf("%w: %d, want %d", ErrSchema, version, schemaVersion)
	}
secrets:
	for _, secret := range s.secrets {
		for _, one := range sealed {
			if opened, err := secret.Open(one, nil); err == nil {
				key = opened
				continue secrets
			}
		}
		lacking = append(lacking, secret)
	}
	if key == nil {
		return nil, nil, ErrKey
	}
	return key, lacking, nil
}

// transact runs f in a transaction, with the key of the rows. The locks of a node that vanishes end after a minute.
func (s *Store) transact(ctx context.Context, f func(tx pgx.Tx, key []byte) error) error {
	const begin = `BEGIN; SET LOCAL jit = off; SET LOCAL lock_timeout = '5s'; SET LOCAL idle_in_transaction_session_timeout = '1min'`
	return pgx.BeginTxFunc(ctx, s.pool, pgx.TxOptions{BeginQuery: begin}, func(tx pgx.Tx) error {
		key, _, err := s.key(ctx, tx)
		if err != nil {
			return err
		}
		return f(tx, key)
	})
}

const partitionPrefix = "hutong_records_"

func partition(day ledger.Day) string { return fmt.Sprint(partitionPrefix, day) }

// Expire drops the partitions whose last second is older than keep, both before day and by the database's own clock.
func (s *Store) Expire(ctx context.Context, day ledger.Day, keep time.Duration) error {
	return s.transact(ctx, func(tx pgx.Tx, _ []byte) error {
		var now time.Time
		var names []string
		err := tx.QueryRow(ctx, `SELECT now(), array(SELECT inhrelid::regclass::text FROM pg_inherits WHERE inhparent = 'hutong_records'::regclass)`).Scan(&now, &names)
		for _, name := range names {
			n, malformed := strconv.ParseUint(strings.TrimPrefix(name, partitionPrefix), 10, 32)
			if d := ledger.Day(n); err == nil && malformed == nil && d < day && int64(d.Last()) < now.Add(-keep).Unix() {
				_, err = tx.Exec(ctx, `SET LOCAL lock_timeout = '200ms'; DROP TABLE `+partition(d)) // queries wait behind it
			}
		}
		return err
	})
}
