package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
)

// A Share is the rows of one authority in a Snapshot.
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

// Visit calls visit with each row, in the order of the table. The Row is reused. Calls may run concurrently.
func (s Share) Visit(ctx context.Context, visit func(*source.Row) error) error {
	if s.RowCount == 0 {
		return nil
	}

	for data, err := range s.spillFile.Chunks(s.bucket) {
		if err != nil {
			return fmt.Errorf("the saved copy of the table is unreadable: %w", err)
		}

		if err := visitRows(ctx, data, visit); err != nil {
			return err
		}
	}

	return nil
}

// visitRows calls visit with each row that is encoded in data. The Row is reused.
func visitRows(ctx context.Context, data []byte, visit func(*source.Row) error) error {
	decoder := sourceRowDecoder{data: data, text: string(data)}
	var row source.Row
	for len(decoder.data) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}

		if !decoder.decode(&row) {
			return errors.New("the saved copy of the table is corrupt")
		}

		if err := visit(&row); err != nil {
			if row.Line > 0 {
				return fmt.Errorf("line %d: %w", row.Line, err)
			}

			return err
		}
	}

	return nil
}

// savedFieldCount is the number of fields that a share keeps. The later ones are not for the authority.
const savedFieldCount = int(source.ColumnAuthority)

// The flags of an encoded source row.
const (
	hasChangedColumnFlag = 1 << iota
	isMalformedFlag
)

// appendSourceRow encodes what an authority needs of a row: three varints, and the length-prefixed fields.
func appendSourceRow(b []byte, row *source.Row) []byte {
	var flags uint64
	if row.HasChangedColumn {
		flags |= hasChangedColumnFlag
	}

	if row.Malformed {
		flags |= isMalformedFlag
	}

	b = binary.AppendUvarint(b, flags)
	b = binary.AppendUvarint(b, uint64(row.Line))
	b = binary.AppendUvarint(b, uint64(row.SpellingChecksum))
	for _, field := range row.Fields[:savedFieldCount] {
		b = append(binary.AppendUvarint(b, uint64(len(field))), field...)
	}

	return b
}

// A sourceRowDecoder reads the output of appendSourceRow.
type sourceRowDecoder struct {
	data      []byte
	text      string // a copy of data, so that the fields need no allocations of their own
	isCorrupt bool
}

// decode overwrites row with the next row. It reports false if the data is corrupt.
func (d *sourceRowDecoder) decode(row *source.Row) bool {
	flags := d.readUvarint()
	row.HasChangedColumn = flags&hasChangedColumnFlag != 0
	row.Malformed = flags&isMalformedFlag != 0
	row.Line = int(d.readUvarint())
	row.SpellingChecksum = uint32(d.readUvarint())
	for i := range savedFieldCount {
		row.Fields[i] = d.readString()
	}

	return !d.isCorrupt
}

func (d *sourceRowDecoder) readString() string {
	size := d.readUvarint()
	if size > uint64(len(d.text)) {
		d.isCorrupt = true
		return ""
	}

	text := d.text[:size]
	d.skip(len(text))
	return text
}

func (d *sourceRowDecoder) readUvarint() uint64 {
	n, size := binary.Uvarint(d.data)
	if size <= 0 {
		d.isCorrupt = true
		return 0
	}

	d.skip(size)
	return n
}

func (d *sourceRowDecoder) skip(size int) {
	d.data = d.data[size:]
	d.text = d.text[size:]
}
