package state

import (
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// commandDefinitions gives each command's type, number, effect and checks. Apply runs the checks in
// order, then the effect, which may still reject the command. The numbers are stored in the Raft
// log and must never be reused.
var commandDefinitions = []commandDefinition{
	define[*AcceptNationalLists](1, (*Machine).acceptNationalLists),
	define[*PublishTrustList](2, (*Machine).publishTrustList, checkBasis, checkListForm),
	define[*AppendBatches](3, (*Machine).appendBatches, checkBatchCount, checkNotRecovering),
	define[*PrepareHead](4, (*Machine).prepareHead, checkNotRecovering),
	define[*SignHead](5, (*Machine).acceptSignedHead, checkNotRecovering, checkBasis),
	define[*AcceptUpdate](6, (*Machine).acceptUpdate, checkBasis, checkListForm),
	define[*StageLeaves](7, (*Machine).stageLeaves),
	define[*RecordEquivocation](8, withProvince((*Machine).listedProvince, (*province).recordEquivocation), checkBasis),
	define[*AppendEvents](9, (*Machine).appendEvents, checkNotRecovering),
	define[*RecordProof](10, withProvince((*Machine).requireForeign, (*province).recordProof), checkBasis),
	define[*CommandFragment](14, nil), // Machine.apply assembles the command and applies that
	define[*MarkLeavesVerified](15, (*Machine).markLeavesVerified),
	define[*StartRecovery](16, (*Machine).startRecovery),
	define[*FinishRecovery](17, (*Machine).finishRecovery),
	define[*GiveUp](20, giveUpOnProvince),
	define[*AcknowledgeLoss](21, acknowledgeLoss, checkNotRecovering),
	define[*AddJoinToken](24, withMemberStore(memberStore.addJoinToken)),
	define[*EnrollMember](25, withMemberStore(memberStore.enroll)),
	define[*RemoveMember](26, withMemberStore(memberStore.markRemoved)),
	define[*RegisterDataDir](27, withMemberStore(memberStore.registerDataDir), checkNotRemoved),
	define[*SetReadOnly](28, withMemberStore(memberStore.setReadOnly), checkNotRemoved),
	define[*ResetTime](29, (*Machine).resetTime),
	define[*MoveMember](30, withMemberStore(memberStore.move), checkNotRemoved),
	define[*RaiseClusterVersion](31, (*Machine).raiseClusterVersion),
	define[*OpenProposal](40, openProposal, checkNotRecovering),
	define[*DecideProposal](41, decideProposal, checkNotRecovering),
	define[*RecordHeartbeat](45, (*Machine).recordHeartbeat, checkNotRecovering),
	define[*ClaimTTLKey](50, claimTTLKey, checkNotRecovering),
	define[*IncrementCounters](51, incrementCounters, checkNotRecovering),
	define[*PutObjection](55, putObjection, checkNotRecovering),
	define[*PutSettings](60, putSettings),
	define[*PutListBlocks](70, putListBlocks).since(VersionListBlocks),
	define[*ConvertTrustList](71, (*Machine).convertTrustList).since(VersionListBlocks),
}

// A commandDefinition is one row of the table.
type commandDefinition struct {
	kind     CommandKind
	bodyType reflect.Type // pointer to the command's struct
	checks   []precondition[any]
	apply    applyFunc[any]

	minClusterVersion uint64 // the cluster version that introduced the command; 0 means 1
}

// since returns the row for a command that needs a cluster version. An older release cannot decode
// such a command, so a leader must not propose it earlier.
func (d commandDefinition) since(clusterVersion uint64) commandDefinition {
	d.minClusterVersion = clusterVersion
	return d
}

// A precondition is a check that a command of type C must pass. It does not change the state.
type precondition[C any] func(*Machine, store.Reader, C) error

type applyFunc[C any] func(*Machine, *store.Batch, C) error

// define returns the row for a command. C is the pointer to the command's struct.
func define[C any](kind CommandKind, apply applyFunc[C], checks ...precondition[C]) commandDefinition {
	def := commandDefinition{
		kind:     kind,
		bodyType: reflect.TypeFor[C](),
		apply:    func(m *Machine, b *store.Batch, body any) error { return apply(m, b, body.(C)) },
	}
	for _, check := range checks {
		checkBody := func(m *Machine, r store.Reader, body any) error { return check(m, r, body.(C)) }
		def.checks = append(def.checks, checkBody)
	}

	return def
}

// withProvince applies a command to the province that it names, if findProvince accepts that
// province.
func withProvince[C provinceCommand](
	findProvince func(*Machine, trust.Province) (*province, error),
	apply func(*province, *store.Batch, C) error,
) applyFunc[C] {
	return func(m *Machine, b *store.Batch, c C) error {
		p, err := findProvince(m, c.provinceCode())
		if err != nil {
			return err
		}

		return apply(p, b, c)
	}
}

func withMemberStore[C any](apply func(memberStore, C) error) applyFunc[C] {
	return func(m *Machine, b *store.Batch, c C) error { return apply(memberStore{b, m.latestTime}, c) }
}

func checkBasis[C verifiedCommand](m *Machine, _ store.Reader, c C) error {
	return m.nationalChain.checkBasis(c.verificationBasis())
}

func checkNotRecovering[C any](m *Machine, _ store.Reader, _ C) error {
	return m.recovery.checkInactive()
}

func checkBatchCount(_ *Machine, _ store.Reader, c *AppendBatches) error {
	if n := len(c.Batches); n > MaxBatchesPerCommand {
		return trust.Refuse(trust.TooLarge, "the command has %d batches, must have at most %d", n, MaxBatchesPerCommand)
	}

	return nil
}

func checkNotRemoved[C memberCommand](_ *Machine, r store.Reader, c C) error {
	var m Member
	if _, err := loadOptional(r, store.MemberKey(c.memberID()), &m); err != nil {
		return err
	}

	if m.Removed {
		return trust.Refuse(trust.UnknownMember, "%s was removed", m.ID)
	}

	return nil
}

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
