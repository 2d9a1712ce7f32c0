// Package postgres stores records of use in PostgreSQL 13 or later, in one partitioned table. Nodes do
// not replicate their records, so this is how a province makes them survive the loss of a node's disk.
//
// The database's administrator is not trusted with their content. Rows are encrypted, and are
// looked up by a keyed tag of the subject that changes every day. The administrator sees how many
// rows arrive when, and which rows of one day and kind concern the same credential, but no subject,
// place, office or result.
//
// The database counts the writes of each node. A node that finds a lower count than it was once
// told knows that the database has been restored from a backup and has lost rows.
//
// # Encryption
//
// Encryption is SM4-GCM, as nonce ‖ ciphertext ‖ tag. The column keys of hutong_records_schema has
// one random key K of 32 bytes, encrypted under the first 16 bytes that each cluster secret derives
// for "hutong/v1/records/PROVINCE". The columns of hutong_records are:
//
//	part        the partition's kind and first day, such as v20811. HMAC-SM3(K, part) gives its keys: 16 bytes E, then 16 bytes M
//	tag         the last byte d of the record's day, and bytes 2 to 16 of HMAC-SM3(M, 12 bytes of the subject ‖ d)
//	id          the first 8 bytes of HMAC-SM3(M, the row's key)
//	ciphertext  under E, with tag as associated data: the last 10 bytes of the key, the value, and zeros up to a multiple of 160 bytes
package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

const schemaVersion = 1

const schema = `
CREATE TABLE hutong_records_schema (version integer PRIMARY KEY, keys bytea[] NOT NULL);
CREATE TABLE hutong_records_writers (writer bigint PRIMARY KEY, writes bigint NOT NULL);
CREATE TABLE hutong_records (tag uuid, id bigint, part text, ciphertext bytea NOT NULL, PRIMARY KEY (tag, id, part)) PARTITION BY LIST (part)`

// closeWithin bounds the wait for the end of the connections.
const closeWithin = time.Second

var (
	// ErrAddress is returned for a malformed address. It does not repeat the address, which may
	// have a password.
	ErrAddress = errors.New(
		"want an address such as postgres://hutong@db.example/records?sslmode=verify-full, and readable files where it names any",
	)
	// ErrSchema is returned when the tables are of another version.
	ErrSchema = errors.New("the database has another version of the schema")
	// ErrKey is returned when the database belongs to another cluster, or its secret is no longer
	// listed.
	ErrKey = errors.New("no secret-N.pem of this node opens the key of the database")
)

// A Store is safe for concurrent use, also by several nodes. It keeps no state, so the database may
// be replaced at any time.
type Store struct {
	pool    *pgxpool.Pool
	secrets []*sm4.Cipher
}

// New returns a store that connects when it is used. secrets derive from the cluster's secrets, and
// encrypt the key of the rows. Its only error is ErrAddress.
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

// Check returns an error if the address is malformed or its passfile is unreadable. It does not
// connect.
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

// Close ends the connections, and waits at most a second for that. The driver would wait 15 s for a
// server that hangs.
func (s *Store) Close() {
	closed := make(chan struct{})
	go func() {
		s.pool.Close()
		close(closed)
	}()

	select {
	case <-closed:
	case <-time.After(closeWithin):
	}
}

// Prepare creates the tables if there are none, and lets each of the secrets open the key.
func (s *Store) Prepare(ctx context.Context) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var exists bool
		const hasSchema = `SELECT to_regclass('hutong_records_schema') IS NOT NULL`
		if err := tx.QueryRow(ctx, hasSchema).Scan(&exists); err != nil {
			return err
		}

		key := make([]byte, 32)
		lacking := s.secrets
		var err error
		if exists {
			key, lacking, err = s.key(ctx, tx)
		} else { // of two nodes that do this at once, one fails
			_, _ = rand.Read(key)
			_, err = tx.Exec(
				ctx,
				fmt.Sprintf(`%s; INSERT INTO hutong_records_schema VALUES (%d, '{}')`, schema, schemaVersion),
			)
		}

		for i := 0; i < len(lacking) && err == nil; i++ {
			_, err = tx.Exec(
				ctx,
				`UPDATE hutong_records_schema SET keys = array_append(keys, $1)`,
				lacking[i].Encrypt(key, nil),
			)
		}

		return err
	})
}

// key returns the key of the rows, and the secrets that do not open it.
func (s *Store) key(ctx context.Context, tx pgx.Tx) (key []byte, lacking []*sm4.Cipher, _ error) {
	var version int
	var encrypted [][]byte
	err := tx.QueryRow(ctx, `SELECT version, keys FROM hutong_records_schema`).Scan(&version, &encrypted)
	if err != nil {
		return nil, nil, err
	}

	if err := trust.CheckVersion("hutong_records_schema", version, schemaVersion); err != nil {
		return nil, nil, fmt.Errorf("%w: %v", ErrSchema, err)
	}

secrets:
	for _, secret := range s.secrets {
		for _, one := range encrypted {
			if opened, err := secret.Decrypt(one, nil); err == nil {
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

// transact runs f in a transaction, with the key of the rows. The locks of a node that vanishes end
// after a minute.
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

const tablePrefix = "hutong_records_"

// part returns the value of a partition in the column of that name.
func part(p row.Partition) string { return fmt.Sprintf("%c%d", p.Kind, p.First) }

// partitions returns the partitions that have a table.
func partitions(ctx context.Context, tx pgx.Tx) (map[row.Partition]bool, error) {
	var names []string
	err := tx.QueryRow(
		ctx,
		`SELECT array(SELECT relname::text FROM pg_inherits JOIN pg_class ON oid = inhrelid WHERE inhparent = 'hutong_records'::regclass)`,
	).Scan(&names)
	all := map[row.Partition]bool{}
	for _, name := range names {
		var p row.Partition
		if _, malformed := fmt.Sscanf(name, tablePrefix+"%c%d", &p.Kind, &p.First); malformed == nil {
			all[p] = true
		}
	}

	return all, err
}

// Expire drops the partitions whose last second is older than the retention of their kind, both at
// now and by the database's own clock. It returns those that it dropped.
func (s *Store) Expire(
	ctx context.Context,
	now trust.Time,
	keep func(row.Kind) time.Duration,
) (dropped []row.Partition, _ error) {
	err := s.transact(ctx, func(tx pgx.Tx, _ []byte) error {
		var theirs time.Time
		if err := tx.QueryRow(ctx, `SELECT now()`).Scan(&theirs); err != nil {
			return err
		}

		all, err := partitions(ctx, tx)
		for p := range all {
			if err == nil && p.Last().Last() < min(now, trust.TimeOf(theirs)).Add(-keep(p.Kind)) {
				// queries wait behind it
				_, err = tx.Exec(ctx, `SET LOCAL lock_timeout = '200ms'; DROP TABLE IF EXISTS `+tablePrefix+part(p))
				dropped = append(dropped, p)
			}
		}

		return err
	})
	if err != nil {
		return nil, err
	}

	return dropped, nil
}
