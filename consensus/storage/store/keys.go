package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
)

// The first byte of a key says which table it belongs to. A province takes six bytes, and a number
// eight, big-endian.
const (
	tableMeta = 'm'
	// sequence → national list
	tableNational = 'n'
	// digest → national list of another chain, kept forever
	tableRival = 'r'
	// province, digest → trust list
	tableList = 'l'
	// province → state of its log and list
	tableProvince = 'p'
	// province → last signed or accepted head
	tableHead = 'h'
	// province, epoch, list number, hour → earlier head
	tablePastHead = 'H'
	// province → payload that waits for its signature
	tablePendingHead = 'w'
	// province → two heads of its epoch that contradict each other
	tableEvidence = 'q'
	// province, epoch → the same, kept forever
	tablePastEvidence = 'g'
	// province, position, part → part of a leaf
	tableLeaf = 'b'
	// province, index → position of a leaf, and metadata for counting it
	tableLeafMetadata = 'i'
	// province, digest of a signed batch → position of its leaf
	tableBatch = 'd'
	// province → lowest head that may be accepted
	tableMinHead = 'f'
	// province, position → leaf beyond the last head of a recovering cluster
	tableUnpublished = 'u'
	// province, kind, short subject | authority, position, index → nothing
	tableEvent = 'e'
	// province, kind, subject, authority, position, index, recorded → adverse event that a new
	// epoch removed
	tableTruncated = 'C'
	// id → node that joined or was removed
	tableMember = 'c'
	// digest → join token
	tableToken = 't'
	// id → the node's data directory and intended voting role
	tableRegistration = 'y'
	// province, level, index → root of a perfect subtree of the log
	tableTreeNode = 's'
	// province → the leader's findings about the trust list in force
	tableFacts = 'x'
	// index → piece of an incomplete large command
	tablePiece = 'j'
	// province, size → checkpoint of the leaf count
	tableLeafCount = 'I'
	// ring slot → digest of the decisions up to an entry
	tableEntryDigest = 'a'
	// space, expiry, name → short-lived note
	tableNote = 'N'
	// 0, id → objection; 1, province, filer → number of objections
	tableObjection = 'O'
	// name → the province settings, or the number of their writes
	tableSettings = 'S'
	// digest of authority, id → proposal for a second officer
	tableProposal = 'A'
	// id → events of an open proposal
	tableProposalEvents = 'E'
	// digest of authority and idempotency key → the write that used it
	tableIdempotency = 'k'
	// digest of authority → bounds of its key queue; digest of authority, serial → idempotency keys
	// of one batch
	tableKeyQueue = 'o'
)

const provinceSize = 6

// MetaKey returns the key of the metadata value with the given name.
func MetaKey(name string) []byte { return append([]byte{tableMeta}, name...) }

// EntryDigestKey returns the key of a slot in the ring of decision digests.
func EntryDigestKey(slot uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableEntryDigest}, slot)
}

// PieceKey returns the key of a piece of the incomplete large command.
func PieceKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{tablePiece}, index) }

// PieceRange returns the key range of the pieces of the incomplete large command, in order.
func PieceRange() (lower, upper []byte) { return []byte{tablePiece}, []byte{tablePiece + 1} }

// NationalKey returns the key of the national list with the given sequence number.
func NationalKey(sequence uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{tableNational}, sequence)
}

// NoteKey returns the key of a note. The keys of one space sort by expiry.
func NoteKey(space byte, expiresAt trust.Time, name [16]byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{tableNote, space}, uint64(expiresAt)), name[:]...)
}

// ObjectionKey returns the key of an objection.
func ObjectionKey(id trust.Digest) []byte { return append([]byte{tableObjection, 0}, id[:]...) }

// ObjectionCountKey returns the key that counts a filer's objections or, if filer is empty, the
// province's objections. It sorts after all objections.
func ObjectionCountKey(p trust.Province, filer string) []byte {
	return append([]byte{tableObjection, 1}, string(p)+"/"+filer...)
}

// SettingsKey returns the key of a value of the province settings.
func SettingsKey(name string) []byte { return append([]byte{tableSettings}, name...) }

// RivalKey returns the key of a national list that contradicts the stored chain.
func RivalKey(d trust.Digest) []byte { return append([]byte{tableRival}, d[:]...) }

// ListKey returns the key of a trust list.
func ListKey(p trust.Province, d trust.Digest) []byte {
	return append(provinceKey(tableList, p), d[:]...)
}

// FactsKey returns the key of the findings about a province's trust list in force.
func FactsKey(p trust.Province) []byte { return provinceKey(tableFacts, p) }

