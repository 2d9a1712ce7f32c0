package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"strings"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// Sizes in bytes. Among a billion credentials, one query in 10^20 meets another's 12 bytes. The id only tells apart the records of one
// credential and second.
const (
	SubjectSize = 12
	IDSize      = 5
	KeySize     = SubjectSize + 3 + IDSize
)

// ErrDamaged is returned when stored records cannot be read.
var ErrDamaged = errors.New("stored records of use are damaged")

// GapSubject is the subject of every record that names a loss. No credential has it.
var GapSubject = trust.Subject([]byte("hutong/v1/gap-in-records-of-use."))

// A Key identifies a record on its shelf. It sorts by subject, and then the newest first: subject ‖ seconds until the day's last ‖ inverted id.
type Key [KeySize]byte

// KeyAt returns the key of a position, or the subject's first key if the position is after the day. It must not be before the day.
func KeyAt(day Day, subject trust.Subject, p wire.UsePosition) (k Key) {
	copy(k[:SubjectSize], subject[:])
	if p.Time() <= day.Last() {
		binary.BigEndian.PutUint64(k[SubjectSize:], uint64(day.Last()-p.Time())<<(8*IDSize)|^binary.BigEndian.Uint64(p[8:])>>(64-8*IDSize))
	}
	return k
}

// LastKey returns a key after all of a subject's.
func LastKey(subject trust.Subject) (k Key) {
	copy(k[:SubjectSize], subject[:])
	k[SubjectSize] = 0xff
	return k
}

// EndKey is after all keys.
var EndKey = Key(bytes.Repeat([]byte{0xff}, KeySize))

// Compare orders keys.
func (k Key) Compare(other Key) int { return bytes.Compare(k[:], other[:]) }

// A Row is a record as its home stores it.
type Row struct {
	_     struct{} `cbor:",toarray"`
	Key   Key
	Texts [3][]byte // the asker, the authority and all the rest; each repeats often. They may be shared and must not be changed.
}

// Rows yields rows in the order of their keys. It may continue after an error that wraps ErrDamaged.
type Rows = iter.Seq2[Row, error]

// RowOf converts a well-formed record.
func RowOf(u *wire.Use) Row {
	rest := append(make([]byte, 0, 64), byte(u.Result))
	for _, text := range [...]string{string(u.Verifier), string(u.Home), strings.Join(u.Reasons, " "), u.Matter, u.Case} {
		rest = AppendText(rest, text)
	}
	return Row{Key: KeyAt(DayOf(u.Time), u.Subject, u.Position()), Texts: [3][]byte{[]byte(u.Asker), []byte(u.Authority), rest}}
}

// RowsOf yields the rows of batches, in no order.
func RowsOf(batches []Batch) Rows {
	return func(yield func(Row, error) bool) {
		for _, b := range batches {
			for i := range b.Uses {
				if !yield(RowOf(&b.Uses[i]), nil) {
					return
				}
			}
		}
	}
}

// Use reverses RowOf, but the subject and the id end in zeros. Its only error is ErrDamaged.
func (r *Row) Use(day Day) (wire.Use, error) {
	var texts [5][]byte
	rest := r.Texts[2]
	if len(rest) == 0 || !cutTexts(rest[1:], texts[:]) {
		return wire.Use{}, ErrDamaged
	}
	place := binary.BigEndian.Uint64(r.Key[SubjectSize:])
	u := wire.Use{
		Time: day.Last() - trust.Time(place>>(8*IDSize)), Asker: string(r.Texts[0]), Authority: string(r.Texts[1]), Result: wire.UseResult(rest[0]),
		Verifier: trust.Province(texts[0]), Home: trust.Province(texts[1]), Reasons: strings.Fields(string(texts[2])), Matter: string(texts[3]), Case: string(texts[4]),
	}
	copy(u.Subject[:], r.Key[:SubjectSize])
	binary.BigEndian.PutUint64(u.ID[:], ^place<<(64-8*IDSize))
	return u, nil
}

// AppendTexts appends the three texts to b.
func (r *Row) AppendTexts(b []byte) []byte {
	return AppendText(AppendText(AppendText(b, r.Texts[0]), r.Texts[1]), r.Texts[2])
}

// ParseRow reverses AppendTexts and ignores padding. The row refers to texts. Its only error is ErrDamaged.
func ParseRow(key Key, texts []byte) (Row, error) {
	r := Row{Key: key}
	if !cutTexts(texts, r.Texts[:]) {
		return Row{}, ErrDamaged
	}
	return r, nil
}

// AppendText appends the length of text as a varint, and text.
func AppendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// CutText reverses AppendText.
func CutText(b []byte) (text, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n:][:size], b[n:][size:], true
}

func cutTexts(b []byte, texts [][]byte) (ok bool) {
	for i := range texts {
		if texts[i], b, ok = CutText(b); !ok {
			return false
		}
	}
	return true
}

// Merge yields the rows of a and b, and their errors. Of two rows with one key it yields that of a.
func Merge(a, b Rows) Rows {
	return func(yield func(Row, error) bool) {
		next, stop := iter.Pull2(b)
		defer stop()
		other, otherErr, more := next()
		upTo := func(k Key) bool {
			for ; more && (otherErr != nil || other.Key.Compare(k) <= 0); other, otherErr, more = next() {
				if (otherErr != nil || other.Key != k) && !yield(other, otherErr) {
					return false
				}
			}
			return true
		}
		for row, err := range a {
			if err == nil && !upTo(row.Key) || !yield(row, err) {
				return
			}
		}
		upTo(EndKey)
	}
}
