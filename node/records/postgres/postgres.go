// Package postgres stores usage records in PostgreSQL 13 or later, in one partitioned table. Nodes
// do not replicate their records, so this is how a province makes them survive the loss of a node's
// disk.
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
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/security/dbtls"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

const schemaVersion = 1

const schema = `
CREATE TABLE hutong_records_schema (version integer PRIMARY KEY, keys bytea[] NOT NULL);
CREATE TABLE hutong_records_writers (writer bigint PRIMARY KEY, writes bigint NOT NULL);
CREATE TABLE hutong_records (tag uuid, id bigint, part text, ciphertext bytea NOT NULL, PRIMARY KEY (tag, id, part)) PARTITION BY LIST (part)`

// closeTimeout limits how long Close waits for the connections to close.
const closeTimeout = time.Second

var (
	// ErrInvalidAddress is returned for a malformed address. It does not quote the address, which
	// may contain a password.
	ErrInvalidAddress = errors.New("invalid address: expected a URL such as postgres://hutong@db.example/records?sslmode=verify-full, and any files that it names must be readable")
	// ErrSchemaVersion is returned when the tables have a different schema version.
	ErrSchemaVersion = errors.New("database schema version mismatch")
	// ErrNoMatchingSecret is returned when the database belongs to another cluster, or its secret
	// is no longer listed.
	ErrNoMatchingSecret = errors.New("none of this node's secret-N.pem files can decrypt the database's key")
)

// A Store is safe for concurrent use, also by several nodes. It keeps no state, so the database may
// be replaced at any time.
type Store struct {
	pool         *pgxpool.Pool
	wrappingKeys []*sm4.Cipher
}

// New returns a store that connects on first use. The secrets are derived from the cluster's
// secrets and are used to encrypt the rows' master key. dbtls.SetMode decides whether TLS is
// required. The only possible error is ErrInvalidAddress.
func New(address string, secrets [][sm4.KeySize]byte) (*Store, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme == "" {
		return nil, ErrInvalidAddress
	}

	dbtls.SetMode(u)
	roots, err := dbtls.TakeRoots(u)
	if err != nil {
		return nil, ErrInvalidAddress
	}

	address = u.String()
	cfg, err := pgxpool.ParseConfig(address)
	// An @ here is the remainder of an unescaped password.
	if err != nil || strings.Contains(cfg.ConnConfig.Database, "@") {
		return nil, ErrInvalidAddress
	}

	dbtls.UseRoots(&cfg.ConnConfig.Config, roots)
	cfg.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		if reparsed, err := pgx.ParseConfig(address); err == nil { // the passfile may have changed
			c.Password = reparsed.Password
		}

		return nil
	}

	if cfg.ConnConfig.ConnectTimeout == 0 {
		cfg.ConnConfig.ConnectTimeout = 5 * time.Second
	}

	s := new(Store)
	for _, secret := range secrets {
		s.wrappingKeys = append(s.wrappingKeys, sm4.New(secret))
	}

	if s.pool, err = pgxpool.NewWithConfig(context.Background(), cfg); err != nil {
		return nil, ErrInvalidAddress
	}

	return s, nil
}

// CheckAddress returns an error if the address is malformed or its passfile is unreadable. It does
// not connect.
func CheckAddress(address string) error {
	s, err := New(address, nil)
	if err != nil {
		return err
	}

	s.Close()
	if u, parseErr := url.Parse(address); parseErr == nil && u.Query().Has("passfile") {
		// Otherwise the driver would continue without a password.
		_, err = userfile.Read(u.Query().Get("passfile"), userfile.MaxSmallBytes)
	}

	return err
}

// Close closes the connections, waiting at most a second. The driver alone would wait 15 s for a
// server that hangs.
func (s *Store) Close() {
	done := make(chan struct{})
	go func() {
		s.pool.Close()
		close(done)
	}()

	select {
	case <-done:
	case <-time.After(closeTimeout):
	}
}

