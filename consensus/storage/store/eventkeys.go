package store

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"

	"github.com/hutong-project/hutong/trust"
)

// An event's key has 11 bytes for its subject, so it only names a candidate: the reader must
// compare the subject in the leaf. Five of them are the start of the subject, which keeps scans in
// order. The others are from its SHA-256, because authorities choose their subjects and could
// otherwise put any number of them under one key.
const (
	orderedSubjectBytes = 5
	hashedSubjectBytes  = 6

	kindPrefixLen = 1 + provinceSize + 1
	// The part that the bloom filters see.
	eventPrefixLen        = kindPrefixLen + orderedSubjectBytes + hashedSubjectBytes
	authorityChecksumSize = 3
	maxEventKeyLen        = eventPrefixLen + authorityChecksumSize + 9 + 2
)

// LeafPartKey returns the key of one part of the leaf at a position.
func LeafPartKey(p trust.Province, position uint64, part uint8) []byte {
	k := append(append(make([]byte, 0, 1+provinceSize+9), tableLeaf), padProvince(p)...)
	return append(binary.BigEndian.AppendUint64(k, position), part)
}

// EventPrefix returns the key prefix of all events about a subject.
func EventPrefix(p trust.Province, kind uint8, s trust.Subject) []byte {
	return appendEventPrefix(make([]byte, 0, maxEventKeyLen), p, kind, s)
}

func appendEventPrefix(k []byte, p trust.Province, kind uint8, s trust.Subject) []byte {
	sum := sha256.Sum256(s[:])
	k = append(append(append(k, tableEvent), padProvince(p)...), kind)
	return append(append(k, s[:orderedSubjectBytes]...), sum[:hashedSubjectBytes]...)
}

// AuthorityPrefix returns the key prefix of one authority's events about a subject, so that other
// authorities cannot slow the scan. Prefixes can collide, so the caller must compare the authority.
func AuthorityPrefix(p trust.Province, kind uint8, s trust.Subject, authority string) []byte {
	return appendAuthorityChecksum(EventPrefix(p, kind, s), authority)
}

func appendAuthorityChecksum(k []byte, authority string) []byte {
	return binary.BigEndian.AppendUint32(k, crc32.ChecksumIEEE([]byte(authority)))[:len(k)+authorityChecksumSize]
}

// An EventKeyBuilder builds the keys of the events of one leaf. Keys with the same subject and
// authority sort in log order.
type EventKeyBuilder struct {
	province   trust.Province
	leafSuffix []byte // checksum of the authority, length of the position, position without leading zeros
}

// NewEventKeyBuilder returns the EventKeyBuilder of an authority's leaf at a position.
func NewEventKeyBuilder(p trust.Province, authority string, position uint64) EventKeyBuilder {
	positionSize := (bits.Len64(position) + 7) / 8
	leafSuffix := append(
		appendAuthorityChecksum(make([]byte, 0, authorityChecksumSize+9), authority),
		byte(positionSize),
	)
	for i := positionSize - 1; i >= 0; i-- {
		leafSuffix = append(leafSuffix, byte(position>>(8*i)))
	}

	return EventKeyBuilder{p, leafSuffix}
}

// AppendKey appends the key of the event at an index below 65,536.
func (b EventKeyBuilder) AppendKey(k []byte, kind uint8, s trust.Subject, index uint32) []byte {
	return binary.BigEndian.AppendUint16(
		append(appendEventPrefix(k, b.province, kind, s), b.leafSuffix...),
		uint16(index),
	)
}

// EventKey returns the key of one event.
func EventKey(p trust.Province, kind uint8, s trust.Subject, authority string, position uint64, index uint32) []byte {
	return NewEventKeyBuilder(p, authority, position).AppendKey(make([]byte, 0, maxEventKeyLen), kind, s, index)
}

// AuthorityEventRange returns the key range of an AuthorityPrefix.
func AuthorityEventRange(p trust.Province, kind uint8, s trust.Subject, authority string) (lower, upper []byte) {
	return AuthorityPrefix(p, kind, s, authority), append(AuthorityPrefix(p, kind, s, authority), 0xff)
}

// AuthorityPrefixOf returns the AuthorityPrefix of an event's key.
func AuthorityPrefixOf(key []byte) []byte {
	return key[:min(len(key), eventPrefixLen+authorityChecksumSize)]
}

// EventPrefixEnd returns a key above all keys of events that start with an EventPrefix or
// AuthorityPrefix, and below all later ones.
func EventPrefixEnd(prefix []byte) []byte {
	return append(prefix[:len(prefix):len(prefix)], 0xff, 0xff, 0xff, 0xff)
}

// EventRange returns the key range of a province's events of one kind, beginning with the
// SubjectPrefixOf of start. kind must be below 255.
func EventRange(p trust.Province, kind uint8, start trust.Subject) (lower, upper []byte) {
	return EventPrefix(p, kind, start)[:kindPrefixLen+orderedSubjectBytes], append(
		provincePrefix(tableEvent, p),
		kind+1,
	)
}

// EventPosition returns the position and index that an event's key ends with.
func EventPosition(key []byte) (position uint64, index uint32, err error) {
	const lengthOffset = eventPrefixLen + authorityChecksumSize
	if len(key) <= lengthOffset || key[0] != tableEvent || key[lengthOffset] > 8 ||
		len(key) != lengthOffset+1+int(key[lengthOffset])+2 {
		return 0, 0, fmt.Errorf("invalid event key: %d bytes in table %q",
			len(key), key[:min(1, len(key))])
	}

	for _, b := range key[lengthOffset+1 : len(key)-2] {
		position = position<<8 | uint64(b)
	}

	return position, uint32(binary.BigEndian.Uint16(key[len(key)-2:])), nil
}

// SubjectPrefixOf returns the leading bytes of the subject in an event's key, followed by zeros.
// Keys are ordered by it.
func SubjectPrefixOf(key []byte) (s trust.Subject) {
	copy(s[:orderedSubjectBytes], key[kindPrefixLen:])
	return s
}

// EventKeyMatches reports whether a key that EventPosition accepts has the kind and the leading
// bytes of a subject.
func EventKeyMatches(key []byte, kind uint8, s trust.Subject) bool {
	return key[kindPrefixLen-1] == kind &&
		[orderedSubjectBytes]byte(key[kindPrefixLen:]) == [orderedSubjectBytes]byte(s[:])
}
