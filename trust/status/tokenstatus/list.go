package tokenstatus

import (
	"bytes"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// The media types of the two forms. The JWT's typ is its media type without "application/".
const (
	TypeJWT = "application/statuslist+jwt"
	TypeCWT = "application/statuslist+cwt"
)

// Limits of a list, in bytes unless said otherwise.
const (
	MaxSize         = 1 << 20              // of an encoded token
	MaxDecompressed = 2 << 20              // eight million 2-bit or sixteen million 1-bit statuses
	MaxAddress      = 512                  // of the list's own address
	MaxTTL          = 366 * 24 * time.Hour // longest cache lifetime
)

// A Status is the status of one credential (section 7.1 of the draft).
type Status byte

// The standard statuses. Other values are specific to the issuer.
const (
	Valid     Status = 0
	Invalid   Status = 1 // permanently revoked
	Suspended Status = 2
)

// A List is the content of a Status List Token.
type List struct {
	Address string        // sub: the https address that credentials name
	Issued  trust.Time    // iat
	Expires trust.Time    // exp, the last second in which the list counts; zero: none stated
	TTL     time.Duration // ttl, in whole seconds: how long a copy is kept before a fresh one is fetched; zero: none stated
	Bits    int           // of one status: 1, 2, 4 or 8
	Packed  []byte        // the statuses, 8/Bits in a byte, the first in its lowest bits
}

// Len returns how many statuses the list has. Some at the end may belong to no credential.
func (l *List) Len() int { return len(l.Packed) * 8 / l.Bits }

// At returns the status at index, or a trust.Refusal if index is out of range.
func (l *List) At(index uint64) (Status, error) {
	if n := l.Len(); index >= uint64(n) {
		return 0, trust.Refuse(trust.Malformed, "index %d of a status list with %d entries", index, n)
	}
	first := int(index) * l.Bits
	return Status(l.Packed[first/8]>>(first%8)) & (1<<l.Bits - 1), nil
}

// Set changes the status at an index below Len. It truncates s to Bits.
func (l *List) Set(index int, s Status) {
	first := index * l.Bits
	mask := byte(1<<l.Bits-1) << (first % 8)
	l.Packed[first/8] = l.Packed[first/8]&^mask | byte(s)<<(first%8)&mask
}

// SameStatuses reports whether both lists contain the same statuses.
func (l *List) SameStatuses(other *List) bool {
	return l.Bits == other.Bits && bytes.Equal(l.Packed, other.Packed)
}

// Stricter reports whether l invalidates a credential compared with other, and makes none valid.
func (l *List) Stricter(other *List) bool {
	stricter := false
	for i := range uint64(max(l.Len(), other.Len())) {
		mine, err := l.At(i)
		theirs, otherErr := other.At(i)
		switch {
		case err != nil || mine == Valid && (otherErr != nil || theirs != Valid):
			return false
		case mine != Valid && (otherErr != nil || theirs == Valid):
			stricter = true
		}
	}
	return stricter
}

// check applies the rules that both forms share.
func (l *List) check() error {
	switch {
	case len(l.Address) > MaxAddress || !characters.ValidHTTPS(l.Address):
		return trust.Refuse(trust.Malformed, "sub of a status list is not an https address of at most %d bytes", MaxAddress)
	case l.Issued.IsZero():
		return trust.Refuse(trust.Malformed, "a status list lacks iat")
	case !l.Expires.IsZero() && l.Expires <= l.Issued:
		return trust.Refuse(trust.Contradiction, "exp %s of a status list is not after iat %s", l.Expires, l.Issued)
	case l.TTL < 0 || l.TTL > MaxTTL || l.TTL%time.Second != 0:
		return trust.Refuse(trust.Malformed, "ttl of a status list is not 1 to %d whole seconds", int(MaxTTL/time.Second))
	case l.Bits != 1 && l.Bits != 2 && l.Bits != 4 && l.Bits != 8:
		return trust.Refuse(trust.Malformed, "bits of a status list is none of 1, 2, 4, 8")
	case len(l.Packed) == 0:
		return trust.Refuse(trust.Malformed, "a status list without a status")
	case len(l.Packed) > MaxDecompressed:
		return trust.Refuse(trust.TooLarge, "a status list decompresses to more than %d bytes", MaxDecompressed)
	}
	return nil
}

// CheckTime checks iat and exp against now with a tolerance of skew seconds. Refusals: FromFuture, Expired.
func (l *List) CheckTime(now trust.Time, skew int) error {
	switch {
	case l.Issued > now+trust.Time(skew):
		return trust.Refuse(trust.FromFuture, "status list %s of %s, now %s", l.Address, l.Issued, now)
	case !l.Expires.IsZero() && l.Expires+trust.Time(skew) < now:
		return trust.Refuse(trust.Expired, "status list %s expired %s", l.Address, l.Expires)
	}
	return nil
}

// Replaces reports whether l supersedes before. An issuer may produce a JWT and a CWT with the same iat from different states. The
// stricter one then wins. Refusals: Rollback, Equivocation.
func (l *List) Replaces(before *List) (news bool, err error) {
	switch {
	case l.Issued > before.Issued:
		return true, nil
	case l.Issued < before.Issued:
		return false, trust.Refuse(trust.Rollback, "status list %s of %s is older than the stored one of %s", l.Address, l.Issued, before.Issued)
	case l.SameStatuses(before):
		return false, nil
	case l.Stricter(before):
		return true, nil
	}
	return false, trust.Refuse(trust.Equivocation, "two status lists %s of %s contradict each other", l.Address, l.Issued)
}
