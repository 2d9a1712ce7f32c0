package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A comparison encodes and decodes each row several times, so the encoding of rows avoids
// reflection. It consists of the key, then varints, then length-prefixed strings, then subjects,
// and then a trailer, which is shorter than a subject.

var errCorruptState = errors.New("the state directory is corrupt; remove it, and the next run will read the log and the table again")

// boolFields returns the flags of r in the order of their bits in the stored form, which must not change.
func boolFields(r *rules.Row) [14]*bool {
	return [...]*bool{
		&r.IsUndated,
		&r.IsMissing,
		&r.FollowsAdverse,
		&r.AffirmsFile,
		&r.ImpliedByHigherVersion,
		&r.HasLinkedFile,
		&r.IsPermanent,
		&r.UsesLicenceKey,
		&r.IsOrphan,
		&r.HasBadEffective,
		&r.HasBadChanged,
		&r.HasEmptyName,
		new(bool), // reserved: see proposedRowFlag
		&r.HasBadExpires,
	}
}

// The first varint of an encoded row packs four 16-bit fields. The lowest holds the flags, starting with those of
// boolFields.
const (
	versionShift             = 16
	licenceSubjectCountShift = 32
	versionSubjectCountShift = 48
	packedFieldMask          = 0xffff
)

// These flags mark the optional values that precede the subjects of an encoded row, in this order.
const (
	hasReplacedKeyFlag = 1 << 15
	hasRangeDigestFlag = 1 << 14
)

// trailingBoolFields returns the flags for which boolFields has no room. The first two are not used.
func trailingBoolFields(r *rules.Row) [3]*bool {
	return [...]*bool{new(bool), new(bool), &r.IsStopped}
}

// trailingNumbers returns the numbers of the trailer. Most rows can omit them, because all are 0. That is why
// ExpiryChangedAt is stored as its difference from StatusChangedAt.
func trailingNumbers(r *rules.Row) [3]int64 {
	return [...]int64{int64(r.PreviousStatus), r.ExpiryChangedAt - r.StatusChangedAt, r.ExpiryHighWaterMark}
}

func stringFields(r *rules.Row) [3]*string { return [...]*string{&r.Name, &r.Reason, &r.SourceStatus} }

// appendRow appends the stored form of r to b.
func appendRow(b []byte, r *rules.Row) []byte {
	b = append(b, r.Key[:]...)

	flags := packFlags(r)
	for _, n := range [...]int64{
		flags, int64(r.Status), int64(r.Flaw),
		int64(r.EffectiveAt), int64(r.ExpiresAt), r.StatusChangedAt, r.HighWaterMark,
		int64(r.FirstSeenPass), int64(r.LastAgreedBatch), r.SpellingChecksum, int64(len(r.EarlierRangeSubjects)),
	} {
		b = binary.AppendVarint(b, n)
	}

	for _, text := range stringFields(r) {
		b = append(binary.AppendVarint(b, int64(len(*text))), *text...)
	}

	if flags&hasReplacedKeyFlag != 0 {
		b = append(b, r.ReplacedKeySubject[:]...)
	}

	if flags&hasRangeDigestFlag != 0 {
		b = append(b, r.RangeDigest[:]...)
	}

	for _, s := range slices.Concat(r.LicenceSubjects, r.VersionSubjects, r.EarlierRangeSubjects, r.Subjects) {
		b = append(b, s[:]...)
	}

	return appendTrailer(b, r)
}

// packFlags returns the first varint of an encoded row: its flags, its version and two counts of subjects.
func packFlags(r *rules.Row) int64 {
	flags := int64(r.Version) << versionShift
	flags |= int64(len(r.LicenceSubjects)) << licenceSubjectCountShift
	flags |= int64(len(r.VersionSubjects)) << versionSubjectCountShift
	for i, flag := range boolFields(r) {
		if *flag {
			flags |= 1 << i
		}
	}

	if !r.ReplacedKeySubject.IsZero() {
		flags |= hasReplacedKeyFlag
	}

	if r.RangeDigest != (trust.Digest{}) {
		flags |= hasRangeDigestFlag
	}

	return flags
}

