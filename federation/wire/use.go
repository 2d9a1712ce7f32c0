package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// Limits of records of use. maxUse is more bytes than the longest one has.
const (
	MaxUses       = 1024 // of one message
	MaxUseReasons = 16
	maxUse        = 2 << 10
	maxAuthority  = statuslog.MaxAuthorityBytes
	maxSubjects   = 17 // one under each subject key that a trust list can name
)

// A Use is a record of use: that a credential was judged, when, in which province and how. It holds nothing of the
// credential but its subject, and nothing about who showed it.
type Use struct {
	_         struct{}       `cbor:",toarray"`
	ID        [16]byte       // random: a record that comes twice counts once
	Time      trust.Time     // of the verdict
	Verifier  trust.Province // whose node judged
	Asker     string         // code of the authority whose access token came with the question; "": none did
	Home      trust.Province // of the credential
	Authority string         // code of the one that issued it
	Subject   trust.Subject
	Result    UseResult
	Reasons   []string // codes of the verdict's reasons, MaxUseReasons at most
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

// A UsePosition is a record's place in the order of time: its time and its id.
type UsePosition [UsePositionSize]byte

// Position returns u's place.
func (u *Use) Position() (p UsePosition) {
	binary.BigEndian.PutUint64(p[:], uint64(u.Time))
	copy(p[8:], u.ID[:])
	return p
}

// UsesUntil returns the place after all records up to and including t.
func UsesUntil(t trust.Time) (p UsePosition) {
	binary.BigEndian.PutUint64(p[:], uint64(t)+1)
	return p
}

// Compare orders places from the earliest to the latest.
func (p UsePosition) Compare(q UsePosition) int { return bytes.Compare(p[:], q[:]) }

// Check returns what is wrong with u's form: nobody takes such a record.
func (u *Use) Check() error {
	if u.Time <= 0 || u.Time > maxInteger {
		return trust.Refuse(trust.Malformed, "record of use at time %d", u.Time)
	}
	if u.Result < UseValid || u.Result > UseIndeterminate {
		return trust.Refuse(trust.Malformed, "result %d of a record of use, want 1 to 3", u.Result)
	}
	if u.Authority == "" || len(u.Authority) > maxAuthority || len(u.Asker) > maxAuthority || u.Subject.IsZero() {
		return trust.Refuse(trust.Malformed, "record of use without an authority or a subject, or with codes of over %d bytes", maxAuthority)
	}
	if len(u.Reasons) > MaxUseReasons {
		return trust.Refuse(trust.TooLarge, "record of use with %d reasons, want at most %d", len(u.Reasons), MaxUseReasons)
	}
	for _, code := range u.Reasons {
		if err := checkUseReason(code); err != nil {
			return err
		}
	}
	return cmp.Or(checkProvince(u.Verifier), checkProvince(u.Home))
}

func checkUseReason(code string) error {
	ok := code != "" && len(code) <= maxCode
	for _, c := range []byte(code) {
		ok = ok && (c == '-' || c >= 'a' && c <= 'z' || c >= '0' && c <= '9')
	}
	if !ok {
		return trust.Refuse(trust.Malformed, "reason of a record of use: want 1 to %d small letters, digits and hyphens", maxCode)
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

// A UseQuestion asks for the records about one credential.
type UseQuery struct {
	_         struct{} `cbor:",toarray"`
	Home      trust.Province
	Authority string          // only of credentials that this one issued; "": of whoever issued it
	Subjects  []trust.Subject // those that the credential may have
	From      trust.Time      // not earlier than this
	Before    UsePosition     // before this place
	Limit     uint64          // 1 to MaxUses
}

// Check returns an error if q is malformed or exceeds a limit.
func (q *UseQuery) Check() error {
	if n := len(q.Subjects); n == 0 || n > maxSubjects {
		return trust.Refuse(trust.Malformed, "question about %d subjects, want 1 to %d", n, maxSubjects)
	}
	if q.Limit == 0 || q.Limit > MaxUses {
		return trust.Refuse(trust.Malformed, "question for %d records of use, want 1 to %d", q.Limit, MaxUses)
	}
	if q.From < 0 || q.From > maxInteger || len(q.Authority) > maxAuthority {
		return trust.Refuse(trust.Malformed, "question about records of use from time %d, with an authority of %d bytes", q.From, len(q.Authority))
	}
	return checkProvince(q.Home)
}

// A useMessage hands records over.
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

// A useAnswer says how many of them are kept, durably. The others are not to be sent again.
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
