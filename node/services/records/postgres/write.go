package postgres

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/hutong-project/hutong/node/services/records/ledger"
)

const uniqueViolation = "23505"

// ErrBehind is returned when the database lacks the batches before those of a Write.
var ErrBehind = errors.New("the database has lost records that it had")

// Write adds rows to a shelf, and the batches that they come from to its ledger, in one transaction. It returns the shelf's new marks.
// The rows need no order, and repeated ones add nothing. Write may range over them twice.
func (s *Store) Write(ctx context.Context, shelf ledger.Shelf, rows ledger.Rows, from ledger.Marks) (marks ledger.Marks, _ error) {
	// This locks the whole table, so it has a short transaction of its own.
	err := s.transact(ctx, func(tx pgx.Tx, _ []byte) error {
		_, err := tx.Exec(ctx, fmt.Sprintf(`CREATE TABLE IF NOT EXISTS %s PARTITION OF hutong_records FOR VALUES FROM (%d) TO (%d)`, partition(shelf.Day), shelf.Day, shelf.Day+1))
		return err
	})
	if err != nil {
		return nil, err
	}
	write := func(insert func(context.Context, pgx.Tx, string, pgx.CopyFromSource) error) error {
		return s.transact(ctx, func(tx pgx.Tx, key []byte) (err error) {
			sealer := newSealer(key, shelf)
			if marks, err = advance(ctx, tx, sealer, from); err != nil {
				return err
			}
			next, stop := iter.Pull2(rows)
			defer stop()
			return insert(ctx, tx, partition(shelf.Day), pgx.CopyFromFunc(func() ([]any, error) {
				row, err, more := next()
				if err != nil || !more {
					return nil, err
				}
				return sealer.columns(&row), nil
			}))
		})
	}
	err = write(copyRows)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == uniqueViolation {
		err = write(copyNewRows)
	}
	return marks, err
}

// advance locks and updates the ledger of a shelf.
func advance(ctx context.Context, tx pgx.Tx, s *sealer, from ledger.Marks) (ledger.Marks, error) {
	table, id := partition(s.shelf.Day), int64(s.shelf.Kind)
	var sealed []byte
	err := tx.QueryRow(ctx, `INSERT INTO `+table+` AS t VALUES ($1, $2, $3, '') ON CONFLICT (tag, id, day) DO UPDATE SET sealed = t.sealed RETURNING sealed`,
		ledgerTag, id, int32(s.shelf.Day)).Scan(&sealed)
	if err != nil {
		return nil, err
	}
	marks := s.openMarks(sealed)
	for stream, m := range from {
		if m.Dropped > marks[stream].Held {
			return nil, ErrBehind
		}
		marks[stream] = marks[stream].Holding(m)
	}
	_, err = tx.Exec(ctx, `UPDATE `+table+` SET sealed = $3 WHERE tag = $1 AND id = $2`, ledgerTag, id, s.sealMarks(marks))
	return marks, err
}

func copyRows(ctx context.Context, tx pgx.Tx, table string, rows pgx.CopyFromSource) error {
	_, err := tx.CopyFrom(ctx, pgx.Identifier{table}, []string{"tag", "id", "day", "sealed"}, rows)
	return err
}

// copyNewRows is the slower way, which skips the rows that the table has.
func copyNewRows(ctx context.Context, tx pgx.Tx, table string, rows pgx.CopyFromSource) error {
	if _, err := tx.Exec(ctx, `CREATE TEMPORARY TABLE hutong_incoming (LIKE `+table+`) ON COMMIT DROP`); err != nil {
		return err
	}
	if err := copyRows(ctx, tx, "hutong_incoming", rows); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `INSERT INTO `+table+` SELECT * FROM hutong_incoming ON CONFLICT DO NOTHING`)
	return err
}
