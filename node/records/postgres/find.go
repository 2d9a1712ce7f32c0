package postgres

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/trust"
)

// Marks returns the database's ledger.
func (s *Store) Marks(ctx context.Context) (marks ledger.Marks, _ error) {
	err := s.transact(ctx, func(tx pgx.Tx, key []byte) (err error) {
		marks, _, err = readLedger(ctx, tx, key)
		return err
	})
	return marks, err
}

// readLedger returns all marks, and the sealers of their shelves.
func readLedger(ctx context.Context, tx pgx.Tx, key []byte) (marks ledger.Marks, shelves []*sealer, err error) {
	var kind, day int64
	var sealed []byte
	marks = ledger.Marks{}
	rows, _ := tx.Query(ctx, `SELECT id, day, sealed FROM hutong_records WHERE tag = $1`, ledgerTag) // ForEachRow returns the error
	_, err = pgx.ForEachRow(rows, []any{&kind, &day, &sealed}, func() error {
		s := newSealer(key, ledger.Shelf{Kind: ledger.Kind(kind), Day: ledger.Day(day)})
		maps.Copy(marks, s.openMarks(sealed))
		shelves = append(shelves, s)
		return nil
	})
	return marks, shelves, err
}

// Find answers a query, and returns what the database held before it searched.
func (s *Store) Find(ctx context.Context, q *wire.UseQuery) (f ledger.Found, marks ledger.Marks, _ error) {
	err := s.transact(ctx, func(tx pgx.Tx, key []byte) (err error) {
		var shelves []*sealer
		if marks, shelves, err = readLedger(ctx, tx, key); err != nil {
			return err
		}
		var batch pgx.Batch
		for _, s := range shelves {
			for _, subject := range ledger.Subjects(q, s.shelf.Kind) {
				if s.shelf.Concerns(q) {
					batch.Queue(`SELECT sealed FROM hutong_records WHERE tag = $1 AND day = $2 LIMIT $3`, s.tag(subject[:]), int32(s.shelf.Day), ledger.MaxExamined+1).
						Query(func(rows pgx.Rows) error { return s.collect(&f, q, subject, rows) })
				}
			}
		}
		return tx.SendBatch(ctx, &batch).Close()
	})
	return f, marks, err
}

// collect decrypts and sorts the rows of one subject. The database cannot sort them, because it does not know their times.
func (s *sealer) collect(f *ledger.Found, q *wire.UseQuery, subject trust.Subject, from pgx.Rows) error {
	var sealed []byte
	var rows []ledger.Row
	var damage error
	tag := s.tag(subject[:])
	_, err := pgx.ForEachRow(from, []any{&sealed}, func() error {
		row, err := s.open(tag, sealed)
		if damage = cmp.Or(damage, err); err == nil {
			rows = append(rows, row)
		}
		return nil
	})
	if damage != nil || len(rows) > ledger.MaxExamined {
		f.Unread = append(f.Unread, s.shelf)
	}
	slices.SortFunc(rows, func(a, b ledger.Row) int { return a.Key.Compare(b.Key) })
	rows = slices.CompactFunc(rows, func(a, b ledger.Row) bool { return a.Key == b.Key })
	f.Collect(q, s.shelf, subject, func(yield func(ledger.Row, error) bool) {
		for i := 0; i < len(rows) && yield(rows[i], nil); {
			i++
		}
	})
	f.Uses = ledger.Newest(f.Uses, q.Limit)
	return err
}
