package state

import (
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// commands gives each command's type, number, checks and effect. Apply runs the checks in order,
// then the effect, which may still reject the command. The numbers are stored in the Raft log and
// must never be reused.
var commands = []definition{
	define[AcceptNational](1, nil, (*Machine).acceptNational),
	define[PublishList](2, checks{currentBasis}, (*Machine).publishList),
	define[AppendBatches](3, checks{fewBatches, notRecovering}, (*Machine).appendBatches),
	define[PrepareHead](4, checks{notRecovering}, (*Machine).prepareHead),
	define[SignHead](5, checks{notRecovering, currentBasis}, (*Machine).signHead),
	define[AcceptUpdate](6, checks{currentBasis}, (*Machine).acceptUpdate),
	define[StageLeaves](7, nil, (*Machine).stageLeaves),
	define[RecordEquivocation](8, checks{currentBasis}, onProvince((*Machine).member, (*province).recordEquivocation)),
	define[AppendEvents](9, checks{notRecovering}, (*Machine).appendEvents),
	define[RecordProof](10, checks{currentBasis}, onProvince((*Machine).foreign, (*province).recordProof)),
	define[Piece](14, nil, nil), // Machine.apply assembles the command and applies that
	define[MarkLeaves](15, nil, (*Machine).markLeaves),
	define[StartRecovery](16, nil, (*Machine).startRecovery),
	define[FinishRecovery](17, nil, (*Machine).finishRecovery),
	define[GiveUp](20, nil, giveUp),
	define[AcknowledgeLoss](21, checks{notRecovering}, acknowledgeLoss),
	define[AddToken](24, nil, onRoster(roster.addToken)),
	define[Enroll](25, nil, onRoster(roster.enroll)),
	define[Retire](26, nil, onRoster(roster.retire)),
	define[Register](27, checks{notRemoved}, onRoster(roster.register)),
	define[SetReader](28, checks{notRemoved}, onRoster(roster.setReader)),
	define[ResetTime](29, nil, (*Machine).resetTime),
	define[Relocate](30, checks{notRemoved}, onRoster(roster.relocate)),
	define[RaiseVersion](31, nil, (*Machine).raiseVersion),
	define[OpenProposal](40, checks{notRecovering}, openProposal),
	define[DecideProposal](41, checks{notRecovering}, decideProposal),
	define[RecordHeartbeat](45, checks{notRecovering}, (*Machine).recordHeartbeat),
	define[ClaimNote](50, checks{notRecovering}, claimNote),
	define[CountNotes](51, checks{notRecovering}, countNotes),
	define[PutObjection](55, checks{notRecovering}, putObjection),
	define[PutSettings](60, nil, putSettings),
}

// A definition is one row of the table.
type definition struct {
	kind   Kind
	body   reflect.Type // pointer to the command's struct
	checks checks
	apply  func(m *Machine, b *store.Batch, body any) error
}

// checks are preconditions of a command. They do not change the state.
type checks []func(m *Machine, r store.Reader, body any) error

type effect[C any] func(*Machine, *store.Batch, *C) error

func define[C any](kind Kind, checks checks, apply effect[C]) definition {
	return definition{kind, reflect.TypeFor[*C](), checks, func(m *Machine, b *store.Batch, body any) error {
		return apply(m, b, body.(*C))
	}}
}

// onProvince applies a command to the province in its Province field, if find accepts that province.
func onProvince[C any](
	find func(*Machine, trust.Province) (*province, error),
	apply func(*province, *store.Batch, *C) error,
) effect[C] {
	return func(m *Machine, b *store.Batch, c *C) error {
		p, err := find(m, field[trust.Province](c, "Province"))
		if err != nil {
			return err
		}

		return apply(p, b, c)
	}
}

func onRoster[C any](apply func(roster, *C) error) effect[C] {
	return func(m *Machine, b *store.Batch, c *C) error { return apply(roster{b, m.newest}, c) }
}

func currentBasis(m *Machine, _ store.Reader, body any) error {
	return m.national.checkBasis(field[Basis](body, "Basis"))
}

func notRecovering(m *Machine, _ store.Reader, _ any) error { return m.recovery.check() }

func fewBatches(_ *Machine, _ store.Reader, body any) error {
	if n := len(body.(*AppendBatches).Batches); n > MaxBatches {
		return trust.Refuse(trust.TooLarge, "%d batches in a command, want at most %d", n, MaxBatches)
	}

	return nil
}

func notRemoved(_ *Machine, r store.Reader, body any) error {
	var m Member
	if _, err := loadOptional(r, store.MemberKey(field[string](body, "ID")), &m); err != nil || !m.Removed {
		return err
	}

	return trust.Refuse(trust.UnknownMember, "%s was removed", m.ID)
}

// field returns the named field of a command, or zero if the command has no such field.
func field[T any](body any, name string) (value T) {
	if f := reflect.Indirect(reflect.ValueOf(body)).FieldByName(name); f.IsValid() {
		value = f.Interface().(T)
	}

	return value
}

// TimeOf returns the proposer's time in a command, or 0 if the command carries none.
func TimeOf(body any) trust.Time { return field[trust.Time](body, "Now") }

// definitionOf returns nil unless body points to a command.
func definitionOf(body any) *definition {
	if i := slices.IndexFunc(commands, func(d definition) bool { return d.body == reflect.TypeOf(body) }); i >= 0 {
		return &commands[i]
	}

	return nil
}

// Kind is the number of a command.
type Kind uint64

// definition returns nil for an unknown number.
func (k Kind) definition() *definition {
	if i := slices.IndexFunc(commands, func(d definition) bool { return d.kind == k }); i >= 0 {
		return &commands[i]
	}

	return nil
}

// String returns the name of the command.
func (k Kind) String() string {
	if def := k.definition(); def != nil {
		return def.body.Elem().Name()
	}

	return "configuration"
}
