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
	// The input exceeds the size limit, which is checked before parsing.
	TooLarge RefusalCode = "too-large"
	// The document fails strict parsing, or breaks a rule that concerns only the document itself.
	Malformed RefusalCode = "malformed"
	// The format version is later than the version that this program reads.
	UnsupportedVersion RefusalCode = "unsupported-version"
	// A signature does not verify.
	BadSignature RefusalCode = "bad-signature"
	// The document is not signed by any listed key.
	UnknownKey RefusalCode = "unknown-key"
	// Too few distinct listed keys have signed.
	ThresholdMissed RefusalCode = "threshold-missed"
	// The province is not in the national list.
	UnknownProvince RefusalCode = "unknown-province"
	// The input belongs to the wrong province.
	ForeignProvince RefusalCode = "foreign-province"
	// No anchor in the trust list belongs to this authority.
	UnknownAuthority RefusalCode = "unknown-authority"
	// A number, size or time is lower than the value already accepted.
	Rollback RefusalCode = "rollback"
	// A number has advanced further than the elapsed time allows.
	FastForward RefusalCode = "fast-forward"
	// The epoch differs from the epoch in the national list.
	WrongEpoch RefusalCode = "wrong-epoch"
	// A batch does not have the expected number.
	WrongNumber RefusalCode = "wrong-number"
	// The document does not follow on from the previous document.
	WrongSuccession RefusalCode = "wrong-succession"
	// The document contradicts a document that was signed earlier.
	Equivocation RefusalCode = "equivocation"
	// A signed time is further in the future than the permitted clock skew.
	FromFuture RefusalCode = "from-future"
	// The document is not the one that the head pins.
	DigestMismatch RefusalCode = "digest-mismatch"
	// The leaves do not hash to the pinned root.
	RootMismatch RefusalCode = "root-mismatch"
	// Data that the update depends on is missing.
	Incomplete RefusalCode = "incomplete"
	// The document claims more than the national list grants.
	OverClaim RefusalCode = "over-claim"
	// There is no certificate path to a national root.
	NotChained RefusalCode = "not-chained"
	// The document does not match the digest in the configuration.
	NotPinned RefusalCode = "not-pinned"
	// The state is missing a prerequisite, such as a national list.
	NotReady RefusalCode = "not-ready"
	// Fields of the same document contradict each other.
	Contradiction RefusalCode = "contradiction"
	// The idempotency key was already used for a different request.
	KeyReused RefusalCode = "key-reused"
	// A join token is unknown, expired or already used, or the leader rejects an access token.
	BadToken RefusalCode = "bad-token"
	// The id or address belongs to a current or former node.
	MemberExists RefusalCode = "member-exists"
	// No node in the cluster has this id.
	UnknownMember RefusalCode = "unknown-member"
	// The change would leave no reachable majority.
	NoQuorum RefusalCode = "no-quorum"
	// The node has not caught up with the leader.
	Behind RefusalCode = "behind"
	// Removing the node would lose usage records.
	HoldsRecords RefusalCode = "holds-records"
	// There are too many leaves that no honest cluster would log.
	UnauthenticatedLeaves RefusalCode = "unauthenticated-leaves"
	// The expiry time has passed.
	Expired RefusalCode = "expired"
	// Checking the input would exceed the work budget.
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

// InconsistentField returns a Contradiction refusal: the field at path conflicts with another
// field.
func InconsistentField(path, format string, args ...any) error {
	return Refuse(Contradiction, "%s: %s", path, fmt.Sprintf(format, args...))
}
