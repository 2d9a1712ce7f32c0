package connector

import (
	"bytes"
	"context"
	"encoding/binary"
	"iter"
	"os"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

// A sorter sorts rows by key in little memory. Keys are digests, so their first bits spread the
// rows evenly over buckets, and one bucket fits into memory: 2 MB for ten million rows. A full
// buffer goes to a temporary file.
type sorter struct {
	dir      string
	buckets  [1 << bucketBits]bucket
	file     *os.File // nil until a buffer is full
	fileSize int64
	rowCount int
}

const (
	bucketBits  = 9
	bufferBytes = 8 << 10
)

type bucket struct {
	buffer []byte     // rows, each prefixed with its four-byte length
	chunks [][2]int64 // the offsets and lengths of earlier buffers
}

func (s *sorter) add(r *row) (err error) {
	b := &s.buckets[binary.BigEndian.Uint16(r.key[:])>>(16-bucketBits)]
	start := len(b.buffer)
	b.buffer = r.appendTo(append(b.buffer, 0, 0, 0, 0))
	binary.BigEndian.PutUint32(b.buffer[start:], uint32(len(b.buffer)-start-4))
	s.rowCount++
	if len(b.buffer) < bufferBytes {
		return nil
	}

	if s.file == nil {
		if s.file, err = osfile.CreateTemp(s.dir, TempPrefix); err != nil {
			return err
		}
	}

	n, err := s.file.Write(b.buffer)
	b.buffer = b.buffer[:0]
	b.chunks = append(b.chunks, [2]int64{s.fileSize, int64(n)})
	s.fileSize += int64(n)
	return err
}

// groups yields the rows of each key, ordered by key and then by insertion. The slice is reused. An
// error ends the sequence.
func (s *sorter) groups(ctx context.Context) iter.Seq2[[]row, error] {
	return func(yield func([]row, error) bool) {
		var data []byte
		var group []row
		for i := range s.buckets {
			encoded, err := s.sortBucket(&s.buckets[i], &data)
			if err != nil {
				yield(nil, err)
				return
			}

			if err := ctx.Err(); err != nil {
				yield(nil, err)
				return
			}

			for j := range encoded {
				r, err := decodeRow(encoded[j])
				if err != nil {
					yield(nil, err)
					return
				}

				group = append(group, r)
				if j+1 == len(encoded) || rowKey(encoded[j+1]) != r.key {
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
func (s *sorter) sortBucket(b *bucket, scratch *[]byte) (encoded [][]byte, _ error) {
	data := (*scratch)[:0]
	for _, chunk := range b.chunks {
		start := len(data)
		size := int(chunk[1])
		data = slices.Grow(data, size)[:start+size]
		if _, err := s.file.ReadAt(data[start:], chunk[0]); err != nil {
			return nil, err
		}
	}

	data = append(data, b.buffer...)
	*scratch = data
	for len(data) > 0 {
		end := 4 + binary.BigEndian.Uint32(data)
		encoded = append(encoded, data[4:end])
		data = data[end:]
	}

	slices.SortFunc(encoded, func(a, b []byte) int {
		if order := bytes.Compare(a[:len(rowKey{})], b[:len(rowKey{})]); order != 0 {
			return order
		}

		return cap(b) - cap(a) // an earlier row has more of the array after it
	})

	return encoded, nil
}

// close removes the temporary file. If that fails, the file is removed at the next start.
func (s *sorter) close() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
}
