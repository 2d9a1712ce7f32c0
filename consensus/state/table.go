package state

import (
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// commandDefinitions gives each command's type, number, checks and effect. Apply runs the checks in
// order, then the effect, which may still reject the command. The numbers are stored in the Raft
// log and must never be reused.
var commandDefinitions = []commandDefinition{
	define[AcceptNationalLists](1, nil, (*Machine).acceptNationalLists),
	define[PublishTrustList](2, preconditions{checkBasis}, (*Machine).publishTrustList),
	define[AppendBatches](3, preconditions{checkBatchCount, checkNotRecovering}, (*Machine).appendBatches),
	define[PrepareHead](4, preconditions{checkNotRecovering}, (*Machine).prepareHead),
	define[SignHead](5, preconditions{checkNotRecovering, checkBasis}, (*Machine).acceptSignedHead),
	define[AcceptUpdate](6, preconditions{checkBasis}, (*Machine).acceptUpdate),
	define[StageLeaves](7, nil, (*Machine).stageLeaves),
	define[RecordEquivocation](
		8,
		preconditions{checkBasis},
		withProvince((*Machine).listedProvince, (*province).recordEquivocation),
	),
	define[AppendEvents](9, preconditions{checkNotRecovering}, (*Machine).appendEvents),
	define[RecordProof](
		10,
		preconditions{checkBasis},
		withProvince((*Machine).requireForeign, (*province).recordProof),
	),
	define[CommandFragment](14, nil, nil), // Machine.apply assembles the command and applies that
	define[MarkLeavesVerified](15, nil, (*Machine).markLeavesVerified),
	define[StartRecovery](16, nil, (*Machine).startRecovery),
	define[FinishRecovery](17, nil, (*Machine).finishRecovery),
	define[GiveUp](20, nil, giveUpOnProvince),
	define[AcknowledgeLoss](21, preconditions{checkNotRecovering}, acknowledgeLoss),
	define[AddJoinToken](24, nil, withMemberStore(memberStore.addJoinToken)),
	define[EnrollMember](25, nil, withMemberStore(memberStore.enroll)),
	define[RemoveMember](26, nil, withMemberStore(memberStore.markRemoved)),
	define[RegisterDataDir](27, preconditions{checkNotRemoved}, withMemberStore(memberStore.registerDataDir)),
	define[SetReadOnly](28, preconditions{checkNotRemoved}, withMemberStore(memberStore.setReadOnly)),
	define[ResetTime](29, nil, (*Machine).resetTime),
	define[MoveMember](30, preconditions{checkNotRemoved}, withMemberStore(memberStore.move)),
	define[RaiseClusterVersion](31, nil, (*Machine).raiseClusterVersion),
	define[OpenProposal](40, preconditions{checkNotRecovering}, openProposal),
	define[DecideProposal](41, preconditions{checkNotRecovering}, decideProposal),
	define[RecordHeartbeat](45, preconditions{checkNotRecovering}, (*Machine).recordHeartbeat),
	define[ClaimTTLKey](50, preconditions{checkNotRecovering}, claimTTLKey),
	define[IncrementCounters](51, preconditions{checkNotRecovering}, incrementCounters),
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

// withProvince applies a command to the province in its Province field, if findProvince accepts
// that province.
func withProvince[C any](
	findProvince func(*Machine, trust.Province) (*province, error),
	apply func(*province, *store.Batch, *C) error,
) applyFunc[C] {
	return func(m *Machine, b *store.Batch, c *C) error {
		p, err := findProvince(m, commandField[trust.Province](c, "Province"))
		if err != nil {
			return err
		}

		return apply(p, b, c)
	}
}

func withMemberStore[C any](apply func(memberStore, *C) error) applyFunc[C] {
	return func(m *Machine, b *store.Batch, c *C) error { return apply(memberStore{b, m.latestTime}, c) }
}

func checkBasis(m *Machine, _ store.Reader, body any) error {
	return m.nationalChain.checkBasis(commandField[VerificationBasis](body, "Basis"))
}

func checkNotRecovering(m *Machine, _ store.Reader, _ any) error { return m.recovery.checkInactive() }

func checkBatchCount(_ *Machine, _ store.Reader, body any) error {
	if n := len(body.(*AppendBatches).Batches); n > MaxBatchesPerCommand {
		return trust.Refuse(trust.TooLarge, "the command has %d batches, must have at most %d", n, MaxBatchesPerCommand)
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
	matchesBody := func(d commandDefinition) bool { return d.bodyType == reflect.TypeOf(body) }
	if i := slices.IndexFunc(commandDefinitions, matchesBody); i >= 0 {
		return &commandDefinitions[i]
	}

	return nil
}

// CommandKind is the number of a command.
type CommandKind uint64

// definition returns nil for an unknown number.
func (k CommandKind) definition() *commandDefinition {
	if i := slices.IndexFunc(commandDefinitions, func(d commandDefinition) bool { return d.kind == k }); i >= 0 {
		return &commandDefinitions[i]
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
