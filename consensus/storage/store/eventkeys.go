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
	orderedBytes = 5
	hashedBytes  = 6

	kindPrefix    = 1 + provinceSize + 1
	eventPrefix   = kindPrefix + orderedBytes + hashedBytes // the part that the bloom filters see
	authoritySize = 3
	maxEventKey   = eventPrefix + authoritySize + 9 + 2
)

// PartKey returns the key of one part of the leaf at a position.
func PartKey(p trust.Province, position uint64, part uint8) []byte {
	k := append(append(make([]byte, 0, 1+provinceSize+9), tableLeaf), padded(p)...)
	return append(binary.BigEndian.AppendUint64(k, position), part)
}

// EventPrefix returns the key prefix of all events about a subject.
func EventPrefix(p trust.Province, kind uint8, s trust.Subject) []byte {
	return appendEventPrefix(make([]byte, 0, maxEventKey), p, kind, s)
}

func appendEventPrefix(k []byte, p trust.Province, kind uint8, s trust.Subject) []byte {
	sum := sha256.Sum256(s[:])
	k = append(append(append(k, tableEvent), padded(p)...), kind)
	return append(append(k, s[:orderedBytes]...), sum[:hashedBytes]...)
}

// AuthorityPrefix returns the key prefix of one authority's events about a subject, so that other
// authorities cannot slow the scan. Prefixes can collide, so the caller must compare the authority.
func AuthorityPrefix(p trust.Province, kind uint8, s trust.Subject, authority string) []byte {
	return appendAuthority(EventPrefix(p, kind, s), authority)
}

func appendAuthority(k []byte, authority string) []byte {
	return binary.BigEndian.AppendUint32(k, crc32.ChecksumIEEE([]byte(authority)))[:len(k)+authoritySize]
}

// A LeafIndex makes the keys of the events of one leaf. Keys of one subject and authority sort in
// log order.
type LeafIndex struct {
	province trust.Province
	place    []byte // checksum of the authority, length of the position, position without leading zeros
}

// NewLeafIndex returns the LeafIndex of an authority's leaf at a position.
func NewLeafIndex(p trust.Province, authority string, position uint64) LeafIndex {
	size := (bits.Len64(position) + 7) / 8
	place := append(appendAuthority(make([]byte, 0, authoritySize+9), authority), byte(size))
	for i := size - 1; i >= 0; i-- {
		place = append(place, byte(position>>(8*i)))
	}

	return LeafIndex{p, place}
}

// AppendKey appends the key of the event at an index below 65,536.
func (x LeafIndex) AppendKey(k []byte, kind uint8, s trust.Subject, index uint32) []byte {
	return binary.BigEndian.AppendUint16(append(appendEventPrefix(k, x.province, kind, s), x.place...), uint16(index))
}

// EventKey returns the key of one event.
func EventKey(p trust.Province, kind uint8, s trust.Subject, authority string, position uint64, index uint32) []byte {
	return NewLeafIndex(p, authority, position).AppendKey(make([]byte, 0, maxEventKey), kind, s, index)
}

// AuthorityEvents returns the key range of an AuthorityPrefix.
func AuthorityEvents(p trust.Province, kind uint8, s trust.Subject, authority string) (lower, upper []byte) {
	return AuthorityPrefix(p, kind, s, authority), append(AuthorityPrefix(p, kind, s, authority), 0xff)
}

// HistoryPrefix returns the AuthorityPrefix of an event's key.
func HistoryPrefix(key []byte) []byte { return key[:min(len(key), eventPrefix+authoritySize)] }

// After returns a key above all keys of events that start with an EventPrefix or AuthorityPrefix,
// and below all later ones.
func After(prefix []byte) []byte {
	return append(prefix[:len(prefix):len(prefix)], 0xff, 0xff, 0xff, 0xff)
}

// EventKeys returns the key range of a province's events of one kind below 255, from the EventGroup
// of a subject on.
func EventKeys(p trust.Province, kind uint8, from trust.Subject) (lower, upper []byte) {
	return EventPrefix(p, kind, from)[:kindPrefix+orderedBytes], append(provinceKey(tableEvent, p), kind+1)
}

// EventPosition returns the position and index that an event's key ends with.
func EventPosition(key []byte) (position uint64, index uint32, err error) {
	const at = eventPrefix + authoritySize
	if len(key) <= at || key[0] != tableEvent || key[at] > 8 || len(key) != at+1+int(key[at])+2 {
		return 0, 0, fmt.Errorf("a key of %d bytes in table %q is not that of an event",
			len(key), key[:min(1, len(key))])
	}

	for _, b := range key[at+1 : len(key)-2] {
		position = position<<8 | uint64(b)
	}

	return position, uint32(binary.BigEndian.Uint16(key[len(key)-2:])), nil
}

// EventGroup returns the leading bytes of the subject in an event's key, followed by zeros. Keys
// are ordered by it.
func EventGroup(key []byte) (s trust.Subject) {
	copy(s[:orderedBytes], key[kindPrefix:])
	return s
}

// EventFits reports whether a key that EventPosition accepts has the kind and the leading bytes of
// a subject.
func EventFits(key []byte, kind uint8, s trust.Subject) bool {
	return key[kindPrefix-1] == kind && [orderedBytes]byte(key[kindPrefix:]) == [orderedBytes]byte(s[:])
}
