package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
)

// Find reads the ranges that collector asks for, and passes their rows to collector.
func (s *Store) Find(ctx context.Context, collector *row.Collector) error {
	return s.withTx(ctx, func(tx pgx.Tx, masterKey []byte) error {
		existingPartitions, err := listPartitions(ctx, tx)
		if err != nil {
			return err
		}

		var batch pgx.Batch
		for r := range collector.Ranges() {
			if !existingPartitions[r.Partition] {
				continue
			}

			cipher := newRowCipher(masterKey, r.Partition)
			var tags [][16]byte
			for day := r.FirstDay; day <= r.LastDay; day++ {
				tags = append(tags, cipher.lookupTag(r.Subject, day))
			}

			batch.Queue(`SELECT tag, ciphertext FROM hutong_records WHERE part = $1 AND tag = ANY($2) LIMIT $3`,
				cipher.partitionName, tags, row.MaxScannedRows+1).
				Query(func(rows pgx.Rows) error { return cipher.collectRows(collector, r, rows) })
		}

		return tx.SendBatch(ctx, &batch).Close()
	})
}

// collectRows decrypts and sorts the rows of a range. The database cannot sort them, because it
// does not know their times.
func (c *rowCipher) collectRows(collector *row.Collector, r row.Range, rows pgx.Rows) error {
	var tag [16]byte
	var ciphertext []byte
	var records []wire.UsageRecord
	hasCorruptRow := false
	_, err := pgx.ForEachRow(rows, []any{&tag, &ciphertext}, func() error {
		if u, err := c.decryptRow(tag, ciphertext); err == nil {
			records = append(records, u)
		} else {
			hasCorruptRow = true
		}

		return nil
	})

	if hasCorruptRow || len(records) > row.MaxScannedRows {
		collector.IncompletePartitions = append(collector.IncompletePartitions, r.Partition)
	}

	records = row.NewestRecords(records, row.MaxScannedRows)
	collector.Collect(r, func(yield func(wire.UsageRecord, error) bool) {
		for i := 0; i < len(records) && yield(records[i], nil); {
			i++
		}
	})

	return err
}
