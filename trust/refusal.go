package trust

import (
	"errors"
	"fmt"
)

// A RefusalCode says why external input was rejected. The set is closed, so a code can be a metric
// label.
type RefusalCode string

// The reasons for which a document, a batch or an update is refused.
const (
	// over the size limit, before any parsing
	TooLarge RefusalCode = "too-large"
	// fails strict parsing, or a rule about the document alone
	Malformed RefusalCode = "malformed"
	// of a later format version than this program reads
	UnsupportedVersion RefusalCode = "unsupported-version"
	// a signature does not verify
	BadSignature RefusalCode = "bad-signature"
	// signed by no listed key
	UnknownKey RefusalCode = "unknown-key"
	// too few distinct listed keys signed
	ThresholdMissed RefusalCode = "threshold-missed"
	// not in the national list
	UnknownProvince RefusalCode = "unknown-province"
	// belongs to another province than required
	ForeignProvince RefusalCode = "foreign-province"
	// no anchor of the list has this authority
	UnknownAuthority RefusalCode = "unknown-authority"
	// a number, size or time below the one already accepted
	Rollback RefusalCode = "rollback"
	// a number further ahead than time allows
	FastForward RefusalCode = "fast-forward"
	// not the epoch that the national list names
	WrongEpoch RefusalCode = "wrong-epoch"
	// a batch's number is not the one expected
	WrongNumber RefusalCode = "wrong-number"
	// does not continue the previous document
	WrongSuccession RefusalCode = "wrong-succession"
	// contradicts a document signed before
	Equivocation RefusalCode = "equivocation"
	// a signed time further ahead than the skew
	FromFuture RefusalCode = "from-future"
	// not the document that the head pins
	DigestMismatch RefusalCode = "digest-mismatch"
	// the leaves do not give the pinned root
	RootMismatch RefusalCode = "root-mismatch"
	// data that the update depends on is missing
	Incomplete RefusalCode = "incomplete"
	// asks for more than the national list grants
	OverClaim RefusalCode = "over-claim"
	// no certificate path to a national root
	NotChained RefusalCode = "not-chained"
	// not the document whose digest the configuration names
	NotPinned RefusalCode = "not-pinned"
	// the state lacks a prerequisite, such as a national list
	NotReady RefusalCode = "not-ready"
	// fields of one document contradict each other
	Contradiction RefusalCode = "contradiction"
	// an idempotency key that was used for another request
	KeyReused RefusalCode = "key-reused"
	// an unknown, expired or used join token, or an access token that the leader rejects
	BadToken RefusalCode = "bad-token"
	// the id or address belongs to a current or former node
	MemberExists RefusalCode = "member-exists"
	// no node of the cluster has this id
	UnknownMember RefusalCode = "unknown-member"
	// the change would leave no reachable majority
	NoQuorum RefusalCode = "no-quorum"
	// the node has not caught up with the leader
	Behind RefusalCode = "behind"
	// removing the node would lose records of use
	HoldsRecords RefusalCode = "holds-records"
	// too many leaves that no honest cluster would log
	UnauthenticatedLeaves RefusalCode = "unauthenticated-leaves"
	// past its expiry time
	Expired RefusalCode = "expired"
	// checking it would exceed the work budget
	TooCostly RefusalCode = "too-costly"
)

// A Refusal is the result of a failed check, as opposed to a malfunction. Nothing was changed.
type Refusal struct {
	Code   RefusalCode
	Detail string // names the field, the limit or the step; no personal data
}

// Error returns the code and the detail.
func (r *Refusal) Error() string { return string(r.Code) + ": " + r.Detail }

// Refuse returns a *Refusal.
func Refuse(code RefusalCode, format string, args ...any) error {
	return &Refusal{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// AsRefusal returns the refusal in err's chain, if there is one.
func AsRefusal(err error) (*Refusal, bool) {
	return errors.AsType[*Refusal](err)
}

// BadField returns a Malformed refusal of the field at path.
func BadField(path, format string, args ...any) error {
	return Refuse(Malformed, "%s: %s", path, fmt.Sprintf(format, args...))
}

// Inconsistent returns a Contradiction refusal: the field at path conflicts with another field.
func Inconsistent(path, format string, args ...any) error {
	return Refuse(Contradiction, "%s: %s", path, fmt.Sprintf(format, args...))
}
