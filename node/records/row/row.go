package row

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// Sizes in bytes. With a billion credentials, one query in 10^20 collides with another credential's
// 12-byte subject prefix. The ID only has to distinguish the records of one credential within one
// second.
const (
	SubjectPrefixSize = 12
	timeSize          = 5
	idSize            = 5
	KeySize           = SubjectPrefixSize + timeSize + idSize
)

// ErrCorrupt is returned when stored records cannot be read.
var ErrCorrupt = errors.New("stored usage records are corrupt")

// GapSubject is the subject of every record that describes a loss. No credential has it.
var GapSubject = trust.Subject([]byte("hutong/v1/gap-in-records-of-use."))

// A Key identifies a record. It is subject ‖ inverted time ‖ inverted id, so it sorts by subject,
// and then the newest first.
type Key [KeySize]byte

// KeyAt returns the key of a subject's record at a position. Its time must be below 2^40 seconds.
func KeyAt(subject trust.Subject, p wire.UsagePosition) (k Key) {
	copy(k[:SubjectPrefixSize], subject[:])
	for i, b := range p[8-timeSize : 8+idSize] {
		k[SubjectPrefixSize+i] = ^b
	}

	return k
}

// Position returns the position of the key's record. The truncated ID is padded with zeros.
func (k Key) Position() (p wire.UsagePosition) {
	for i, b := range k[SubjectPrefixSize:] {
		p[8-timeSize+i] = ^b
	}

	return p
}

// AppendValue appends to b the fields of a well-formed record that are not part of its key.
func AppendValue(b []byte, u *wire.UsageRecord) []byte {
	b = append(b, byte(u.Result))
	for _, text := range [...]string{
		u.Requester,
		u.Authority,
		string(u.VerifierProvince),
		string(u.HomeProvince),
		strings.Join(u.Reasons, " "),
		u.Matter,
		u.Case,
		u.Purpose,
	} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}

	return b
}

// Parse reverses KeyAt and AppendValue, ignoring any padding after the value. The truncated subject
// and ID are padded with zeros. The only possible error is ErrCorrupt.
func Parse(key Key, value []byte) (wire.UsageRecord, error) {
	var texts [8]string
	rest := value[min(1, len(value)):]
	for i := range texts {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return wire.UsageRecord{}, ErrCorrupt
		}

		texts[i] = string(rest[n:][:size])
		rest = rest[n:][size:]
	}

	p := key.Position()
	record := wire.UsageRecord{
		ID:               [16]byte(p[8:]),
		Time:             p.Time(),
		Result:           wire.UsageResult(value[0]),
		Requester:        texts[0],
		Authority:        texts[1],
		VerifierProvince: trust.Province(texts[2]),
		HomeProvince:     trust.Province(texts[3]),
		Reasons:          strings.Fields(texts[4]),
		Matter:           texts[5],
		Case:             texts[6],
		Purpose:          texts[7],
	}
	copy(record.Subject[:], key[:SubjectPrefixSize])
	return record, nil
}
