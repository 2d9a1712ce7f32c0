package dayfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/records/ledger"
)

// maxIndex bounds the bytes of an index. It allows files of 50 GB.
const maxIndex = 64 << 20

var decoder, _ = cbor.DecOptions{MaxArrayElements: maxIndex}.DecMode()

// A File keeps a thousandth of its size in memory. It is safe for concurrent use. All its errors wrap ledger.ErrDamaged.
type File struct {
	in    io.ReaderAt
	index index
}

// Open reads the index of a file of size bytes.
func Open(in io.ReaderAt, size int64) (*File, error) {
	f := &File{in: in}
	var tail [4]byte
	if _, err := in.ReadAt(tail[:], max(size-8, 0)); err != nil {
		return nil, errors.Join(ledger.ErrDamaged, err)
	}
	pages := int(binary.BigEndian.Uint32(tail[:]))
	size -= int64(pages) * pageSize
	if size < 8 || size > maxIndex {
		return nil, fmt.Errorf("%w: the file has the wrong size", ledger.ErrDamaged)
	}
	end, err := f.read(pages, int(size))
	if err != nil {
		return nil, err
	}
	if decoder.Unmarshal(end[:len(end)-4], &f.index) != nil || len(f.index.Rows)+len(f.index.Texts) != pages {
		return nil, fmt.Errorf("%w: the index is malformed", ledger.ErrDamaged)
	}
	return f, nil
}

// Shares returns what each sender has in the file. The caller must not change it.
func (f *File) Shares() map[string]Share { return f.index.Shares }

// read returns size bytes from the start of a page, without the checksum that ends them.
func (f *File) read(page, size int) ([]byte, error) {
	b := make([]byte, size)
	if n, err := f.in.ReadAt(b, int64(page)*pageSize); n < size {
		return nil, fmt.Errorf("%w: page %d: %w", ledger.ErrDamaged, page, err)
	}
	if checksum(page, b[:size-4]) != binary.BigEndian.Uint32(b[size-4:]) {
		return nil, fmt.Errorf("%w: page %d has the wrong checksum", ledger.ErrDamaged, page)
	}
	return b[:size-4], nil
}

func (f *File) page(n int) ([]byte, error) {
	b, err := f.read(n, pageSize)
	if err != nil {
		return nil, err
	}
	return b[:min(binary.BigEndian.Uint16(b[pageRoom:]), pageRoom)], nil
}

// seek returns the last page that starts at or before key. It reads pages only where several start alike.
func (f *File) seek(key ledger.Key) int {
	start := binary.BigEndian.Uint32(key[:])
	return max(0, sort.Search(len(f.index.Rows), func(n int) bool {
		if f.index.Rows[n] != start {
			return f.index.Rows[n] > start
		}
		page, _ := f.page(n) // Rows then starts earlier, and reports the damage
		c := cursor{rest: page}
		return !c.next() || c.row.Key.Compare(key) > 0
	})-1)
}

// Rows yields the rows with keys from first to last, and an error for each page or row among them that it cannot read.
func (f *File) Rows(first, last ledger.Key) ledger.Rows {
	return func(yield func(ledger.Row, error) bool) {
		texts := map[int][][]byte{}
		for n := f.seek(first); n < len(f.index.Rows) && f.index.Rows[n] <= binary.BigEndian.Uint32(last[:]); n++ {
			page, err := f.page(n)
			for c := (cursor{rest: page}); len(c.rest) > 0 && err == nil; {
				switch {
				case !c.next():
					err = fmt.Errorf("%w: page %d is malformed", ledger.ErrDamaged, n)
				case c.row.Key.Compare(first) < 0:
				case c.row.Key.Compare(last) > 0 || !yield(f.resolve(&c, texts)):
					return
				}
			}
			if err != nil && !yield(ledger.Row{}, err) {
				return
			}
		}
	}
}

// resolve returns the cursor's row with its numbered texts. read caches pages of texts.
func (f *File) resolve(c *cursor, read map[int][][]byte) (ledger.Row, error) {
	row := c.row
	for i, number := range c.numbers {
		if number == 0 {
			continue
		}
		n := sort.Search(len(f.index.Texts), func(n int) bool { return uint64(f.index.Texts[n]) > number }) - 1
		texts, known := read[n]
		if !known && n >= 0 {
			page, _ := f.page(len(f.index.Rows) + n) // a damaged page has no texts
			for text, rest, ok := ledger.CutText(page); ok; text, rest, ok = ledger.CutText(rest) {
				texts = append(texts, text)
			}
			read[n] = texts
		}
		if n < 0 || number-uint64(f.index.Texts[n]) >= uint64(len(texts)) {
			return ledger.Row{}, fmt.Errorf("%w: text %d is unreadable", ledger.ErrDamaged, number)
		}
		row.Texts[i] = texts[number-uint64(f.index.Texts[n])]
	}
	return row, nil
}

// A cursor walks through a page of rows.
type cursor struct {
	rest    []byte
	row     ledger.Row
	numbers [3]uint64 // of the texts; 0 if row has the text
}

// next reads a row and reports whether it is well-formed.
func (c *cursor) next() bool {
	b := c.rest
	if len(b) == 0 || b[0]>>4 > ledger.SubjectSize || len(b) < ledger.KeySize-int(b[0]>>4) {
		return false
	}
	shared := b[0] >> 4
	b = b[copy(c.row.Key[ledger.SubjectSize:], b):]
	b = b[copy(c.row.Key[shared:ledger.SubjectSize], b):]
	c.row.Key[ledger.SubjectSize] &= 0x0f
	for i := range c.numbers {
		number, n := binary.Uvarint(b)
		ok := n > 0
		if b = b[max(n, 0):]; ok && number == 0 {
			c.row.Texts[i], b, ok = ledger.CutText(b)
		}
		if c.numbers[i] = number; !ok {
			return false
		}
	}
	c.rest = b
	return true
}