// LeafCountKey returns the key of the checkpoint of the leaf count that covers size leaves of a
// log.
func LeafCountKey(p trust.Province, size uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tableLeafCount, p), size)
}

// LeafCountRange returns the key range of the checkpoints of a province's leaf count.
func LeafCountRange(p trust.Province) (lower, upper []byte) {
	return LeafCountKey(p, 0), LeafCountKey(p, 1<<64-1)
}

// ListRange returns the key range of a province's trust lists.
func ListRange(p trust.Province) (lower, upper []byte) {
	lower = provinceKey(tableList, p)
	return lower, append(append([]byte(nil), lower...), bytes.Repeat([]byte{0xff}, trust.HashSize+1)...)
}

// ProvinceKey returns the key of a province's record.
func ProvinceKey(p trust.Province) []byte { return provinceKey(tableProvince, p) }

// HeadKey returns the key of a province's last head.
func HeadKey(p trust.Province) []byte { return provinceKey(tableHead, p) }

// PastHeadKey returns the key of an earlier head of a province. The keys of an epoch ascend with
// the heads.
func PastHeadKey(p trust.Province, epoch, listNumber, hour uint64) []byte {
	k := binary.BigEndian.AppendUint64(provinceKey(tablePastHead, p), epoch)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(k, listNumber), hour)
}

// PendingHeadKey returns the key of a province's head payload that is agreed and not yet signed.
func PendingHeadKey(p trust.Province) []byte { return provinceKey(tablePendingHead, p) }

// EvidenceKey returns the key of a province's equivocation.
func EvidenceKey(p trust.Province) []byte { return provinceKey(tableEvidence, p) }

// PastEvidenceKey returns the key of a province's equivocation in an epoch.
func PastEvidenceKey(p trust.Province, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tablePastEvidence, p), epoch)
}

// PastEvidenceRange returns the key range of a province's equivocations, ordered by epoch.
func PastEvidenceRange(p trust.Province) (lower, upper []byte) {
	return PastEvidenceKey(p, 0), append(PastEvidenceKey(p, 1<<64-1), 0)
}

// LeafMetadataKey returns the key of the metadata for counting a leaf.
func LeafMetadataKey(p trust.Province, index uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tableLeafMetadata, p), index)
}

// TreeNodeKey returns the key of the root of a perfect subtree of a log.
func TreeNodeKey(p trust.Province, level uint, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(provinceKey(tableTreeNode, p), byte(level)), index)
}

// LogRanges returns the key ranges of a province's leaves, leaf metadata, tree nodes, batches and
// events.
func LogRanges(p trust.Province) (ranges [][2][]byte) {
	for _, table := range []byte{tableLeaf, tableLeafMetadata, tableTreeNode, tableBatch, tableEvent} {
		lower := provinceKey(table, p)
		upper := append(provinceKey(table, p), bytes.Repeat([]byte{0xff}, maxEventKeyLen)...)
		ranges = append(ranges, [2][]byte{lower, upper})
	}

	return ranges
}

// BatchKey returns the key that finds a signed batch of the local log by its digest.
func BatchKey(p trust.Province, d trust.Digest) []byte {
	return append(provinceKey(tableBatch, p), d[:]...)
}

// MinHeadKey returns the key of the lowest head of a province that may be accepted.
func MinHeadKey(p trust.Province) []byte { return provinceKey(tableMinHead, p) }

// UnpublishedKey returns the key of a leaf that was saved as unpublished from a position.
func UnpublishedKey(p trust.Province, position uint64) []byte {
	return binary.BigEndian.AppendUint64(provinceKey(tableUnpublished, p), position)
}

// UnpublishedRange returns the key range of the leaves saved as unpublished from a province's log,
// ordered by position.
func UnpublishedRange(p trust.Province) (lower, upper []byte) {
	return UnpublishedKey(p, 0), append(UnpublishedKey(p, 1<<64-1), 0)
}

// TruncatedRange returns the key range of an authority's events about a subject that new epochs
// removed. An empty authority selects all.
func TruncatedRange(p trust.Province, kind uint8, s trust.Subject, authority string) (lower, upper []byte) {
	lower = append(append(provinceKey(tableTruncated, p), kind), s[:]...)
	if authority != "" {
		sum := sha256.Sum256([]byte(authority))
		lower = append(lower, sum[:]...)
	}

	return lower, append(bytes.Clone(lower), bytes.Repeat([]byte{0xff}, sha256.Size+1)...)
}

