// Package dayfile stores the records of use of one shelf as a sorted, immutable file.
//
// A look-up reads one page. A damaged page costs only its own rows, or those that refer to its texts. The package does not encrypt: a page
// has the size of a frame of package atrest, which does. See docs/formats/records.md.
package dayfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/records/ledger"
)

const (
	pageSize = 4096
	pageRoom = pageSize - 6 // before the length and the checksum
	// maxTable bounds the bytes of numbered texts, and thus a writer's memory. Further texts stand in their rows.
	maxTable = 4 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum also detects a page in the wrong place.
func checksum(page int, b []byte) uint32 { return crc32.Update(uint32(page), castagnoli, b) }

// An index follows the pages of rows and those of texts.
type index struct {
	_      struct{} `cbor:",toarray"`
	Rows   []uint32 // the first four bytes of each page's first key
	Texts  []uint32 // the number of each page's first text
	Shares map[string]Share
}

// A Share is what one sender has in a file.
type Share struct {
	_           struct{} `cbor:",toarray"`
	Rows, Bytes int64
}

// A Writer writes one file. It is not safe for concurrent use.
type Writer struct {
	out     *bufio.Writer // keeps the first error
	index   index
	pages   int
	page    []byte
	refs    []byte
	last    ledger.Key
	numbers map[string]uint64
	table   []byte
}

// NewWriter starts a file.
func NewWriter(out io.Writer) *Writer {
	return &Writer{out: bufio.NewWriterSize(out, 16*pageSize), index: index{Shares: map[string]Share{}}, numbers: map[string]uint64{}}
}

// Add appends a row and counts it for sender. It fails unless the keys ascend and the row is that of a well-formed record.
func (w *Writer) Add(r *ledger.Row, sender string) error {
	size := len(r.Texts[0]) + len(r.Texts[1]) + len(r.Texts[2])
	if len(w.page) > 0 && r.Key.Compare(w.last) <= 0 || r.Key[ledger.SubjectSize] > 1 || size > pageRoom-64 {
		return errors.New("a row is malformed or out of order")
	}
	table := len(w.table)
	w.refs = w.refer(w.refer(w.refer(w.refs[:0], r.Texts[0]), r.Texts[1]), r.Texts[2])
	if w.startsPage(ledger.KeySize + len(w.refs)) {
		w.index.Rows, w.last = append(w.index.Rows, binary.BigEndian.Uint32(r.Key[:])), ledger.Key{}
	}
	start, shared := len(w.page), 0
	for shared < ledger.SubjectSize && r.Key[shared] == w.last[shared] {
		shared++
	}
	w.page = append(w.page, r.Key[ledger.SubjectSize:]...)
	w.page[start] |= byte(shared << 4) // a day has fewer than 2^17 seconds
	w.page, w.last = append(append(w.page, r.Key[shared:ledger.SubjectSize]...), w.refs...), r.Key

	share := w.index.Shares[sender]
	w.index.Shares[sender] = Share{Rows: share.Rows + 1, Bytes: share.Bytes + int64(len(w.page)-start+len(w.table)-table)}
	return nil
}

// refer appends the number of a text, or 0 and the text.
func (w *Writer) refer(b, text []byte) []byte {
	n := w.numbers[string(text)]
	if n == 0 && len(w.table) >= maxTable {
		return ledger.AppendText(append(b, 0), text)
	}
	if n == 0 {
		n = uint64(len(w.numbers) + 1)
		w.numbers[string(text)], w.table = n, ledger.AppendText(w.table, text)
	}
	return binary.AppendUvarint(b, n)
}

// startsPage makes room for size bytes and reports whether they are the first of their page.
func (w *Writer) startsPage(size int) bool {
	if len(w.page)+size > pageRoom {
		w.endPage()
	}
	return len(w.page) == 0
}

func (w *Writer) endPage() {
	if used := len(w.page); used > 0 {
		page := binary.BigEndian.AppendUint16(append(w.page, make([]byte, pageRoom-used)...), uint16(used))
		_, _ = w.out.Write(binary.BigEndian.AppendUint32(page, checksum(w.pages, page)))
		w.page, w.pages = page[:0], w.pages+1
	}
}

// Close ends the file and returns the first error of the underlying writer. It neither syncs nor closes that writer.
func (w *Writer) Close() error {
	w.endPage()
	for n := uint32(1); len(w.table) > 0; n++ {
		text, rest, _ := ledger.CutText(w.table)
		if w.startsPage(len(w.table) - len(rest)) {
			w.index.Texts = append(w.index.Texts, n)
		}
		w.page, w.table = ledger.AppendText(w.page, text), rest
	}
	w.endPage()
	end, err := cbor.Marshal(w.index)
	end = binary.BigEndian.AppendUint32(end, uint32(w.pages))
	_, _ = w.out.Write(binary.BigEndian.AppendUint32(end, checksum(w.pages, end)))
	return errors.Join(err, w.out.Flush())
}
