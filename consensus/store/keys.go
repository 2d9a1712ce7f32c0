package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hutong-project/hutong/trust"
)

// The first byte of a key says which table it belongs to. docs/consensus.md lists the values.
const (
	tableMeta         = 'm'
	tableNational     = 'n' // sequence → national list
	tableRival        = 'r' // a second valid national list of one number
	tableList         = 'l' // province, digest → trust list
	tableProvince     = 'p' // province → where its log and list stand
	tableHead         = 'h' // province → last signed or adopted head
	tablePending      = 'w' // province → payload that waits for its signature
	tableEvidence     = 'q' // province → two heads of its session that contradict each other
	tablePast         = 'g' // province, session → the same, kept for ever
	tableLeaf         = 'b' // province, generation, index → leaf
	tableMark         = 'i' // province, generation, index → what counting a leaf needs
	tableBatch        = 'd' // province, digest of a signed batch → position of its leaf
	tableFloor        = 'f' // province → head below which none is adopted
	tableAside        = 'u' // province, position → leaf that stood beyond the last head of an unsettled cluster
	tableEvent        = 'e' // province, kind, subject | authority, position, index → entry
	tableMember       = 'c' // id → node that joined or was removed
	tableToken        = 't' // digest → join token
	tableRegistration = 'y' // id → the node's data directory, and whether it is to vote
	tableNode         = 's' // province, generation, level, index → root of a perfect subtree of the log
	tableFacts        = 'x' // province → what its leader found out about the trust list in force
	tableCompact      = 'z' // province, generation → statement that started the generation
	tableNext         = 'v' // province → how far its log has come on the way to the next generation
	tablePiece        = 'j' // index → piece of a large command that is not complete yet
	tableCount        = 'I' // province → how the leaves of its log count
	tableDecided      = 'a' // place in a ring → digest of what was decided up to an entry
	tableStatus       = 'L' // province, address → status list that the province's trust list names
	tablePublic       = 'T' // number → Token Status List that the province publishes
	tablePlace        = 'P' // number, index → whose place it is in that list
	tablePlaced       = 'S' // digest of authority and subject → its place
	tableUsed         = 'k' // digest of authority and idempotency key → what was written under it
	tableKeyQueue     = 'o' // digest of authority (→ the queue's ends), serial (→ keys of one batch)
)

const (
	provinceSize = 6
	subjectSize  = 1 + trust.HashSize // kind, subject

	// eventPrefix is the length of the part of an event's key that the bloom filters see.
	eventPrefix = 1 + provinceSize + subjectSize
	// speakerSize is that of the checksum of an authority's code, which follows: enough to pass over what others said.
	authoritySize = 4
	eventKey      = eventPrefix + authoritySize + 8 + 4
)

// MetaKey returns the key of the one value called name.
func MetaKey(name string) []byte { return append([]byte{tableMeta}, name...) }

// DecidedKey returns the key of a place in the ring of digests of decisions.
func DecidedKey(place uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableDecided}, place)
}

// PieceKey returns the key of a piece of the large command that is on its way.
func PieceKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{tablePiece}, index) }

// AllPieces are the bounds of its pieces, in their order.
func AllPieces() (lower, upper []byte) { return []byte{tablePiece}, []byte{tablePiece + 1} }

// NationalKey returns the key of the national list with a sequence.
func NationalKey(sequence uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableNational}, sequence)
}

// RivalKey returns the key of the national list that contests the one in force.
func RivalKey() []byte { return []byte{tableRival} }

// ListKey returns the key of a trust list.
func ListKey(p trust.Province, d trust.Digest) []byte {
	return append(provinceKey(tableList, p), d[:]...)
}

// FactsKey returns the key of what was found out about a province's trust list in force.
func FactsKey(p trust.Province) []byte { return provinceKey(tableFacts, p) }

// CountKey returns the key of how the leaves of a province's log count.
func CountKey(p trust.Province) []byte { return provinceKey(tableCount, p) }

// Lists are the bounds of a province's trust lists.
func Lists(p trust.Province) (lower, upper []byte) {
	lower = provinceKey(tableList, p)
	return lower, append(append([]byte(nil), lower...), bytes.Repeat([]byte{0xff}, trust.HashSize+1)...)
}

// StatusListKey returns the key of a province's status list at an address.
func StatusListKey(p trust.Province, address string) []byte {
	return append(provinceKey(tableStatus, p), address...)
}

// StatusListAddress returns the address in such a key.
func StatusListAddress(key []byte) string { return string(key[1+provinceSize:]) }

// StatusLists are the bounds of a province's status lists, in the order of their addresses, which are ASCII.
func StatusLists(p trust.Province) (lower, upper []byte) {
	return provinceKey(tableStatus, p), append(provinceKey(tableStatus, p), 0xff)
}

// ProvinceKey returns the key of a province's record.
func ProvinceKey(p trust.Province) []byte { return provinceKey(tableProvince, p) }

