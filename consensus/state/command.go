package state

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// CommandVersion is the version of commands that this package writes, and the only one it applies.
const CommandVersion = 1

// Limits of a command. Before VersionListBlocks, a whole trust list must fit into one command.
const (
	MaxCommandBytes      = 64 << 20 // a compressed list and its metadata
	MaxBatchesPerCommand = 256
)

// ErrUnknownCommand is returned for a command of an unknown version or kind. The node must stop,
// because skipping the command would make replicas diverge.
var ErrUnknownCommand = errors.New("unknown command: this node runs an older version than the node that wrote the command")

// AcceptNationalLists extends the chain of national lists. A cluster's first list must have the
// digest Pin.
type AcceptNationalLists struct {
	_              struct{} `cbor:",toarray"`
	Now            trust.Time
	Pin            trust.Digest
	Envelopes      [][]byte          // in ascending order
	PreviousDigest trust.Digest      // the list in force against which the signatures were verified, or zero
	Findings       []UpdatedFindings // for the trust lists that the last national list affects
}

// UpdatedFindings is the leader's new evaluation of a trust list in force.
type UpdatedFindings struct {
	_          struct{} `cbor:",toarray"`
	Province   trust.Province
	ListDigest trust.Digest
	Findings   list.Findings
}

// VerificationBasis identifies the state against which the leader verified signatures.
type VerificationBasis struct {
	_              struct{}     `cbor:",toarray"`
	NationalDigest trust.Digest // the national list that named the keys
	LogSize        uint64       // including staged leaves, at the time when the unverified leaves were rechecked
}

// VerificationBasisOf returns the basis of a verification against v, which must have a national
// list.
func VerificationBasisOf(v *registry.View) VerificationBasis {
	return VerificationBasis{NationalDigest: v.National.Digest}
}

// PublishTrustList replaces the trust list of the local province.
type PublishTrustList struct {
	_     struct{} `cbor:",toarray"`
	Now   trust.Time
	Basis VerificationBasis
	Raw   []byte // see EncodeManifest; before VersionListBlocks, see list.Compress
	// VerifiedIndexes identifies the leaves below Basis.LogSize whose signatures verify under keys
	// that are new in the list.
	VerifiedIndexes []uint64
	Metadata        *ListMetadata // set by the leader
}

// AppendBatches appends batches to this province's log. The leader has verified their signatures.
type AppendBatches struct {
	_          struct{} `cbor:",toarray"`
	Now        trust.Time
	Batches    [][]byte
	Submitters []Submitter // one for each batch, or none
}

// PrepareHead creates the payload of the local province's next head from the current state.
type PrepareHead struct {
	_   struct{} `cbor:",toarray"`
	Now trust.Time
}

// SignHead supplies the signed envelope of the pending head.
type SignHead struct {
	_     struct{} `cbor:",toarray"`
	Basis VerificationBasis
	Raw   []byte
}

// NewSignHead returns the command for a head that was verified under basis.
func NewSignHead(basis VerificationBasis, h *head.Verified) *SignHead {
	return &SignHead{Basis: basis, Raw: h.Document().Raw}
}

// AcceptUpdate accepts a foreign province's head, the list that it pins and the log up to the size
// that it pins.
type AcceptUpdate struct {
	_          struct{} `cbor:",toarray"`
	Now        trust.Time
	Basis      VerificationBasis
	Province   trust.Province
	Head       []byte
	List       []byte // like PublishTrustList.Raw; nil selects the stored list
	FirstIndex uint64 // index of the first leaf
	Leaves     [][]byte
	// UnverifiedIndexes identifies the Leaves whose key is not listed or whose signature is
	// invalid.
	UnverifiedIndexes []uint64
	// VerifiedIndexes identifies the leaves below Basis.LogSize whose signatures verify under keys
	// that are new in the list.
	VerifiedIndexes []uint64
	// StagedList is the trust list under which the staged leaves that the proposer saw were
	// verified. It is zero if there were several lists or no staged leaves.
	StagedList trust.Digest
	// Metadata describes List and is set by the leader. It is nil if List is nil.
	Metadata *ListMetadata
}

// StageLeaves stores leaves of a foreign or a lost log ahead of the head that pins them. A command
// without leaves drops the staged leaves.
type StageLeaves struct {
	_                 struct{} `cbor:",toarray"`
	Now               trust.Time
	Province          trust.Province
	ListDigest        trust.Digest // the trust list that named the keys
	FirstIndex        uint64
	Leaves            [][]byte
	UnverifiedIndexes []uint64
}

// MarkLeavesVerified marks stored leaves as verified under the keys of an upcoming trust list. They
// do not count until that list is in force.
type MarkLeavesVerified struct {
	_               struct{} `cbor:",toarray"`
	Province        trust.Province
	VerifiedIndexes []uint64 // indexes in the log, staged leaves included; at most MaxVerifiedLeaves
}

// MaxVerifiedLeaves bounds the leaves that one command marks as verified. Another province controls
// their number and could otherwise stall all writes.
const MaxVerifiedLeaves = 4096

// RecordEquivocation stores two validly signed heads of one epoch that contradict each other.
type RecordEquivocation struct {
	_            struct{} `cbor:",toarray"`
	Now          trust.Time
	Basis        VerificationBasis
	Province     trust.Province
	HeadA, HeadB []byte
}

// RecordProof stores a proof against another province: two heads of one epoch that contradict each
// other or pin forked logs.
type RecordProof struct {
	_            struct{} `cbor:",toarray"`
	Now          trust.Time
	Basis        VerificationBasis
	Province     trust.Province
	HeadA, HeadB []byte
	Fork         *forkRecord // nil if the heads alone contradict each other
}

// NewRecordProof returns the command for a proof that was verified under basis.
func NewRecordProof(now trust.Time, basis VerificationBasis, p *evidence.Proof) *RecordProof {
	return &RecordProof{
		Now:      now,
		Basis:    basis,
		Province: p.Province,
		HeadA:    p.A,
		HeadB:    p.B,
		Fork:     newForkRecord(p.Fork),
	}
}

// StartRecovery reports that a peer has a head that this cluster signed and that may be missing
// from the state. A command without a head records the progress of the recovery.
type StartRecovery struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	Basis   VerificationBasis
	Head    []byte // a validly signed head, or nil
	Problem string // why recovery has not finished
	Stuck   bool   // recovery needs a new epoch
}

// GiveUp stops a recovery from waiting for a province. An operator has accepted the loss of the
// data that only this province has. Naming the local province gives up the local leaves that a new
// epoch has truncated.
type GiveUp struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
}

// FinishRecovery ends recovery.
type FinishRecovery struct {
	_     struct{} `cbor:",toarray"`
	Now   trust.Time
	Basis VerificationBasis
	// HighestHeads are the highest verified heads that peers have. The local province's head must
	// already be accepted. The heads of other provinces become minimum heads.
	HighestHeads [][]byte
	// Mirrors is copied to the loss report; see registry.Loss.
	Mirrors []string
}

// ResetTime sets the registry's clock back to Now. A leader with a wrong clock may have left a
// future time, which makes all nodes distrust their own clocks. Heads and leaves with such a time
// are unchanged, because other provinces may have them.
type ResetTime struct {
	_   struct{} `cbor:",toarray"`
	Now trust.Time
}
