package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
)

// Find runs a search.
func (s *Store) Find(ctx context.Context, search *row.Search) error {
	return s.transact(ctx, func(tx pgx.Tx, key []byte) error {
		existing, err := partitions(ctx, tx)
		if err != nil {
			return err
		}

		var batch pgx.Batch
		for r := range search.Ranges() {
			if !existing[r.Partition] {
				continue
			}

			cipher := newRowCipher(key, r.Partition)
			var tags [][16]byte
			for day := r.First; day <= r.Last; day++ {
				tags = append(tags, cipher.tag(r.Subject, day))
			}

			batch.Queue(
				`SELECT tag, ciphertext FROM hutong_records WHERE part = $1 AND tag = ANY($2) LIMIT $3`,
				cipher.part,
				tags,
				row.MaxExamined+1,
			).
				Query(func(rows pgx.Rows) error { return cipher.collect(search, r, rows) })
		}

		return tx.SendBatch(ctx, &batch).Close()
	})
}

// collect decrypts and sorts the rows of a range. The database cannot sort them, because it does
// not know their times.
func (s *rowCipher) collect(search *row.Search, r row.Range, from pgx.Rows) error {
	var tag [16]byte
	var encrypted []byte
	var uses []wire.UsageRecord
	damaged := false
	_, err := pgx.ForEachRow(from, []any{&tag, &encrypted}, func() error {
		if u, err := s.open(tag, encrypted); err == nil {
			uses = append(uses, u)
		} else {
			damaged = true
		}

		return nil
	})

	if damaged || len(uses) > row.MaxExamined {
		search.Unread = append(search.Unread, r.Partition)
	}

	uses = row.Newest(uses, row.MaxExamined)
	search.Collect(r, func(yield func(wire.UsageRecord, error) bool) {
		for i := 0; i < len(uses) && yield(uses[i], nil); {
			i++
		}
	})

	return err
}