// HeadKey returns the key of a province's last head.
func HeadKey(p trust.Province) []byte { return provinceKey(tableHead, p) }

// PendingKey returns the key of a province's head payload that is agreed and not yet signed.
func PendingKey(p trust.Province) []byte { return provinceKey(tablePending, p) }

// EvidenceKey returns the key of a province's equivocation.
func EvidenceKey(p trust.Province) []byte { return provinceKey(tableEvidence, p) }

// PastEvidenceKey returns the key of a province's equivocation in a session.
func PastEvidenceKey(p trust.Province, session uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tablePast, p), session)
}

// PastEvidence are the bounds of a province's equivocations, in the order of sessions.
func PastEvidence(p trust.Province) (lower, upper []byte) {
	return PastEvidenceKey(p, 0), append(PastEvidenceKey(p, 1<<64-1), 0)
}

// LeafKey returns the key of a leaf. Keys of one generation sort by the index, which is not above the leaf's position.
func LeafKey(p trust.Province, generation, index uint64) []byte {
	return indexed(tableLeaf, p, generation, index)
}

// MarkKey returns the key of what counting a leaf needs.
func MarkKey(p trust.Province, generation, index uint64) []byte {
	return indexed(tableMark, p, generation, index)
}

// NodeKey returns the key of the root of a perfect subtree of a log.
func NodeKey(p trust.Province, generation uint64, level uint, index uint64) []byte {
	k := binary.BigEndian.AppendUint64(provinceKey(tableNode, p), generation)
	return binary.BigEndian.AppendUint64(append(k, byte(level)), index)
}

// Generation are the bounds of all that is keyed by the indexes of one generation of a log.
func Generation(p trust.Province, generation uint64) [][2][]byte {
	return [][2][]byte{
		{LeafKey(p, generation, 0), LeafKey(p, generation+1, 0)},
		{MarkKey(p, generation, 0), MarkKey(p, generation+1, 0)},
		{NodeKey(p, generation, 0, 0), NodeKey(p, generation+1, 0, 0)},
	}
}

// CompactionKey returns the key of the statement that started a generation of a log.
func CompactionKey(p trust.Province, generation uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tableCompact, p), generation)
}

// NextKey returns the key of how far a province's log has come on the way to the next generation.
func NextKey(p trust.Province) []byte { return provinceKey(tableNext, p) }

// WholeLog are the bounds of all that a province's log holds, of whatever generation: leaves, marks, roots, batches and events.
func WholeLog(p trust.Province) (all [][2][]byte) {
	for _, table := range []byte{tableLeaf, tableMark, tableNode, tableBatch, tableEvent} {
		lower := provinceKey(table, p)
		upper := append(provinceKey(table, p), bytes.Repeat([]byte{0xff}, eventKey)...)
		all = append(all, [2][]byte{lower, upper})
	}
	return all
}

// BatchKey returns the key under which a signed batch of the own log is found by its digest.
func BatchKey(p trust.Province, d trust.Digest) []byte {
	return append(provinceKey(tableBatch, p), d[:]...)
}

// FloorKey returns the key of the head below which none of a province is adopted.
func FloorKey(p trust.Province) []byte { return provinceKey(tableFloor, p) }

// AsideKey returns the key of a leaf that was set aside from a position.
func AsideKey(p trust.Province, position uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tableAside, p), position)
}

// AsideKeys are the bounds of what was set aside from a province's log, in the order of positions.
func AsideKeys(p trust.Province) (lower, upper []byte) {
	return AsideKey(p, 0), append(AsideKey(p, 1<<64-1), 0)
}

// EventPrefix returns what the keys of all events about a subject start with.
func EventPrefix(p trust.Province, kind uint8, s trust.Subject) []byte {
	k := make([]byte, 0, eventKey)
	k = append(append(k, tableEvent), padded(p)...)
	return append(append(k, kind), s[:]...)
}

// SpokenPrefix returns what the keys of all events start with that one authority told of a subject: other authorities may tell
// as much as they like of it without making this search longer. Two authorities may share a prefix, so compare them.
func AuthorityPrefix(p trust.Province, kind uint8, s trust.Subject, authority string) []byte {
	return binary.BigEndian.AppendUint32(EventPrefix(p, kind, s), crc32.ChecksumIEEE([]byte(authority)))
}

// EventKey returns the key of one event. Keys of one subject and authority sort in log order.
func EventKey(p trust.Province, kind uint8, s trust.Subject, authority string, position uint64, index uint32) []byte {
	k := binary.BigEndian.AppendUint64(AuthorityPrefix(p, kind, s, authority), position)
	return binary.BigEndian.AppendUint32(k, index)
}

// Spoken are the bounds of all events that one authority told of a subject.
func AuthorityEvents(p trust.Province, kind uint8, s trust.Subject, authority string) (lower, upper []byte) {
	return AuthorityPrefix(p, kind, s, authority), append(EventKey(p, kind, s, authority, 1<<64-1, 1<<32-1), 0)
}

