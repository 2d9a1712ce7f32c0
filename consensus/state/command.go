package state

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/fxamacker/cbor/v2"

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

// Kind says what a command does.
type Kind uint64

// The kinds, as encoded.
const (
	KindAdoptNational      Kind = 1
	KindPublishList        Kind = 2
	KindAppendBatches      Kind = 3
	KindCutHead            Kind = 4
	KindSignHead           Kind = 5
	KindAdoptUpdate        Kind = 6
	KindStageLeaves        Kind = 7
	KindRecordEquivocation Kind = 8
	KindAppendEvents       Kind = 9
	KindRecordProof        Kind = 10
	KindCompact            Kind = 11
	KindChangeGeneration   Kind = 12
	KindSweepLog           Kind = 13
	KindPiece              Kind = 14
	KindMarkLeaves         Kind = 15
	KindUnsettle           Kind = 16
	KindSettle             Kind = 17
	KindKeepStatusList     Kind = 18
	KindGivePlaces         Kind = 19
	KindAddToken           Kind = 24
	KindEnroll             Kind = 25
	KindRetire             Kind = 26
	KindRegister           Kind = 27
	KindSetReader          Kind = 28
	KindResetTime          Kind = 29
	KindRelocate           Kind = 30
)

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

type command struct {
	_       struct{} `cbor:",toarray"`
	Version uint64
	Kind    Kind
	Body    cbor.RawMessage
}

// Encode returns the bytes of a command, which is a pointer to or a value of one of the types above.
func Encode(body any) ([]byte, error) {
	kind := kindOf(body)
	if kind == 0 {
		return nil, fmt.Errorf("encoding a command: %T is none", body)
	}
	b := encode(command{Version: Version, Kind: kind, Body: encode(body)})
	if len(b) > MaxCommandBytes {
		return nil, trust.Refuse(trust.TooLarge, "a command of %d bytes, want at most %d", len(b), MaxCommandBytes)
	}
	return b, nil
}

func kindOf(body any) Kind {
	switch body.(type) {
	case *AdoptNational:
		return KindAdoptNational
	case *PublishList:
		return KindPublishList
	case *AppendBatches:
		return KindAppendBatches
	case *AppendEvents:
		return KindAppendEvents
	case *CutHead:
		return KindCutHead
	case *SignHead:
		return KindSignHead
	case *AdoptUpdate:
		return KindAdoptUpdate
	case *StageLeaves:
		return KindStageLeaves
	case *RecordEquivocation:
		return KindRecordEquivocation
	case *RecordProof:
		return KindRecordProof
	case *Compact:
		return KindCompact
	case *ChangeGeneration:
		return KindChangeGeneration
	case *SweepLog:
		return KindSweepLog
	case *MarkLeaves:
		return KindMarkLeaves
	case *Piece:
		return KindPiece
	case *StartRecovery:
		return KindUnsettle
	case *FinishRecovery:
		return KindSettle
	case *KeepStatusList:
		return KindKeepStatusList
	case *GivePlaces:
		return KindGivePlaces
	case *AddToken:
		return KindAddToken
	case *Enroll:
		return KindEnroll
	case *Retire:
		return KindRetire
	case *Register:
		return KindRegister
	case *SetReader:
		return KindSetReader
	case *ResetTime:
		return KindResetTime
	case *Relocate:
		return KindRelocate
	}
	return 0
}

// TimeOf returns the time that a command carries, which is what its proposer's clock showed; 0: it carries none.
func TimeOf(body any) trust.Time {
	f := reflect.Indirect(reflect.ValueOf(body)).FieldByName("Now")
	if !f.IsValid() {
		return 0
	}
	return f.Interface().(trust.Time)
}

// Decode reads a command and returns a pointer to one of the types above. The error is ErrUnknown for a version or
// kind that is not known; any other means that the bytes are no command.
func Decode(b []byte) (any, error) {
	if len(b) > MaxCommandBytes {
		return nil, fmt.Errorf("reading a command: %d bytes, want at most %d", len(b), MaxCommandBytes)
	}
	var c command
	if kind := kindAt(b); kind != 0 {
		c.Version, c.Kind, c.Body = Version, kind, b[3:] // a trust list in it is copied once less
	} else if err := decode(b, &c); err != nil {
		return nil, fmt.Errorf("reading a command: %w", err)
	}
	if c.Version != Version {
		return nil, fmt.Errorf("reading a command of version %d, want %d: %w", c.Version, Version, ErrUnknown)
	}
	body := bodyOf(c.Kind)
	if body == nil {
		return nil, fmt.Errorf("reading a command of kind %d: %w", c.Kind, ErrUnknown)
	}
	if err := decode(c.Body, body); err != nil {
		return nil, fmt.Errorf("reading a command of kind %d: %w", c.Kind, err)
	}
	return body, nil
}

// kindAt returns the kind of a command below 24, as CBOR has it in one byte, or 0.
func kindAt(b []byte) Kind {
	const array3 = 0x83
	if len(b) > 3 && b[0] == array3 && b[1] == Version && b[2] < 24 {
		return Kind(b[2])
	}
	return 0
}

func bodyOf(k Kind) any {
	switch k {
	case KindAdoptNational:
		return new(AdoptNational)
	case KindPublishList:
		return new(PublishList)
	case KindAppendBatches:
		return new(AppendBatches)
	case KindAppendEvents:
		return new(AppendEvents)
	case KindCutHead:
		return new(CutHead)
	case KindSignHead:
		return new(SignHead)
	case KindAdoptUpdate:
		return new(AdoptUpdate)
	case KindStageLeaves:
		return new(StageLeaves)
	case KindRecordEquivocation:
		return new(RecordEquivocation)
	case KindRecordProof:
		return new(RecordProof)
	case KindCompact:
		return new(Compact)
	case KindChangeGeneration:
		return new(ChangeGeneration)
	case KindSweepLog:
		return new(SweepLog)
	case KindMarkLeaves:
		return new(MarkLeaves)
	case KindPiece:
		return new(Piece)
	case KindUnsettle:
		return new(StartRecovery)
	case KindSettle:
		return new(FinishRecovery)
	case KindKeepStatusList:
		return new(KeepStatusList)
	case KindGivePlaces:
		return new(GivePlaces)
	case KindAddToken:
		return new(AddToken)
	case KindEnroll:
		return new(Enroll)
	case KindRetire:
		return new(Retire)
	case KindRegister:
		return new(Register)
	case KindSetReader:
		return new(SetReader)
	case KindResetTime:
		return new(ResetTime)
	case KindRelocate:
		return new(Relocate)
	}
	return nil
}
