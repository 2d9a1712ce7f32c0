package state

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
)

// Version is the version of commands that this package writes, and the only one it applies.
const Version = 1

// Limits of a command. A trust list travels in one piece; leaves travel in pieces.
const (
	MaxCommandBytes = 24 << 20 // of any command: a list of 16 MiB and what goes with it
	MaxBatches      = 256      // in one command
)

// ErrUnknown is returned when a command is of a version or kind that this program does not know: another node
// runs a newer one. Skipping it would make the replicas differ, so the node must stop.
var ErrUnknown = errors.New("unknown command: this node runs an older version than the one that wrote it")

// AdoptNational continues the chain of national lists. The first one of a cluster is the one with digest Pin.
type AdoptNational struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Pin      trust.Digest
	Raws     [][]byte      // envelopes, in ascending order
	Before   trust.Digest  // of the list in force that the signatures were verified against; zero: none
	Findings []NewFindings // about the trust lists for which the last of Raws changes what the findings rest on
}

// NewFindings are what the leader found out anew about a trust list in force.
type NewFindings struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	List     trust.Digest
	Findings list.Findings
}

// Basis is what a verification of signatures rested on.
type Basis struct {
	_        struct{}     `cbor:",toarray"`
	National trust.Digest // of the national list that named the keys
	Size     uint64       // of the province's log, staged leaves included, when its unverified leaves were looked at again
}

// BasisOf returns the basis of a verification against v, which must have a national list.
func BasisOf(v *registry.View) Basis { return Basis{National: v.National.Digest} }

// PublishList replaces the trust list of a province whose heads this cluster signs.
type PublishList struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Raw      []byte   // as carried, and packed by the leader: see PackList
	Verified []uint64 // indexes below Basis.Size whose signatures verify under keys that are new in the list
	New      *NewList // set by the leader
}

// AppendBatches appends signed batches to the own log. Their signatures verify under the keys that they name.
type AppendBatches struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	Batches [][]byte
}

// CutHead makes the next head of a province whose heads this cluster signs, from the state as it is then.
type CutHead struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Province trust.Province
}

// SignHead brings the signature of the head that was cut.
type SignHead struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Basis    Basis
	Raw      []byte
}

// NewSignHead returns the command for a head that was verified under basis.
func NewSignHead(basis Basis, h *head.Verified) *SignHead {
	return &SignHead{Province: h.Document().Province, Basis: basis, Raw: h.Document().Raw}
}

// AdoptUpdate adopts a foreign province's head, the list that it pins and the log up to the size that it pins.
type AdoptUpdate struct {
	_          struct{} `cbor:",toarray"`
	Now        trust.Time
	Basis      Basis
	Province   trust.Province
	Head       []byte
	List       []byte // like PublishList.Raw; nil: the one that is held
	Generation uint64
	From       uint64 // index of the first leaf
	Leaves     [][]byte
	Unverified []uint64     // indexes of Leaves whose signature was not verified: key not listed, or signature bad
	Verified   []uint64     // indexes below Basis.Size whose signatures verify under keys that are new in the list
	StagedList trust.Digest // under which the staged leaves that the proposer saw were verified; zero: several, or none staged
	New        *NewList     // about List, set by the leader; nil: without List
}

// StageLeaves stores leaves of a foreign log ahead of the head that pins them. They count once it is adopted. What is
// staged already is passed over; without leaves, all that is staged is dropped.
type StageLeaves struct {
	_          struct{} `cbor:",toarray"`
	Now        trust.Time
	Province   trust.Province
	List       trust.Digest // that named the keys
	Generation uint64
	From       uint64
	Leaves     [][]byte
	Unverified []uint64
}

// Compact takes the statement that starts the next generation of a province's log, which every node then makes beside applying. Of
// a log that is written elsewhere it comes with a head of that generation or a later one.
type Compact struct {
	_     struct{} `cbor:",toarray"`
	Now   trust.Time
	Basis Basis
	Raw   []byte // the statement, as carried
	Head  []byte // nil: the log is written here
	List  []byte // that the head pins, like PublishList.Raw; nil: the one that is held

	Brought *list.Summary // of List, set by the leader; nil: without List
}

// ChangeGeneration ends the making of a log's next generation, about which most nodes have come to the same: it takes the place of
// the old one, or the statement is refused.
type ChangeGeneration struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Since    uint64            // index of the entry that took the statement
	Code     trust.RefusalCode // empty: the generation is made
	Detail   string
}

// MarkLeaves notes stored leaves whose signatures verify under keys that a new trust list brings, ahead of that list. It changes nothing that
// counts: the keys are not listed yet.
type MarkLeaves struct {
	_          struct{} `cbor:",toarray"`
	Province   trust.Province
	Generation uint64
	Verified   []uint64 // indexes in the log, staged leaves included; at most MaxMarks
}

// MaxMarks is how many leaves one command may mark as verified: another province decides how many there are, and every write would wait for it.
const MaxMarks = 4096

// SweepLog removes a part of what the last compaction dropped. Nothing reads it any more.
type SweepLog struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
}

// RecordEquivocation keeps two heads of one session, both signed by the province, that contradict each other.
type RecordEquivocation struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Province trust.Province
	A, B     []byte
}

// RecordProof keeps a proof that a foreign province contradicted itself, as it was found or handed on: two heads of one
// session, which contradict each other by themselves or pin logs that hold different leaves at one index.
type RecordProof struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	Basis    Basis
	Province trust.Province
	A, B     []byte
	Fork     *fork // nil: the heads say enough
}

// NewRecordProof returns the command.
func NewRecordProof(now trust.Time, basis Basis, p *evidence.Proof) *RecordProof {
	return &RecordProof{Now: now, Basis: basis, Province: p.Province, A: p.A, B: p.B, Fork: forkOf(p.Fork)}
}

// Unsettle says that a peer holds an own head that the state may lack, or, without a head, how far an unsettled
// cluster has come.
type StartRecovery struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	Basis   Basis
	Head    []byte // validly signed; nil: none
	Trouble string // why the cluster is not settled yet
	Stuck   bool   // only a new session helps
}

// Settle ends the unsettled state.
type FinishRecovery struct {
	_      struct{} `cbor:",toarray"`
	Now    trust.Time
	Basis  Basis
	Floors [][]byte // the highest heads that others hold, validly signed: of own provinces taken back, of others floors
}

// ResetTime puts the latest time of the registry back to Now. Leaders whose clocks were wrong left one that is still to come: all nodes
// would doubt their own clocks until then. Heads and leaves that carry such a time stay as they are: others may hold them.
type ResetTime struct {
	_   struct{} `cbor:",toarray"`
	Now trust.Time
}
