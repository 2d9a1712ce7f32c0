package trust

import (
	"errors"
	"fmt"
)

// A RefusalCode says why external input was rejected. The set is closed, so a code can be a metric label.
type RefusalCode string

// The reasons for which a document, a batch or an update is refused.
const (
	TooLarge              RefusalCode = "too-large"              // over the size limit, before any parsing
	Malformed             RefusalCode = "malformed"              // fails strict parsing, or a rule about the document alone
	UnsupportedVersion    RefusalCode = "unsupported-version"    // of a later format version than this program reads
	BadSignature          RefusalCode = "bad-signature"          // a signature does not verify
	UnknownKey            RefusalCode = "unknown-key"            // signed by no listed key
	ThresholdMissed       RefusalCode = "threshold-missed"       // too few distinct listed keys signed
	UnknownProvince       RefusalCode = "unknown-province"       // not in the national list
	ForeignProvince       RefusalCode = "foreign-province"       // belongs to another province than required
	UnknownAuthority      RefusalCode = "unknown-authority"      // no anchor of the list has this authority
	Rollback              RefusalCode = "rollback"               // a number, size or time below the one already accepted
	FastForward           RefusalCode = "fast-forward"           // a number further ahead than time allows
	WrongEpoch            RefusalCode = "wrong-epoch"            // not the epoch that the national list names
	WrongNumber           RefusalCode = "wrong-number"           // a batch's number is not the one expected
	WrongSuccession       RefusalCode = "wrong-succession"       // does not continue the previous document
	Equivocation          RefusalCode = "equivocation"           // contradicts a document signed before
	FromFuture            RefusalCode = "from-future"            // a signed time further ahead than the skew
	DigestMismatch        RefusalCode = "digest-mismatch"        // not the document that the head pins
	RootMismatch          RefusalCode = "root-mismatch"          // the leaves do not give the pinned root
	Incomplete            RefusalCode = "incomplete"             // data that the update depends on is missing
	OverClaim             RefusalCode = "over-claim"             // asks for more than the national list grants
	NotChained            RefusalCode = "not-chained"            // no certificate path to a national root
	NotPinned             RefusalCode = "not-pinned"             // not the document whose digest the configuration names
	NotReady              RefusalCode = "not-ready"              // the state lacks a prerequisite, such as a national list
	Contradiction         RefusalCode = "contradiction"          // fields of one document contradict each other
	KeyReused             RefusalCode = "key-reused"             // an idempotency key that was used for another request
	BadToken              RefusalCode = "bad-token"              // an unknown, expired or used join token, or an access token that the leader rejects
	MemberExists          RefusalCode = "member-exists"          // the id or address belongs to a current or former node
	UnknownMember         RefusalCode = "unknown-member"         // no node of the cluster has this id
	NoQuorum              RefusalCode = "no-quorum"              // the change would leave no reachable majority
	Behind                RefusalCode = "behind"                 // the node has not caught up with the leader
	HoldsRecords          RefusalCode = "holds-records"          // removing the node would lose records of use
	UnauthenticatedLeaves RefusalCode = "unauthenticated-leaves" // too many leaves that no honest cluster would log
	Expired               RefusalCode = "expired"                // past its expiry time
	TooCostly             RefusalCode = "too-costly"             // checking it would exceed the work budget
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
