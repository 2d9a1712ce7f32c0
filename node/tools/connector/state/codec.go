package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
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
func decodeRow(b []byte) (r rules.Row, _ error) {
	d := rowDecoder{rest: b}
	d.readBytes(r.Key[:])

	flags := d.readVarint()
	for i, flag := range boolFields(&r) {
		*flag = flags&(1<<i) != 0
	}

	r.Version = int((flags >> versionShift) & packedFieldMask)
	r.Status = statuslog.Status(d.readVarint())
	r.Flaw = rules.Problem(d.readVarint())
	r.EffectiveAt = trust.Time(d.readVarint())
	r.ExpiresAt = trust.Time(d.readVarint())
	r.StatusChangedAt = d.readVarint()
	r.HighWaterMark = d.readVarint()
	r.FirstSeenPass = uint64(d.readVarint())
	r.LastAgreedBatch = uint64(d.readVarint())
	r.SpellingChecksum = d.readVarint()
	earlierSubjectCount := d.readVarint()
	for _, text := range stringFields(&r) {
		*text = d.readString()
	}

	if flags&hasReplacedKeyFlag != 0 {
		d.readBytes(r.ReplacedKeySubject[:])
	}

	if flags&hasRangeDigestFlag != 0 {
		d.readBytes(r.RangeDigest[:])
	}

	r.LicenceSubjects = d.readSubjects((flags >> licenceSubjectCountShift) & packedFieldMask)
	r.VersionSubjects = d.readSubjects(flags >> versionSubjectCountShift)
	r.EarlierRangeSubjects = d.readSubjects(earlierSubjectCount)
	r.Subjects = d.readSubjects(math.MaxInt64) // all the rest, because the trailer is shorter than a subject
	d.readTrailer(&r)
	dropStoredRemarks(&r)
	return r, d.err
}

// A rowDecoder reads the parts of an encoded row in order.
type rowDecoder struct {
	rest []byte
	err  error // errCorruptState once a part was unreadable
}

func (d *rowDecoder) readBytes(target []byte) { d.rest = d.rest[copy(target, d.rest):] }

func (d *rowDecoder) readVarint() int64 {
	n, size := binary.Varint(d.rest)
	if size <= 0 {
		d.err = errCorruptState
		return 0
	}

	d.rest = d.rest[size:]
	return n
}

func (d *rowDecoder) readString() string {
	size := d.readVarint()
	if size < 0 || size > int64(len(d.rest)) {
		d.err = errCorruptState
		return ""
	}

	text := string(d.rest[:size])
	d.rest = d.rest[size:]
	return text
}

// readSubjects reads maxCount subjects, or as many as are left. It returns nil for none.
func (d *rowDecoder) readSubjects(maxCount int64) (subjects []trust.Subject) {
	var subject trust.Subject
	for int64(len(subjects)) < maxCount && len(d.rest) >= len(subject) {
		d.readBytes(subject[:])
		subjects = append(subjects, subject)
	}

	return subjects
}

// readTrailer is the inverse of appendTrailer. r.StatusChangedAt must be set.
func (d *rowDecoder) readTrailer(r *rules.Row) {
	var flags [1]byte // zero if the trailer is empty
	d.readBytes(flags[:])
	for i, flag := range trailingBoolFields(r) {
		*flag = flags[0]&(1<<i) != 0
	}

	r.ExpiryChangedAt = r.StatusChangedAt
	if len(d.rest) > 0 { // see trailingNumbers
		r.PreviousStatus = statuslog.Status(d.readVarint())
		r.ExpiryChangedAt += d.readVarint()
		r.ExpiryHighWaterMark = d.readVarint()
	}
}

// IsSameRow reports whether storing r would not change stored, which may be nil.
func IsSameRow(r, stored *rules.Row) bool {
	return stored != nil && bytes.Equal(appendRow(nil, r), appendRow(nil, stored))
}