// appendTrailer appends a byte of flags and then varints. It leaves out the varints if they are all zero,
// and then the flags too if none is set.
func appendTrailer(b []byte, r *rules.Row) []byte {
	var flags byte
	for i, flag := range trailingBoolFields(r) {
		if *flag {
			flags |= 1 << i
		}
	}

	numbers := trailingNumbers(r)
	areAllZero := numbers == [len(numbers)]int64{}
	if areAllZero {
		if flags != 0 {
			b = append(b, flags)
		}

		return b
	}

	b = append(b, flags)
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}

	return b
}

// decodeRow is the inverse of appendRow. The result does not refer to b.
func decodeRow(b []byte) (r rules.Row, err error) {
	b = b[copy(r.Key[:], b):]
	readVarint := func() int64 {
		n, size := binary.Varint(b)
		if size <= 0 {
			err = errCorruptState
			return 0
		}

		b = b[size:]
		return n
	}

	flags := readVarint()
	for i, flag := range boolFields(&r) {
		*flag = flags&(1<<i) != 0
	}

	r.Version = int((flags >> versionShift) & packedFieldMask)
	r.Status = statuslog.Status(readVarint())
	r.Flaw = rules.Problem(readVarint())
	r.EffectiveAt = trust.Time(readVarint())
	r.ExpiresAt = trust.Time(readVarint())
	r.StatusChangedAt = readVarint()
	r.HighWaterMark = readVarint()
	r.FirstSeenPass = uint64(readVarint())
	r.LastAgreedBatch = uint64(readVarint())
	r.SpellingChecksum = readVarint()
	earlierSubjectCount := readVarint()
	for _, text := range stringFields(&r) {
		size := readVarint()
		if size < 0 || size > int64(len(b)) {
			return r, errCorruptState
		}

		*text = string(b[:size])
		b = b[size:]
	}

	if flags&hasReplacedKeyFlag != 0 {
		b = b[copy(r.ReplacedKeySubject[:], b):]
	}

	if flags&hasRangeDigestFlag != 0 {
		b = b[copy(r.RangeDigest[:], b):]
	}

	// The four lists of subjects follow each other. The last has no count, and ends where too few bytes remain.
	licenceSubjectCount := (flags >> licenceSubjectCountShift) & packedFieldMask
	versionSubjectCount := flags >> versionSubjectCountShift
	for size := len(trust.Subject{}); len(b) >= size; b = b[size:] {
		switch {
		case int64(len(r.LicenceSubjects)) < licenceSubjectCount:
			r.LicenceSubjects = append(r.LicenceSubjects, trust.Subject(b))
		case int64(len(r.VersionSubjects)) < versionSubjectCount:
			r.VersionSubjects = append(r.VersionSubjects, trust.Subject(b))
		case int64(len(r.EarlierRangeSubjects)) < earlierSubjectCount:
			r.EarlierRangeSubjects = append(r.EarlierRangeSubjects, trust.Subject(b))
		default:
			r.Subjects = append(r.Subjects, trust.Subject(b))
		}
	}

	// The rest is the trailer, which may be empty or have only its byte of flags; see appendTrailer.
	for i, flag := range trailingBoolFields(&r) {
		*flag = len(b) > 0 && b[0]&(1<<i) != 0
	}

	dropStoredRemarks(&r)
	r.ExpiryChangedAt = r.StatusChangedAt
	if len(b) > 1 {
		b = b[1:]
		r.PreviousStatus = statuslog.Status(readVarint())
		r.ExpiryChangedAt += readVarint()
		r.ExpiryHighWaterMark = readVarint()
	}

	return r, err
}

// IsSameRow reports whether storing r would not change stored, which may be nil.
func IsSameRow(r, stored *rules.Row) bool {
	return stored != nil && bytes.Equal(appendRow(nil, r), appendRow(nil, stored))
}
