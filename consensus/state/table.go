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
var commands = []commandDefinition{
	define[AcceptNational](1, nil, (*Machine).acceptNational),
	define[PublishList](2, preconditions{checkBasis}, (*Machine).publishList),
	define[AppendBatches](3, preconditions{checkBatchCount, checkNotRecovering}, (*Machine).appendBatches),
	define[PrepareHead](4, preconditions{checkNotRecovering}, (*Machine).prepareHead),
	define[SignHead](5, preconditions{checkNotRecovering, checkBasis}, (*Machine).signHead),
	define[AcceptUpdate](6, preconditions{checkBasis}, (*Machine).acceptUpdate),
	define[StageLeaves](7, nil, (*Machine).stageLeaves),
	define[RecordEquivocation](
		8,
		preconditions{checkBasis},
		onProvince((*Machine).listedProvince, (*province).recordEquivocation),
	),
	define[AppendEvents](9, preconditions{checkNotRecovering}, (*Machine).appendEvents),
	define[RecordProof](10, preconditions{checkBasis}, onProvince((*Machine).requireForeign, (*province).recordProof)),
	define[Piece](14, nil, nil), // Machine.apply assembles the command and applies that
	define[MarkLeaves](15, nil, (*Machine).markLeaves),
	define[StartRecovery](16, nil, (*Machine).startRecovery),
	define[FinishRecovery](17, nil, (*Machine).finishRecovery),
	define[GiveUp](20, nil, giveUp),
	define[AcknowledgeLoss](21, preconditions{checkNotRecovering}, acknowledgeLoss),
	define[AddToken](24, nil, onRoster(roster.addToken)),
	define[Enroll](25, nil, onRoster(roster.enroll)),
	define[Retire](26, nil, onRoster(roster.retire)),
	define[Register](27, preconditions{checkNotRemoved}, onRoster(roster.register)),
	define[SetReader](28, preconditions{checkNotRemoved}, onRoster(roster.setReader)),
	define[ResetTime](29, nil, (*Machine).resetTime),
	define[Relocate](30, preconditions{checkNotRemoved}, onRoster(roster.relocate)),
	define[RaiseVersion](31, nil, (*Machine).raiseVersion),
	define[OpenProposal](40, preconditions{checkNotRecovering}, openProposal),
	define[DecideProposal](41, preconditions{checkNotRecovering}, decideProposal),
	define[RecordHeartbeat](45, preconditions{checkNotRecovering}, (*Machine).recordHeartbeat),
	define[ClaimNote](50, preconditions{checkNotRecovering}, claimNote),
	define[CountNotes](51, preconditions{checkNotRecovering}, countNotes),
	define[PutObjection](55, preconditions{checkNotRecovering}, putObjection),
	define[PutSettings](60, nil, putSettings),
}

// A commandDefinition is one row of the table.
type commandDefinition struct {
	kind     CommandKind
	bodyType reflect.Type // pointer to the command's struct
	checks   preconditions
	apply    func(m *Machine, b *store.Batch, body any) error
}

// preconditions are the checks that a command must pass. They do not change the state.
type preconditions []func(m *Machine, r store.Reader, body any) error

type applyFunc[C any] func(*Machine, *store.Batch, *C) error

func define[C any](kind CommandKind, checks preconditions, apply applyFunc[C]) commandDefinition {
	return commandDefinition{kind, reflect.TypeFor[*C](), checks, func(m *Machine, b *store.Batch, body any) error {
		return apply(m, b, body.(*C))
	}}
}

// onProvince applies a command to the province in its Province field, if find accepts that province.
func onProvince[C any](
	find func(*Machine, trust.Province) (*province, error),
	apply func(*province, *store.Batch, *C) error,
) applyFunc[C] {
	return func(m *Machine, b *store.Batch, c *C) error {
		p, err := find(m, commandField[trust.Province](c, "Province"))
		if err != nil {
			return err
		}

		return apply(p, b, c)
	}
}

func onRoster[C any](apply func(roster, *C) error) applyFunc[C] {
	return func(m *Machine, b *store.Batch, c *C) error { return apply(roster{b, m.latestTime}, c) }
}

func checkBasis(m *Machine, _ store.Reader, body any) error {
	return m.national.checkBasis(commandField[Basis](body, "Basis"))
}

func checkNotRecovering(m *Machine, _ store.Reader, _ any) error { return m.recovery.checkInactive() }

func checkBatchCount(_ *Machine, _ store.Reader, body any) error {
	if n := len(body.(*AppendBatches).Batches); n > MaxBatches {
		return trust.Refuse(trust.TooLarge, "the command has %d batches, must have at most %d", n, MaxBatches)
	}

	return nil
}

func checkNotRemoved(_ *Machine, r store.Reader, body any) error {
	var m Member
	if _, err := loadOptional(r, store.MemberKey(commandField[string](body, "ID")), &m); err != nil || !m.Removed {
		return err
	}

	return trust.Refuse(trust.UnknownMember, "%s was removed", m.ID)
}

// commandField returns the named field of a command, or zero if the command has no such field. The
// fields Now, Basis, Province and ID are found this way, so they must keep their names.
func commandField[T any](body any, name string) (value T) {
	if f := reflect.Indirect(reflect.ValueOf(body)).FieldByName(name); f.IsValid() {
		value = f.Interface().(T)
	}

	return value
}

// CommandTime returns the proposer's time in a command, or 0 if the command carries none.
func CommandTime(body any) trust.Time { return commandField[trust.Time](body, "Now") }

// definitionOf returns nil unless body points to a command.
func definitionOf(body any) *commandDefinition {
	if i := slices.IndexFunc(
		commands,
		func(d commandDefinition) bool { return d.bodyType == reflect.TypeOf(body) },
	); i >= 0 {
		return &commands[i]
	}

	return nil
}

// CommandKind is the number of a command.
type CommandKind uint64

// definition returns nil for an unknown number.
func (k CommandKind) definition() *commandDefinition {
	if i := slices.IndexFunc(commands, func(d commandDefinition) bool { return d.kind == k }); i >= 0 {
		return &commands[i]
	}

	return nil
}

// String returns the name of the command.
func (k CommandKind) String() string {
	if def := k.definition(); def != nil {
		return def.bodyType.Elem().Name()
	}

	return "configuration"
}