// TruncatedKey returns the key of one truncated event, given the lower bound of its authority's
// TruncatedRange. A later epoch may reuse the event's position, but not with the same time.
func TruncatedKey(lower []byte, position uint64, index uint32, recordedAt trust.Time) []byte {
	k := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(lower, position), index)
	return binary.BigEndian.AppendUint64(k, uint64(recordedAt))
}

// ReportedTruncatedKey turns a TruncatedKey into that of an event which a mirror knows only from
// its upstream. n is its index in the report, so that one upstream cannot replace the event that
// another reports for the same position.
func ReportedTruncatedKey(key []byte, n uint32) []byte { return binary.BigEndian.AppendUint32(key, n) }

// IsReportedTruncated reports whether a key in AllTruncatedRange is a ReportedTruncatedKey.
func IsReportedTruncated(key []byte) bool {
	return len(key) > 1+provinceSize+1+len(trust.Subject{})+sha256.Size+8+4+8
}

// AllTruncatedRange returns the key range of all truncated events of a province, ordered by kind
// and subject.
func AllTruncatedRange(p trust.Province) (lower, upper []byte) {
	return provinceKey(tableTruncated, p), append(provinceKey(tableTruncated, p), 0xff)
}

// ProvinceOf returns the province that the key of a province's record names.
func ProvinceOf(key []byte) trust.Province {
	return trust.Province(key[1 : 1+provinceSize])
}

// ProvinceRange returns the key range of the province records.
func ProvinceRange() (lower, upper []byte) { return []byte{tableProvince}, []byte{tableProvince + 1} }

func provinceKey(table byte, p trust.Province) []byte {
	return append([]byte{table}, padProvince(p)...)
}

// padProvince pads p to six bytes, so that a malformed code is not a prefix of a real one.
func padProvince(p trust.Province) []byte {
	var code [provinceSize]byte
	if copy(code[:], p) != len(p) {
		panic("store: province code exceeds six bytes: " + string(p))
	}

	return code[:]
}

// NationalEndKey returns the bound above all national lists.
func NationalEndKey() []byte { return []byte{tableNational + 1} }

// MemberKey returns the key of the record of a node that joined the cluster or was removed from it.
func MemberKey(id string) []byte { return append([]byte{tableMember}, id...) }

// MemberRange returns the key range of the node records.
func MemberRange() (lower, upper []byte) { return []byte{tableMember}, []byte{tableMember + 1} }

// RegistrationKey returns the key of a node's data that Raft's configuration does not contain.
func RegistrationKey(id string) []byte { return append([]byte{tableRegistration}, id...) }

// RegistrationRange returns the key range of the registrations.
func RegistrationRange() (lower, upper []byte) {
	return []byte{tableRegistration}, []byte{tableRegistration + 1}
}

// TokenKey returns the key of a join token, which is known by its digest.
func TokenKey(d trust.Digest) []byte { return append([]byte{tableToken}, d[:]...) }

// TokenRange returns the key range of the join tokens.
func TokenRange() (lower, upper []byte) { return []byte{tableToken}, []byte{tableToken + 1} }

// IdempotencyRecordKey returns the key under which the use of an idempotency key is found.
func IdempotencyRecordKey(d trust.Digest) []byte { return append([]byte{tableIdempotency}, d[:]...) }

// KeyQueueKey returns the key of the bounds of an authority's queue of idempotency keys.
func KeyQueueKey(authority trust.Digest) []byte {
	return append([]byte{tableKeyQueue}, authority[:]...)
}

// KeyQueueEntryKey returns the key of one entry of an authority's queue of idempotency keys.
func KeyQueueEntryKey(authority trust.Digest, serial uint64) []byte {
	return binary.BigEndian.AppendUint64(KeyQueueKey(authority), serial)
}

// ProposalKey returns the key of a proposal. authority is the digest of the authority's code.
func ProposalKey(authority, id trust.Digest) []byte {
	return append(append([]byte{tableProposal}, authority[:]...), id[:]...)
}

// ProposalRange returns the key range of an authority's proposals.
func ProposalRange(authority trust.Digest) (lower, upper []byte) {
	lower = append([]byte{tableProposal}, authority[:]...)
	return lower, append(bytes.Clone(lower), bytes.Repeat([]byte{0xff}, trust.HashSize+1)...)
}

// AllProposalsRange returns the key range of the proposals of all authorities.
func AllProposalsRange() (lower, upper []byte) {
	return []byte{tableProposal}, []byte{tableProposal + 1}
}

// ProposalEventsKey returns the key of a proposal's events.
func ProposalEventsKey(id trust.Digest) []byte { return append([]byte{tableProposalEvents}, id[:]...) }
