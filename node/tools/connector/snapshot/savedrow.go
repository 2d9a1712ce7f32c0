package snapshot

import (
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A savedRow is a source row in the temporary file. There, it consists of the line number as a varint, the size of
// the content in four bytes, and the content.
type savedRow struct {
	line int
	// content has two bytes of flags, four of the spelling checksum, and the fields that are not empty, each after its
	// length. It leaves out the line number, or else one new line in an export would change every later fingerprint.
	content []byte
}

// The flags of a savedRow. Each lower bit says that the field with its number is not empty.
const (
	hasChangedColumnFlag = 1 << (15 - iota)
	isMalformedFlag
)

const (
	sizeBytes     = 4
	flagsBytes    = 2
	checksumBytes = 4
)

// The numbers of leading fields to save. Only a row that has yet to be routed needs its authority.
const (
	fieldsForParsing = int(source.ColumnAuthority)
	fieldsForRouting = int(source.ColumnAuthority) + 1
	maxSavedFields   = fieldsForRouting
)

var errCorruptCopy = errors.New("the saved copy of the table is corrupt")

// appendSavedRow encodes a row with its first fieldCount fields.
func appendSavedRow(b []byte, row *source.Row, fieldCount int) []byte {
	var flags uint16
	if row.HasChangedColumn {
		flags |= hasChangedColumnFlag
	}

	if row.Malformed {
		flags |= isMalformedFlag
	}

	b = binary.AppendUvarint(b, uint64(row.Line))
	sizeOffset := len(b)
	contentOffset := sizeOffset + sizeBytes
	b = append(b, make([]byte, sizeBytes+flagsBytes)...) // both are known only after the fields
	b = binary.LittleEndian.AppendUint32(b, row.SpellingChecksum)
	for i, field := range row.Fields[:fieldCount] {
		if field != "" {
			flags |= 1 << i
			b = append(binary.AppendUvarint(b, uint64(len(field))), field...)
		}
	}

	binary.LittleEndian.PutUint32(b[sizeOffset:], uint32(len(b)-contentOffset))
	binary.LittleEndian.PutUint16(b[contentOffset:], flags)
	return b
}

// cutSavedRow returns the first row in data, and the rest of data.
func cutSavedRow(data []byte) (_ savedRow, rest []byte, _ error) {
	line, lineBytes := binary.Uvarint(data)
	if lineBytes <= 0 || len(data) < lineBytes+sizeBytes {
		return savedRow{}, nil, errCorruptCopy
	}

	size := int(binary.LittleEndian.Uint32(data[lineBytes:]))
	data = data[lineBytes+sizeBytes:]
	if size < flagsBytes+checksumBytes || size > len(data) {
		return savedRow{}, nil, errCorruptCopy
	}

	return savedRow{line: int(line), content: data[:size]}, data[size:], nil
}

// fingerprint returns a hash of the content. It need not resist an attacker: whoever could craft a row to hide its
// change could just as well leave the row unchanged.
func (s savedRow) fingerprint() uint64 { return xxhash.Sum64(s.content) }

// decode overwrites row, which then does not refer to s.
func (s savedRow) decode(row *source.Row) error {
	flags := binary.LittleEndian.Uint16(s.content)
	*row = source.Row{
		Line:             s.line,
		Fingerprint:      s.fingerprint(),
		SpellingChecksum: binary.LittleEndian.Uint32(s.content[flagsBytes:]),
		HasChangedColumn: flags&hasChangedColumnFlag != 0,
		Malformed:        flags&isMalformedFlag != 0,
	}

	text := string(s.content) // one allocation for all fields
	offset := flagsBytes + checksumBytes
	for i := range maxSavedFields {
		if flags&(1<<i) == 0 {
			continue
		}

		length, lengthBytes := binary.Uvarint(s.content[offset:])
		offset += lengthBytes
		if lengthBytes <= 0 || length > uint64(len(text)-offset) {
			return errCorruptCopy
		}

		row.Fields[i] = text[offset:][:length]
		offset += int(length)
	}

	return nil
}
