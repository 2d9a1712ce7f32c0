package snapshot

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
)

// A Share is the rows of one authority in a Snapshot. They are numbered from 0, in the order in which its methods
// yield them. Calls may run concurrently.
type Share struct {
	*Snapshot
	RowCount int
	HasPaths bool // some row needs its file to be read

	bucket *spill.Bucket // nil if there are no rows
}

// ShareOf returns the share of the authority with the given code, which may have no rows.
func (s *Snapshot) ShareOf(code string) Share {
	if share := s.shares[code]; share != nil {
		return *share
	}

	return Share{Snapshot: s}
}

// A share's buffer starts small, because a table may have 10,000 authorities. It grows by a byte for each row,
// because each write is a system call.
const (
	minBufferBytes = 4 << 10
	maxBufferBytes = 64 << 10
)

// add saves the first fieldCount fields of a row.
func (s *Share) add(row *source.Row, fieldCount int) error {
	s.RowCount++
	if row.Fields[source.ColumnPath] != "" && row.Fields[source.ColumnDigest] == "" {
		s.HasPaths = true
	}

	s.bucket.Buffer = appendSavedRow(s.bucket.Buffer, row, fieldCount)
	if len(s.bucket.Buffer) < min(minBufferBytes+s.RowCount, maxBufferBytes) {
		return nil
	}

	return explainSpillError(s.spillFile.Spill(s.bucket))
}

// Visit calls visit with each row. The Row is reused.
func (s Share) Visit(ctx context.Context, visit func(*source.Row) error) error {
	return s.VisitSelected(ctx, func(int) bool { return true }, visit)
}

// VisitSelected is Visit for the rows whose numbers are selected. The others cost next to nothing.
func (s Share) VisitSelected(ctx context.Context, isSelected func(int) bool, visit func(*source.Row) error) error {
	var row source.Row
	return s.forEachSavedRow(ctx, func(number int, saved savedRow) error {
		if !isSelected(number) {
			return nil
		}

		if err := ctx.Err(); err != nil { // a row with a path may take long
			return err
		}

		if err := saved.decode(&row); err != nil {
			return err
		}

		err := visit(&row)
		if err != nil && row.Line > 0 {
			return fmt.Errorf("line %d: %w", row.Line, err)
		}

		return err
	})
}

// VisitFingerprints calls visit with the number and the source.Row.Fingerprint of each row.
func (s Share) VisitFingerprints(ctx context.Context, visit func(number int, fingerprint uint64)) error {
	return s.forEachSavedRow(ctx, func(number int, saved savedRow) error {
		visit(number, saved.fingerprint())
		return nil
	})
}

// forEachSavedRow calls visit with each row as it is in the temporary file. visit must not retain the row.
func (s Share) forEachSavedRow(ctx context.Context, visit func(number int, _ savedRow) error) error {
	if s.RowCount == 0 {
		return nil
	}

	number := 0
	for data, err := range s.spillFile.Chunks(s.bucket) {
		if err != nil {
			return fmt.Errorf("the saved copy of the table is unreadable: %w", err)
		}

		if err := ctx.Err(); err != nil {
			return err
		}

		for ; len(data) > 0; number++ {
			var saved savedRow
			if saved, data, err = cutSavedRow(data); err != nil {
				return err
			}

			if err := visit(number, saved); err != nil {
				return err
			}
		}
	}

	return nil
}
