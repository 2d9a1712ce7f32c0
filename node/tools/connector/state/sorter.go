package state

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
)

// A Sorter sorts rows by key in little memory. Keys are digests, so their first bits spread the
// rows evenly over buckets, and one bucket fits into memory: 2 MB for ten million rows. A full
// buffer goes to a temporary file.
type Sorter struct {
	spillFile *spill.File
	buckets   [1 << bucketBits]spill.Bucket // of rows, each prefixed with its four-byte length
	rowCount  int
}

const (
	bucketBits        = 9
	bucketBufferBytes = 8 << 10
	lengthPrefixBytes = 4
)

// Len returns the number of rows that have been added.
func (s *Sorter) Len() int { return s.rowCount }

// Add adds a copy of r.
func (s *Sorter) Add(r *rules.Row) error {
	leadingBits := binary.BigEndian.Uint16(r.Key[:]) >> (16 - bucketBits)
	b := &s.buckets[leadingBits]

	start := len(b.Buffer)
	b.Buffer = append(b.Buffer, 0, 0, 0, 0) // room for the length, which is not known yet
	b.Buffer = appendRow(b.Buffer, r)
	rowBytes := len(b.Buffer) - start - lengthPrefixBytes
	binary.BigEndian.PutUint32(b.Buffer[start:], uint32(rowBytes))
	s.rowCount++
	if len(b.Buffer) < bucketBufferBytes {
		return nil
	}

	return s.spillFile.Spill(b)
}

// Groups yields the rows of each key, ordered by key and then by insertion. The slice is reused. An
// error ends the sequence.
func (s *Sorter) Groups(ctx context.Context) iter.Seq2[[]rules.Row, error] {
	return func(yield func([]rules.Row, error) bool) {
		var scratch []byte
		var group []rules.Row
		for i := range s.buckets {
			encodedRows, err := s.sortBucket(&s.buckets[i], &scratch)
			if err := errors.Join(err, ctx.Err()); err != nil {
				yield(nil, err)
				return
			}

			for j := range encodedRows {
				r, err := decodeRow(encodedRows[j])
				if err != nil {
					yield(nil, err)
					return
				}

				group = append(group, r)
				isLastOfKey := j+1 == len(encodedRows) || rules.RowKey(encodedRows[j+1]) != r.Key
				if isLastOfKey {
					if !yield(group, nil) {
						return
					}

					group = group[:0]
				}
			}
		}
	}
}

// sortBucket returns the encoded rows of a bucket in order. They point into *scratch, which is
// reused.
func (s *Sorter) sortBucket(b *spill.Bucket, scratch *[]byte) (encodedRows [][]byte, _ error) {
	data := (*scratch)[:0]
	for chunk, err := range s.spillFile.Chunks(b) {
		if err != nil {
			return nil, err
		}

		data = append(data, chunk...)
	}

	*scratch = data
	for len(data) > 0 {
		end := lengthPrefixBytes + binary.BigEndian.Uint32(data)
		encodedRows = append(encodedRows, data[lengthPrefixBytes:end])
		data = data[end:]
	}

	slices.SortFunc(encodedRows, func(a, b []byte) int {
		if order := bytes.Compare(a[:len(rules.RowKey{})], b[:len(rules.RowKey{})]); order != 0 {
			return order
		}

		// Rows with the same key keep the order of their insertion. All are slices of one array, so the earlier
		// row has the larger capacity.
		return cap(b) - cap(a)
	})

	return encodedRows, nil
}

// Close removes the temporary file.
func (s *Sorter) Close() { s.spillFile.Close() }
