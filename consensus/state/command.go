package state

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Version is the version of commands that this package writes, and the only one it applies.
const Version = 1

// Limits of a command. A trust list must fit into one command; leaves can be split.
const (
	MaxCommandBytes = 24 << 20 // a list of 16 MiB and its metadata
	MaxBatches      = 256      // in one command
)

// ErrUnknown is returned for a command of an unknown version or kind. The node must stop, because
// skipping it would make replicas diverge.
var ErrUnknown = errors.New("unknown command: this node runs an older version than the one that wrote it")

// AcceptNational extends the chain of national lists. A cluster's first list must have the digest Pin.
type AcceptNational struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Pin      trust.Digest
	Raws     [][]byte      // envelopes, in ascending order
	Before   trust.Digest  // of the list in force that the signatures were verified against; zero: none
	Findings []NewFindings // for the trust lists that the last of Raws affects
}

// NewFindings is the leader's new evaluation of a trust list in force.
type NewFindings struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	List     trust.Digest
	Findings list.Findings
}

// Basis identifies the state against which the leader verified signatures.
type Basis struct {
	_        struct{}     `cbor:",toarray"`
	National trust.Digest // of the national list that named the keys
	Size     uint64       // of the log, including staged leaves, when its unverified leaves were rechecked
}

// BasisOf returns the basis of a verification against v, which must have a national list.
func BasisOf(v *registry.View) Basis { return Basis{National: v.National.Digest} }

// PublishList replaces the trust list of the own province.
type PublishList struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Raw      []byte   // the envelope; see CompressList
	Verified []uint64 // indexes below Basis.Size whose signatures verify under keys that are new in the list
	New      *NewList // set by the leader
}

// AppendBatches appends batches to this province's log. The leader has verified their signatures.
type AppendBatches struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	Batches [][]byte
}

// PrepareHead creates the payload of the own province's next head from the current state.
type PrepareHead struct {
	_   struct{} `cbor:",toarray"`
	Now trust.Time
}

// SignHead supplies the signed envelope of the pending head.
type SignHead struct {
	_     struct{} `cbor:",toarray"`
	Basis Basis
	Raw   []byte
}

// NewSignHead returns the command for a head that was verified under basis.
func NewSignHead(basis Basis, h *head.Verified) *SignHead {
	return &SignHead{Basis: basis, Raw: h.Document().Raw}
}

// AcceptUpdate accepts a foreign province's head, the list that it pins and the log up to the size
// that it pins.
type AcceptUpdate struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Province trust.Province
	Head     []byte
	List     []byte // like PublishList.Raw; nil: the stored list
	From     uint64 // index of the first leaf
	Leaves   [][]byte
	// indexes of Leaves whose signature was not verified: key not listed, or signature bad
	Unverified []uint64
	// indexes below Basis.Size whose signatures verify under keys that are new in the list
	Verified []uint64
	// under which the staged leaves that the proposer saw were verified; zero: several, or none staged
	StagedList trust.Digest
	// about List, set by the leader; nil: without List
	New *NewList
}

// StageLeaves stores leaves of a foreign or a lost log ahead of the head that pins them. Without
// leaves, it drops staged ones.
type StageLeaves struct {
	_          struct{} `cbor:",toarray"`
	Now        trust.Time
	Province   trust.Province
	List       trust.Digest // that named the keys
	From       uint64
	Leaves     [][]byte
	Unverified []uint64
}

// MarkLeaves marks stored leaves as verified under the keys of an upcoming trust list. They do not
// count until that list is in force.
type MarkLeaves struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Verified []uint64 // indexes in the log, staged leaves included; at most MaxVerifiedLeaves
}

// MaxVerifiedLeaves bounds the leaves that one command marks as verified. Another province controls
// their number and could otherwise stall all writes.
const MaxVerifiedLeaves = 4096

// RecordEquivocation stores two validly signed heads of one epoch that contradict each other.
type RecordEquivocation struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Province trust.Province
	A, B     []byte
}

// RecordProof stores a proof against another province: two heads of one epoch that contradict each
// other or pin forked logs.
type RecordProof struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Province trust.Province
	A, B     []byte
	Fork     *fork // nil: the heads alone contradict each other
}

// NewRecordProof returns the command for a proof that was verified under basis.
func NewRecordProof(now trust.Time, basis Basis, p *evidence.Proof) *RecordProof {
	return &RecordProof{Now: now, Basis: basis, Province: p.Province, A: p.A, B: p.B, Fork: forkOf(p.Fork)}
}

// StartRecovery reports that a peer has a head of this cluster's that the state may lack. Without a
// head, it records the progress of recovery.
type StartRecovery struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	Basis   Basis
	Head    []byte // validly signed; nil: none
	Problem string // why recovery has not finished
	Stuck   bool   // recovery needs a new epoch
}

// GiveUp ends a recovery's wait for a province. An operator has accepted the loss of the data that
// only this province has. The own province stands for its leaves that a new epoch has truncated.
type GiveUp struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
}

// FinishRecovery ends recovery.
type FinishRecovery struct {
	_     struct{} `cbor:",toarray"`
	Now   trust.Time
	Basis Basis
	// the highest verified heads that peers have; the own one must be accepted, foreign ones become
	// minimum heads
	HighestHeads [][]byte
	// see registry.Loss
	Mirrors []string
}

// ResetTime sets the registry's clock back to Now. A leader with a wrong clock may have left a
// future time, which makes all nodes distrust their own clocks. Heads and leaves with such a time
// are unchanged, because other provinces may have them.
type ResetTime struct {
	_   struct{} `cbor:",toarray"`
	Now trust.Time
}
