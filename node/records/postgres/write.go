package postgres

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/hutong-project/hutong/node/records/ledger"
)

const (
	uniqueViolation = "23505"
	// maxShuffled bounds the rows that Write holds in memory.
	maxShuffled = 1 << 16
)

// ErrBehind is returned when the database lacks the batches before those of a Write.
var ErrBehind = errors.New("the database has lost records that it had")

// Write adds rows to a shelf, and the batches that they come from to its ledger, in one transaction. It returns the shelf's new marks.
// The rows need no order, and repeated ones add nothing. Write may range over them twice.
func (s *Store) Write(ctx context.Context, shelf ledger.Shelf, rows ledger.Rows, from ledger.Marks) (marks ledger.Marks, _ error) {
	write := func(insert func(context.Context, pgx.Tx, *sealer, ledger.Rows) error) error {
		return s.transact(ctx, func(tx pgx.Tx, key []byte) (err error) {
			sealer := newSealer(key, shelf)
			if err = attach(ctx, tx, shelf.Day); err == nil {
				marks, err = advance(ctx, tx, sealer, from)
			}
			if err != nil {
				return err
			}
			return insert(ctx, tx, sealer, rows)
		})
	}
	err := write(copyFew)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == uniqueViolation {
		err = write(copyAny)
	}
	return marks, err
}

// attach makes a day's partition if there is none. Unlike PARTITION OF, this waits for no backup and holds up no query.
func attach(ctx context.Context, tx pgx.Tx, day ledger.Day) error {
	var exists bool
	err := tx.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL`, partition(day)).Scan(&exists)
	if err == nil && !exists {
		_, err = tx.Exec(ctx, fmt.Sprintf(`CREATE TABLE %[1]s (LIKE hutong_records); ALTER TABLE hutong_records ATTACH PARTITION %[1]s FOR VALUES FROM (%d) TO (%d)`, partition(day), day, day+1))
	}
	return err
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

var columns = []string{"tag", "id", "day", "sealed"}

// copyFew copies new rows straight into their partition. It shuffles them, because a row's rank would reveal the start of its subject.
func copyFew(ctx context.Context, tx pgx.Tx, s *sealer, rows ledger.Rows) error {
	var all []ledger.Row
	for row, err := range rows {
		if all = append(all, row); err != nil {
			return err
		} else if len(all) > maxShuffled {
			return copyAny(ctx, tx, s, rows)
		}
	}
	order := rand.Perm(len(all))
	_, err := tx.CopyFrom(ctx, pgx.Identifier{partition(s.shelf.Day)}, columns, pgx.CopyFromSlice(len(all), func(i int) ([]any, error) {
		return s.columns(&all[order[i]]), nil
	}))
	return err
}

// copyAny is the slower way. It skips the rows that the table has, and lets the database reorder them.
func copyAny(ctx context.Context, tx pgx.Tx, s *sealer, rows ledger.Rows) error {
	if _, err := tx.Exec(ctx, `CREATE TEMPORARY TABLE hutong_incoming (LIKE hutong_records) ON COMMIT DROP`); err != nil {
		return err
	}
	next, stop := iter.Pull2(rows)
	defer stop()
	_, err := tx.CopyFrom(ctx, pgx.Identifier{"hutong_incoming"}, columns, pgx.CopyFromFunc(func() ([]any, error) {
		row, err, more := next()
		if err != nil || !more {
			return nil, err
		}
		return s.columns(&row), nil
	}))
	if err == nil {
		_, err = tx.Exec(ctx, `INSERT INTO `+partition(s.shelf.Day)+` SELECT * FROM hutong_incoming ORDER BY 1 ON CONFLICT DO NOTHING`)
	}
	return err
}
