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

// ErrWritesLost is returned when the database has fewer writes from a writer than it has confirmed,
// which means that it was restored from a backup.
var ErrWritesLost = errors.New("the database has lost previously stored records")

// A WriterState identifies the store of one node, and says how many of its writes the database has
// confirmed.
type WriterState struct {
	ID              int64
	ConfirmedWrites int64
}

// WriteCount returns how many writes from a writer the database has.
func (s *Store) WriteCount(ctx context.Context, writerID int64) (count int64, _ error) {
	err := s.pool.QueryRow(ctx, `SELECT coalesce(max(writes), 0) FROM hutong_records_writers WHERE writer = $1`,
		writerID).Scan(&count)
	return count, err
}

// Write adds records of one partition and counts the write, in one transaction. It returns the new
// count. Duplicate records are ignored.
func (s *Store) Write(
	ctx context.Context,
	w WriterState,
	partition row.Partition,
	records []wire.UsageRecord,
) (writeCount int64, _ error) {
	write := func(insert func(context.Context, pgx.Tx, string, pgx.CopyFromSource) error) error {
		return s.withTx(ctx, func(tx pgx.Tx, masterKey []byte) error {
			err := tx.QueryRow(ctx,
				`INSERT INTO hutong_records_writers AS w VALUES ($1, 1) ON CONFLICT (writer) DO UPDATE SET writes = w.writes + 1 RETURNING writes`,
				w.ID).Scan(&writeCount)
			if err != nil {
				return err
			} else if writeCount <= w.ConfirmedWrites {
				return ErrWritesLost
			} else if err := ensurePartition(ctx, tx, partition); err != nil {
				return err
			}

			// Shuffle the rows, because a row's position would reveal the first bytes of its
			// subject.
			cipher := newRowCipher(masterKey, partition)
			order := rand.Perm(len(records))
			return insert(
				ctx,
				tx,
				tablePrefix+partitionName(partition),
				pgx.CopyFromSlice(len(records), func(i int) ([]any, error) {
					return cipher.encryptRow(&records[order[i]]), nil
				}),
			)
		})
	}

	err := write(copyDirect)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == uniqueViolation {
		err = write(copySkippingDuplicates)
	}

	return writeCount, err
}

// ensurePartition creates and attaches a partition's table if it does not exist. Unlike PARTITION
// OF, this neither waits for a backup nor blocks queries. All nodes need a new partition at the
// same moment, so they check again while holding the lock that attaching requires.
func ensurePartition(ctx context.Context, tx pgx.Tx, p row.Partition) error {
	table := tablePrefix + partitionName(p)
	for _, statement := range []string{
		`LOCK TABLE ONLY hutong_records IN SHARE UPDATE EXCLUSIVE MODE`,
		fmt.Sprintf(
			`CREATE TABLE %[1]s (LIKE hutong_records); ALTER TABLE hutong_records ATTACH PARTITION %[1]s FOR VALUES IN ('%s')`,
			table, partitionName(p)),
	} {
		var exists bool
		if err := tx.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL`, table).Scan(&exists); err != nil {
			return err
		}

		if exists {
			return nil
		}

		if _, err := tx.Exec(ctx, statement); err != nil {
			return err
		}
	}

	return nil
}

// copyDirect copies rows straight into their table. It fails if the table already has any of them.
func copyDirect(ctx context.Context, tx pgx.Tx, table string, rows pgx.CopyFromSource) error {
	_, err := tx.CopyFrom(ctx, pgx.Identifier{table}, []string{"tag", "id", "part", "ciphertext"}, rows)
	return err
}

// copySkippingDuplicates is slower than copyDirect, but skips the rows that the table already has.
func copySkippingDuplicates(ctx context.Context, tx pgx.Tx, table string, rows pgx.CopyFromSource) error {
	_, err := tx.Exec(ctx, `CREATE TEMPORARY TABLE hutong_incoming (LIKE hutong_records) ON COMMIT DROP`)
	if err != nil {
		return err
	}

	if err := copyDirect(ctx, tx, "hutong_incoming", rows); err != nil {
		return err
	}

	_, err = tx.Exec(ctx, `INSERT INTO `+table+` SELECT * FROM hutong_incoming ORDER BY 1 ON CONFLICT DO NOTHING`)
	return err
}
