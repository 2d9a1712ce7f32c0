package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Limits on usage records. maxUsageRecordBytes exceeds the encoded size of the longest record.
const (
	MaxUsageRecords     = 1024 // in one message
	MaxUsageReasons     = 16
	MaxUsageTextBytes   = 128
	maxPurposeBytes     = 800 // enough for the 200 characters of a query's purpose
	maxUsageRecordBytes = 3 << 10
	maxAuthorityBytes   = statuslog.MaxAuthorityBytes
	maxSubjects         = 17 // one under each subject key that a trust list can name
)

// A UsageRecord records when and where a credential was verified, and the result. It identifies the
// credential only by its subject and says nothing about the presenter.
type UsageRecord struct {
	_                struct{}       `cbor:",toarray"`
	ID               [16]byte       // random; identifies duplicates
	Time             trust.Time     // of the verdict
	VerifierProvince trust.Province // the province that gave the verdict
	Requester        string         // authority whose access token came with the request; may be empty
	HomeProvince     trust.Province // of the credential
	Authority        string         // the issuing authority
	Subject          trust.Subject
	Result           UsageResult
	Reasons          []string // codes of the verdict's reasons, MaxUsageReasons at most
	Matter           string   // for a query, the matter's code or else its name; at most MaxUsageTextBytes
	Case             string   // for a query, the case; at most MaxUsageTextBytes
	Purpose          string   // for a query, the full purpose
}

// A UsageResult is a verdict's result.
type UsageResult uint64

// The values of UsageResult.
const (
	UsageValid         UsageResult = 1
	UsageInvalid       UsageResult = 2
	UsageIndeterminate UsageResult = 3
)

// UsagePositionSize is the length of a UsagePosition.
const UsagePositionSize = 24

// A UsagePosition orders records. It consists of the time and the id.
type UsagePosition [UsagePositionSize]byte

// Position returns the position of u.
func (u *UsageRecord) Position() (p UsagePosition) {
	binary.BigEndian.PutUint64(p[:], uint64(u.Time))
	copy(p[8:], u.ID[:])
	return p
}

// UsagePositionAfter returns the position after all records up to and including t.
func UsagePositionAfter(t trust.Time) (p UsagePosition) {
	binary.BigEndian.PutUint64(p[:], uint64(t)+1)
	return p
}

// Time returns the time in p.
func (p UsagePosition) Time() trust.Time {
	return trust.Time(min(binary.BigEndian.Uint64(p[:]), maxInteger))
}

// Compare orders positions from earliest to latest.
func (p UsagePosition) Compare(q UsagePosition) int { return bytes.Compare(p[:], q[:]) }

// Validate returns a refusal if u is malformed.
func (u *UsageRecord) Validate() error {
	if u.Time <= 0 || u.Time > maxInteger {
		return trust.Refuse(trust.Malformed, "usage record has an invalid time %d", int64(u.Time))
	}

	if u.Result < UsageValid || u.Result > UsageIndeterminate {
		return trust.Refuse(trust.Malformed, "usage record has an invalid result %d, must be between 1 and 3", u.Result)
	}

	if u.Authority == "" || len(u.Authority) > maxAuthorityBytes || len(u.Requester) > maxAuthorityBytes ||
		u.Subject.IsZero() {
		return trust.Refuse(trust.Malformed,
			"usage record is missing its authority or subject, or has an authority code that exceeds %d bytes",
			maxAuthorityBytes)
	}

	if len(u.Reasons) > MaxUsageReasons {
		return trust.Refuse(trust.TooLarge, "usage record has %d reasons, must have at most %d",
			len(u.Reasons), MaxUsageReasons)
	}

	if len(u.Matter) > MaxUsageTextBytes || len(u.Case) > MaxUsageTextBytes {
		return trust.Refuse(trust.TooLarge, "the matter or case of a usage record exceeds %d bytes", MaxUsageTextBytes)
	}

	if len(u.Purpose) > maxPurposeBytes {
		return trust.Refuse(trust.TooLarge, "the purpose of a usage record exceeds %d bytes", maxPurposeBytes)
	}

	for _, code := range u.Reasons {
		if err := checkUsageReason(code); err != nil {
			return err
		}
	}

	if err := checkProvince(u.VerifierProvince); err != nil {
		return err
	}

	return checkProvince(u.HomeProvince)
}

func checkUsageReason(code string) error {
	ok := code != "" && len(code) <= maxCodeBytes
	for _, c := range []byte(code) {
		isLetter := c >= 'a' && c <= 'z'
		isDigit := c >= '0' && c <= '9'
		isAllowed := c == '-' || isLetter || isDigit
		ok = ok && isAllowed
	}

	if !ok {
		return trust.Refuse(trust.Malformed,
			"invalid reason in a usage record: must be 1 to %d lowercase letters, digits and hyphens", maxCodeBytes)
	}

	return nil
}

// ValidateUsageRecords returns an error if there are too many records or one is malformed.
func ValidateUsageRecords(records []UsageRecord) error {
	if len(records) > MaxUsageRecords {
		return trust.Refuse(trust.TooLarge, "too many usage records: got %d, must be at most %d",
			len(records), MaxUsageRecords)
	}

	for i := range records {
		if err := records[i].Validate(); err != nil {
			return err
		}
	}

	return nil
}

// A UsageQuery selects the records of one credential. It is sent only inside a cluster.
type UsageQuery struct {
	_            struct{} `cbor:",toarray"`
	HomeProvince trust.Province
	Authority    string          // the required issuing authority, or empty for any
	Subjects     []trust.Subject // the credential's possible subjects
	StartTime    trust.Time      // inclusive
	EndPosition  UsagePosition   // exclusive
	Limit        uint64          // 1 to MaxUsageRecords
}

// Validate returns an error if q is malformed or exceeds a limit.
func (q *UsageQuery) Validate() error {
	if n := len(q.Subjects); n == 0 || n > maxSubjects {
		return trust.Refuse(trust.Malformed, "usage query has %d subjects, must have between 1 and %d", n, maxSubjects)
	}

	if q.Limit == 0 || q.Limit > MaxUsageRecords {
		return trust.Refuse(trust.Malformed, "usage query limit is %d, must be between 1 and %d",
			q.Limit, MaxUsageRecords)
	}

	if q.StartTime < 0 || q.StartTime > maxInteger || len(q.Authority) > maxAuthorityBytes {
		return trust.Refuse(trust.Malformed,
			"usage query has an invalid start time (%d) or authority length (%d bytes)",
			int64(q.StartTime), len(q.Authority))
	}

	return checkProvince(q.HomeProvince)
}

// A UsageRequest sends records to their home province.
type UsageRequest struct {
	_       struct{} `cbor:",toarray"`
	Records []UsageRecord
}

func (*UsageRequest) maxSize() int { return MaxUsageRecords*maxUsageRecordBytes + cborOverhead }

func (r *UsageRequest) validate() error {
	if len(r.Records) == 0 {
		return trust.Refuse(trust.Malformed, "request contains no usage records")
	}

	return ValidateUsageRecords(r.Records)
}

// A UsageResponse reports how many records were stored durably. The rest must not be sent again.
type UsageResponse struct {
	_           struct{} `cbor:",toarray"`
	StoredCount uint64
}

func (*UsageResponse) maxSize() int { return 64 }

func (r *UsageResponse) validate() error {
	if r.StoredCount > MaxUsageRecords {
		return trust.Refuse(trust.Malformed, "stored record count is %d, must be at most %d",
			r.StoredCount, MaxUsageRecords)
	}

	return nil
}
