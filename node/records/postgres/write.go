package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
)

const uniqueViolation = "23505"

// ErrBehind is returned when the database has fewer writes of a writer than it has confirmed: it
// has returned to a backup.
var ErrBehind = errors.New("the database has lost records that it had")

// A Writer is the store of one node.
type Writer struct {
	ID     int64
	Writes int64 // how many of its writes the database has confirmed
}

// Writes returns how many writes of a writer the database has.
func (s *Store) Writes(ctx context.Context, writer int64) (writes int64, _ error) {
	err := s.pool.QueryRow(
		ctx,
		`SELECT coalesce(max(writes), 0) FROM hutong_records_writers WHERE writer = $1`,
		writer,
	).Scan(&writes)
	return writes, err
}

// Write adds records of one partition and counts the write, in one transaction. It returns the new
// count. Repeated records add nothing.
func (s *Store) Write(ctx context.Context, w Writer, p row.Partition, uses []wire.UsageRecord) (writes int64, _ error) {
	write := func(insert func(context.Context, pgx.Tx, string, pgx.CopyFromSource) error) error {
		return s.transact(ctx, func(tx pgx.Tx, key []byte) error {
			err := tx.QueryRow(
				ctx,
				`INSERT INTO hutong_records_writers AS w VALUES ($1, 1) ON CONFLICT (writer) DO UPDATE SET writes = w.writes + 1 RETURNING writes`,
				w.ID,
			).Scan(&writes)
			if err != nil {
				return err
			} else if writes <= w.Writes {
				return ErrBehind
			} else if err := attach(ctx, tx, p); err != nil {
				return err
			}

			// a row's rank would reveal the start of its subject
			cipher := newRowCipher(key, p)
			order := rand.Perm(len(uses))
			return insert(ctx, tx, tablePrefix+part(p), pgx.CopyFromSlice(len(uses), func(i int) ([]any, error) {
				return cipher.columns(&uses[order[i]]), nil
			}))
		})
	}

	err := write(copyNew)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == uniqueViolation {
		err = write(copyAny)
	}

	return writes, err
}

// attach makes a partition's table if there is none. Unlike PARTITION OF, this waits for no backup
// and holds up no query. All nodes need a new partition at the same moment, so they look again
// under the lock that attaching takes.
func attach(ctx context.Context, tx pgx.Tx, p row.Partition) error {
	table := tablePrefix + part(p)
	for _, statement := range []string{
		`LOCK TABLE ONLY hutong_records IN SHARE UPDATE EXCLUSIVE MODE`,
		fmt.Sprintf(
			`CREATE TABLE %[1]s (LIKE hutong_records); ALTER TABLE hutong_records ATTACH PARTITION %[1]s FOR VALUES IN ('%s')`,
			table,
			part(p),
		),
	} {
		var exists bool
		if err := tx.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL`, table).Scan(&exists); err != nil || exists {
			return err
		}

		if _, err := tx.Exec(ctx, statement); err != nil {
			return err
		}
	}

	return nil
}

// copyNew copies rows straight into their table. It fails if the table has one of them.
func copyNew(ctx context.Context, tx pgx.Tx, table string, rows pgx.CopyFromSource) error {
	_, err := tx.CopyFrom(ctx, pgx.Identifier{table}, []string{"tag", "id", "part", "ciphertext"}, rows)
	return err
}

// copyAny is the slower way. It skips the rows that the table has.
func copyAny(ctx context.Context, tx pgx.Tx, table string, rows pgx.CopyFromSource) error {
	_, err := tx.Exec(ctx, `CREATE TEMPORARY TABLE hutong_incoming (LIKE hutong_records) ON COMMIT DROP`)
	if err == nil {
		err = copyNew(ctx, tx, "hutong_incoming", rows)
	}

	if err == nil {
		_, err = tx.Exec(ctx, `INSERT INTO `+table+` SELECT * FROM hutong_incoming ORDER BY 1 ON CONFLICT DO NOTHING`)
	}

	return err
}
