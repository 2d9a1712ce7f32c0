package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Limits of records of use. maxUse exceeds the encoded size of the longest record.
const (
	MaxUses       = 1024 // in one message
	MaxUseReasons = 16
	MaxUseText    = 128
	maxPurpose    = 800 // bytes of a query's 200 characters
	maxUse        = 3 << 10
	maxAuthority  = statuslog.MaxAuthorityBytes
	maxSubjects   = 17 // one under each subject key that a trust list can name
)

// A Use records when and where a credential was verified, and the result. It identifies the
// credential only by its subject and says nothing about the presenter.
type Use struct {
	_         struct{}       `cbor:",toarray"`
	ID        [16]byte       // random; identifies duplicates
	Time      trust.Time     // of the verdict
	Verifier  trust.Province // the province that gave the verdict
	Requester string         // authority whose access token came with the request; may be empty
	Home      trust.Province // of the credential
	Authority string         // the issuing authority
	Subject   trust.Subject
	Result    UseResult
	Reasons   []string // codes of the verdict's reasons, MaxUseReasons at most
	Matter    string   // of a query: its code, or else its name; at most MaxUseText bytes
	Case      string   // likewise
	Purpose   string   // of a query, in full
}

// A UseResult is a verdict's result.
type UseResult uint64

// The results.
const (
	UseValid         UseResult = 1
	UseInvalid       UseResult = 2
	UseIndeterminate UseResult = 3
)

// UsePositionSize is the length of a UsePosition.
const UsePositionSize = 24

// A UsePosition orders records. It consists of the time and the id.
type UsePosition [UsePositionSize]byte

// Position returns the position of u.
func (u *Use) Position() (p UsePosition) {
	binary.BigEndian.PutUint64(p[:], uint64(u.Time))
	copy(p[8:], u.ID[:])
	return p
}

// UsesUntil returns the position after all records up to and including t.
func UsesUntil(t trust.Time) (p UsePosition) {
	binary.BigEndian.PutUint64(p[:], uint64(t)+1)
	return p
}

// Time returns the time in p.
func (p UsePosition) Time() trust.Time {
	return trust.Time(min(binary.BigEndian.Uint64(p[:]), maxInteger))
}

// Compare orders positions from earliest to latest.
func (p UsePosition) Compare(q UsePosition) int { return bytes.Compare(p[:], q[:]) }

// Check returns a refusal if u is malformed.
func (u *Use) Check() error {
	if u.Time <= 0 || u.Time > maxInteger {
		return trust.Refuse(trust.Malformed, "record of use at time %d", int64(u.Time))
	}

	if u.Result < UseValid || u.Result > UseIndeterminate {
		return trust.Refuse(trust.Malformed, "result %d of a record of use, want 1 to 3", u.Result)
	}

	if u.Authority == "" || len(u.Authority) > maxAuthority || len(u.Requester) > maxAuthority || u.Subject.IsZero() {
		return trust.Refuse(
			trust.Malformed,
			"record of use without an authority or a subject, or with codes of over %d bytes",
			maxAuthority,
		)
	}

	if len(u.Reasons) > MaxUseReasons {
		return trust.Refuse(trust.TooLarge, "record of use with %d reasons, want at most %d",
			len(u.Reasons), MaxUseReasons)
	}

	if len(u.Matter) > MaxUseText || len(u.Case) > MaxUseText {
		return trust.Refuse(trust.TooLarge, "record of use with a matter or case of over %d bytes", MaxUseText)
	}

	if len(u.Purpose) > maxPurpose {
		return trust.Refuse(trust.TooLarge, "record of use with a purpose of over %d bytes", maxPurpose)
	}

	for _, code := range u.Reasons {
		if err := checkUseReason(code); err != nil {
			return err
		}
	}

	if err := checkProvince(u.Verifier); err != nil {
		return err
	}

	return checkProvince(u.Home)
}

func checkUseReason(code string) error {
	ok := code != "" && len(code) <= maxCode
	for _, c := range []byte(code) {
		ok = ok && (c == '-' || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'))
	}

	if !ok {
		return trust.Refuse(
			trust.Malformed,
			"reason of a record of use: want 1 to %d lowercase letters, digits and hyphens",
			maxCode,
		)
	}

	return nil
}

// CheckUses returns an error if there are too many records or one is malformed.
func CheckUses(uses []Use) error {
	if len(uses) > MaxUses {
		return trust.Refuse(trust.TooLarge, "%d records of use, want at most %d", len(uses), MaxUses)
	}

	for i := range uses {
		if err := uses[i].Check(); err != nil {
			return err
		}
	}

	return nil
}

// A UseQuery selects the records of one credential. It is sent only inside a cluster.
type UseQuery struct {
	_         struct{} `cbor:",toarray"`
	Home      trust.Province
	Authority string          // the required issuer; empty: any
	Subjects  []trust.Subject // the credential's possible subjects
	From      trust.Time      // inclusive
	Before    UsePosition     // exclusive
	Limit     uint64          // 1 to MaxUses
}

// Check returns an error if q is malformed or exceeds a limit.
func (q *UseQuery) Check() error {
	if n := len(q.Subjects); n == 0 || n > maxSubjects {
		return trust.Refuse(trust.Malformed, "query for %d subjects, want 1 to %d", n, maxSubjects)
	}

	if q.Limit == 0 || q.Limit > MaxUses {
		return trust.Refuse(trust.Malformed, "query for %d records of use, want 1 to %d", q.Limit, MaxUses)
	}

	if q.From < 0 || q.From > maxInteger || len(q.Authority) > maxAuthority {
		return trust.Refuse(trust.Malformed, "query for records of use from time %d, with an authority of %d bytes",
			int64(q.From), len(q.Authority))
	}

	return checkProvince(q.Home)
}

// A UseRequest sends records to their home province.
type UseRequest struct {
	_    struct{} `cbor:",toarray"`
	Uses []Use
}

func (*UseRequest) limit() int { return MaxUses*maxUse + overhead }

func (m *UseRequest) check() error {
	if len(m.Uses) == 0 {
		return trust.Refuse(trust.Malformed, "no records of use")
	}

	return CheckUses(m.Uses)
}

// A UseResponse reports how many records were stored durably. The rest must not be sent again.
type UseResponse struct {
	_    struct{} `cbor:",toarray"`
	Kept uint64
}

func (*UseResponse) limit() int { return 64 }

func (m *UseResponse) check() error {
	if m.Kept > MaxUses {
		return trust.Refuse(trust.Malformed, "%d records kept, want at most %d", m.Kept, MaxUses)
	}

	return nil
}