// EnsureSchema creates the tables if they do not exist, and ensures that each of the secrets can
// decrypt the master key.
func (s *Store) EnsureSchema(ctx context.Context) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var exists bool
		const schemaExistsQuery = `SELECT to_regclass('hutong_records_schema') IS NOT NULL`
		if err := tx.QueryRow(ctx, schemaExistsQuery).Scan(&exists); err != nil {
			return err
		}

		masterKey := make([]byte, 32)
		unusedWrappingKeys := s.wrappingKeys
		var err error
		if exists {
			masterKey, unusedWrappingKeys, err = s.loadMasterKey(ctx, tx)
		} else { // if two nodes do this at once, one of them fails
			_, _ = rand.Read(masterKey)
			_, err = tx.Exec(
				ctx,
				fmt.Sprintf(`%s; INSERT INTO hutong_records_schema VALUES (%d, '{}')`, schema, schemaVersion),
			)
		}

		for i := 0; i < len(unusedWrappingKeys) && err == nil; i++ {
			_, err = tx.Exec(ctx, `UPDATE hutong_records_schema SET keys = array_append(keys, $1)`,
				unusedWrappingKeys[i].Encrypt(masterKey, nil))
		}

		return err
	})
}

// loadMasterKey returns the rows' master key, and the secrets that cannot decrypt it.
func (s *Store) loadMasterKey(
	ctx context.Context,
	tx pgx.Tx,
) (masterKey []byte, unusedWrappingKeys []*sm4.Cipher, _ error) {
	var version int
	var wrappedKeys [][]byte
	err := tx.QueryRow(ctx, `SELECT version, keys FROM hutong_records_schema`).Scan(&version, &wrappedKeys)
	if err != nil {
		return nil, nil, err
	}

	if err := trust.CheckVersion("hutong_records_schema", version, schemaVersion); err != nil {
		return nil, nil, fmt.Errorf("%w: %v", ErrSchemaVersion, err)
	}

secrets:
	for _, secret := range s.wrappingKeys {
		for _, wrappedKey := range wrappedKeys {
			if plaintext, err := secret.Decrypt(wrappedKey, nil); err == nil {
				masterKey = plaintext
				continue secrets
			}
		}

		unusedWrappingKeys = append(unusedWrappingKeys, secret)
	}

	if masterKey == nil {
		return nil, nil, ErrNoMatchingSecret
	}

	return masterKey, unusedWrappingKeys, nil
}

// withTx runs f in a transaction and passes it the master key. If a node disappears, its locks are
// released after a minute.
func (s *Store) withTx(ctx context.Context, f func(tx pgx.Tx, masterKey []byte) error) error {
	const beginQuery = `BEGIN; SET LOCAL jit = off; SET LOCAL lock_timeout = '5s'; SET LOCAL idle_in_transaction_session_timeout = '1min'`
	return pgx.BeginTxFunc(ctx, s.pool, pgx.TxOptions{BeginQuery: beginQuery}, func(tx pgx.Tx) error {
		masterKey, _, err := s.loadMasterKey(ctx, tx)
		if err != nil {
			return err
		}

		return f(tx, masterKey)
	})
}

const tablePrefix = "hutong_records_"

// partitionName returns the value of the part column for a partition.
func partitionName(p row.Partition) string { return fmt.Sprintf("%c%d", p.Kind, p.First) }

// listPartitions returns the partitions that have a table.
func listPartitions(ctx context.Context, tx pgx.Tx) (map[row.Partition]bool, error) {
	var names []string
	err := tx.QueryRow(ctx,
		`SELECT array(SELECT relname::text FROM pg_inherits JOIN pg_class ON oid = inhrelid WHERE inhparent = 'hutong_records'::regclass)`).Scan(&names)
	partitions := map[row.Partition]bool{}
	for _, name := range names {
		var p row.Partition
		if _, parseErr := fmt.Sscanf(name, tablePrefix+"%c%d", &p.Kind, &p.First); parseErr == nil {
			partitions[p] = true
		}
	}

	return partitions, err
}

// DropExpiredPartitions drops the partitions whose last second is older than the retention of their
// kind, according to both now and the database's own clock. It returns the partitions that it
// dropped.
func (s *Store) DropExpiredPartitions(
	ctx context.Context,
	now trust.Time,
	retention func(row.Kind) time.Duration,
) (dropped []row.Partition, _ error) {
	err := s.withTx(ctx, func(tx pgx.Tx, _ []byte) error {
		var dbNow time.Time
		if err := tx.QueryRow(ctx, `SELECT now()`).Scan(&dbNow); err != nil {
			return err
		}

		partitions, err := listPartitions(ctx, tx)
		for p := range partitions {
			if err == nil && p.LastDay().LastSecond() < min(now, trust.TimeOf(dbNow)).Add(-retention(p.Kind)) {
				// The lock timeout is short, because queries queue up behind the DROP.
				_, err = tx.Exec(
					ctx,
					`SET LOCAL lock_timeout = '200ms'; DROP TABLE IF EXISTS `+tablePrefix+partitionName(p),
				)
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