// EventKeys are the bounds of all events of one kind in a province's log, sorted by subject, authority and then in log order.
func EventKeys(p trust.Province, kind uint8) (lower, upper []byte) {
	upper = append(provinceKey(tableEvent, p), kind)
	return EventPrefix(p, kind, trust.Subject{}), append(upper, bytes.Repeat([]byte{0xff}, eventKey+1-len(upper))...)
}

// EventSubject returns the subject in an event's key, whose form EventPosition checks.
func EventSubject(key []byte) trust.Subject {
	return trust.Subject(key[eventPrefix-trust.HashSize : eventPrefix])
}

// EventPosition returns the position and index that an event's key ends with.
func EventPosition(key []byte) (position uint64, index uint32, err error) {
	if len(key) != eventKey || key[0] != tableEvent {
		return 0, 0, fmt.Errorf("reading the key of an event: %d bytes in table %q, want %d in %q", len(key), key[:min(1, len(key))], eventKey, tableEvent)
	}
	at := key[eventPrefix+authoritySize:]
	return binary.BigEndian.Uint64(at), binary.BigEndian.Uint32(at[8:]), nil
}

// ProvinceOf returns the province that the key of a province's record names.
func ProvinceOf(key []byte) trust.Province {
	return trust.Province(bytes.TrimRight(key[1:1+provinceSize], "\x00"))
}

// AllProvinces are the bounds of the provinces' records.
func AllProvinces() (lower, upper []byte) { return []byte{tableProvince}, []byte{tableProvince + 1} }

func provinceKey(table byte, p trust.Province) []byte {
	return append([]byte{table}, padded(p)...)
}

// padded fills a code up to six bytes, so that no province's keys start with another's.
func padded(p trust.Province) []byte {
	var code [provinceSize]byte
	if copy(code[:], p) != len(p) {
		panic("store: a province code of more than six bytes: " + string(p))
	}
	return code[:]
}

func indexed(table byte, p trust.Province, generation, index uint64) []byte {
	k := binary.BigEndian.AppendUint64(provinceKey(table, p), generation)
	return binary.BigEndian.AppendUint64(k, index)
}

// NationalEnd returns the bound above all national lists.
func NationalEnd() []byte { return []byte{tableNational + 1} }

// MemberKey returns the key of the record of a node that joined the cluster or was removed from it.
func MemberKey(id string) []byte { return append([]byte{tableMember}, id...) }

// AllMembers are the bounds of the records of nodes.
func AllMembers() (lower, upper []byte) { return []byte{tableMember}, []byte{tableMember + 1} }

// StandingKey returns the key of what is kept of a node beside Raft's configuration.
func RegistrationKey(id string) []byte { return append([]byte{tableRegistration}, id...) }

// AllStandings are the bounds of what StandingKey names.
func AllRegistrations() (lower, upper []byte) {
	return []byte{tableRegistration}, []byte{tableRegistration + 1}
}

// TokenKey returns the key of a join token, which is known by its digest.
func TokenKey(d trust.Digest) []byte { return append([]byte{tableToken}, d[:]...) }

// AllTokens are the bounds of the join tokens.
func AllTokens() (lower, upper []byte) { return []byte{tableToken}, []byte{tableToken + 1} }

// PublicListKey returns the key of a Token Status List that the province publishes.
func PublicListKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tablePublic}, number)
}

// PublicListNumber returns the number in the key of such a list.
func PublicListNumber(key []byte) uint64 { return binary.BigEndian.Uint64(key[1:]) }

// AllPublicLists are the bounds of those lists.
func AllPublicLists() (lower, upper []byte) { return []byte{tablePublic}, []byte{tablePublic + 1} }

// PlaceKey returns the key of a place in such a list.
func PlaceKey(number uint64, index uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{tablePlace}, number), index)
}

// Places are the bounds of a list's places that are taken, in the order of their indexes.
func Places(number uint64) (lower, upper []byte) {
	return PlaceKey(number, 0), append(PlaceKey(number, 1<<32-1), 0)
}

// PlaceIndex returns the index in the key of a place.
func PlaceIndex(key []byte) uint32 { return binary.BigEndian.Uint32(key[len(key)-4:]) }

// PlacedKey returns the key under which the place of a subject is found: d is the digest of its authority and itself.
func PlacedKey(d trust.Digest) []byte { return append([]byte{tablePlaced}, d[:]...) }

// UsedKey returns the key under which the use of an idempotency key is found.
func UsedKey(d trust.Digest) []byte { return append([]byte{tableUsed}, d[:]...) }

// KeyQueueKey returns the key of the ends of an authority's queue of idempotency keys.
func KeyQueueKey(authority trust.Digest) []byte {
	return append([]byte{tableKeyQueue}, authority[:]...)
}

// KeyQueueEntry returns the key of one entry of that queue.
func KeyQueueEntry(authority trust.Digest, serial uint64) []byte {
	return binary.BigEndian.AppendUint64(KeyQueueKey(authority), serial)
}
