package state

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Names for zero values in arguments and tables.
const (
	notRefused    = "" // as a refusal code
	anyAuthority  = ""
	noAction      = "" // a plain heartbeat
	noExpiryDate  = 0
	noEarlierHead = 0     // as the time of the previous head
	notSettled    = false // for encodeTruncatedRow
)

// A commandStep is a command and its refusal. An empty refusal means that it is applied.
type commandStep struct {
	name    string
	command any
	refusal trust.RefusalCode
}

func (r *replicas) assertOutcomes(steps []commandStep) {
	r.t.Helper()
	for _, s := range steps {
		want := Refused
		if s.refusal == "" {
			want = Applied
		}

		if got := r.try(s.command); got.Outcome != want || got.Code != s.refusal {
			r.t.Errorf("%s: Apply() = %+v, want outcome %d with code %q", s.name, got, want, s.refusal)
		}
	}
}

// Apply refuses invalid commands by itself, although a leader would propose few of them. The
// commands are applied in order to a replica whose log has one batch and a signed head. Each step
// ends with the expected refusal code.
func TestApplyChecksCommands(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	local := r.world.Provinces[consensustest.LocalProvince]
	foreign := r.world.Provinces[consensustest.ForeignProvince]
	foreignList := foreign.NextList(nil)
	foreignHead := foreign.NextHead(later, nil).Raw
	events := []statuslog.Event{consensustest.Revocation("a")}
	appendInParts := func(parts ...BatchPart) any {
		return &AppendEvents{Now: later, SignedBatch: local.SignBatch(2, events...), Parts: parts}
	}
	proposal := func(officer, key string) any {
		return &OpenProposal{Now: later, Officer: Officer{Name: officer}, IdempotencyKey: key, Events: events}
	}
	enroll := func(token byte, id, address string) any {
		return &EnrollMember{Now: later, TokenDigest: trust.Digest{token}, Member: Member{ID: id, Address: address}}
	}
	otherEpoch := &ListMetadata{Facts: ListFacts{Summary: *foreignList.Summary()}}
	otherEpoch.Facts.Summary.Province = local.Code
	otherEpoch.Facts.Summary.Epoch = 2

	r.assertOutcomes([]commandStep{
		{"too many batches", &AppendBatches{Batches: make([][]byte, MaxBatchesPerCommand+1)}, trust.TooLarge},
		{"empty request", appendInParts(BatchPart{}, BatchPart{EventCount: 1}), trust.Malformed},
		{"requests exceed the batch", appendInParts(BatchPart{EventCount: 2}), trust.Malformed},
		{
			"one key for two requests",
			appendInParts(BatchPart{IdempotencyKey: "k", EventCount: 1}, BatchPart{IdempotencyKey: "k", EventCount: 1}),
			trust.Malformed,
		},
		{"list of another epoch", &PublishTrustList{Basis: r.basis(), Metadata: otherEpoch}, trust.WrongEpoch},
		{"own leaves from outside", &StageLeaves{Province: local.Code}, trust.ForeignProvince},
		{"proof before any head", &RecordProof{Basis: r.basis(), Province: foreign.Code}, trust.Incomplete},
		{
			"head without its list",
			&AcceptUpdate{Now: later, Basis: r.basis(), Province: foreign.Code, Head: foreignHead},
			trust.Incomplete,
		},
		{"mark within the log", &MarkLeavesVerified{Province: local.Code, VerifiedIndexes: []uint64{0}}, notRefused},
		{
			"mark beyond the log",
			&MarkLeavesVerified{Province: local.Code, VerifiedIndexes: []uint64{1}},
			trust.Malformed,
		},
		{
			"too many marks",
			&MarkLeavesVerified{Province: local.Code, VerifiedIndexes: make([]uint64, MaxVerifiedLeaves+1)},
			trust.Malformed,
		},
		{"too many counters", &IncrementCounters{Keys: make([]TTLKey, maxCountersPerCommand+1)}, trust.Malformed},
		{"proposal without an officer", proposal("", "1"), trust.Malformed},
		{"proposal", proposal("li", "1"), notRefused},
		{"same proposal", proposal("li", "1"), notRefused},
		{"rival proposal", proposal("li", "2"), Conflict},
		{"data directory", &RegisterDataDir{ID: "a", Incarnation: Incarnation{1}}, notRefused},
		{"another data directory", &RegisterDataDir{ID: "a", Incarnation: Incarnation{2}}, trust.MemberExists},
		{"join token", &AddJoinToken{Now: later, TokenDigest: trust.Digest{1}, ExpiresAt: later + 60}, notRefused},
		{
			"another join token",
			&AddJoinToken{Now: later, TokenDigest: trust.Digest{2}, ExpiresAt: later + 60},
			notRefused,
		},
		{"member", enroll(1, "b", "10.0.0.2:7101"), notRefused},
		{"member at the same address", enroll(2, "c", "10.0.0.2:7101"), trust.MemberExists},
		{"the first moves", &MoveMember{Now: later, ID: "b", Address: "10.0.0.3:7101"}, notRefused},
		{"so its address is free", enroll(2, "c", "10.0.0.2:7101"), notRefused},
		{"head signed twice", &SignHead{Basis: r.basis(), Raw: r.own().Head.Raw}, notRefused},
		{"no head pending", &SignHead{Basis: r.basis(), Raw: foreignHead}, trust.NotReady},
		{"a stored head is not lost", &StartRecovery{Basis: r.basis(), Head: r.own().Head.Raw}, notRefused},
		{"so heads continue", &PrepareHead{Now: later}, notRefused},
		{"not the pending head", &SignHead{Basis: r.basis(), Raw: foreignHead}, trust.DigestMismatch},
	})
}

// Rule N5 of docs/spec.md: a registry without a national list accepts only the pinned one.
func TestFirstNationalListMustBePinned(t *testing.T) {
	d := consensustest.NewWorld().National()
	for _, c := range []struct {
		name string
		pin  trust.Digest
		want trust.RefusalCode
	}{
		{"pinned", d.Digest, notRefused},
		{"another list is pinned", trust.Digest{1}, trust.NotPinned},
	} {
		t.Run(c.name, func(t *testing.T) {
			reply, err := ReplyFromRefusal(
				checkNationalList(nil, d, &AcceptNationalLists{Now: consensustest.StartTime, Pin: c.pin}),
			)
			if err != nil || reply.Code != c.want {
				t.Errorf("checkNationalList(pin %s) = %q, %v, want %q", c.pin.Short(), reply.Code, err, c.want)
			}
		})
	}
}

// A trust list is stale if its PreviousDigest shows that the leader compared it with a list other
// than the one in force.
func TestListThatWasComparedWithAnotherIsStale(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	next := r.world.Provinces[consensustest.LocalProvince].NextList(nil)
	entry, _ := r.world.National().Province(consensustest.LocalProvince)
	facts := &ListMetadata{Facts: *EvaluateList(next, entry, r.world.National().Roots), PreviousDigest: trust.Digest{1}}

	got := r.try(&PublishTrustList{Now: later, Basis: r.basis(), Raw: next.Raw, Metadata: facts})
	if got.Outcome != Stale {
		t.Errorf("Apply() = %+v, want a stale outcome", got)
	}
}

func TestLogExtends(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	earlier := r.own().Log
	r.revoke(numberedSubject(1))
	v, p := r.openView()

	type log = registry.LogInfo
	for _, test := range []struct {
		name    string
		earlier log
		want    bool
	}{
		{"empty", log{}, true},
		{"a prefix", earlier, true},
		{"the same", p.Log, true},
		{"shorter, with another root", log{Size: earlier.Size, Root: p.Log.Root}, false},
		{"as long, with another root", log{Size: p.Log.Size, Root: earlier.Root}, false},
		{"longer", log{Size: p.Log.Size + 1, Root: p.Log.Root}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got, err := LogExtends(v, p, test.earlier); err != nil || got != test.want {
				t.Errorf("LogExtends(%s) = %t, %v, want %t", test.name, got, err, test.want)
			}
		})
	}
}

// Repeating an affirmation needs no approval. Changing its expiry date or its licence does, however
// large the daily allowance is.
func TestChangedAffirmationNeedsApproval(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	r.publishList(func(l *list.List) { l.ApprovalAbove = 100 }, later)
	affirm := func(batchNumber uint64, expires trust.Time, licence *trust.Subject) any {
		signed := r.world.Provinces[consensustest.LocalProvince].SignBatch(batchNumber, statuslog.Event{
			Kind:      statuslog.KindAffirmation,
			Subject:   numberedSubject(1),
			Status:    statuslog.StatusValid,
			Effective: consensustest.StartTime,
			Expires:   expires,
			Licence:   licence,
		})
		return &AppendEvents{Now: later, SignedBatch: signed, Parts: []BatchPart{{EventCount: 1}}}
	}

	r.assertOutcomes([]commandStep{
		{"first", affirm(2, later, &trust.Subject{1}), notRefused},
		{"unchanged", affirm(3, later, &trust.Subject{1}), notRefused},
		{"licence left out", affirm(4, later, nil), notRefused},
		{"another end", affirm(5, later+1, nil), ApprovalRequired},
		{"no end", affirm(5, noExpiryDate, nil), ApprovalRequired},
		{"another licence", affirm(5, later, &trust.Subject{2}), ApprovalRequired},
	})
}

// An event is void if it has lost its effect, for example because its key was stolen. Declaring a
// credential valid needs a second officer after a void revocation, but not after a void suspension.
func TestVoidFinalStatusNeedsApproval(t *testing.T) {
	const subjectKeyCount = 1
	valid := statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusValid}
	for status, want := range map[statuslog.Status]bool{
		statuslog.StatusRevoked:   true,
		statuslog.StatusSuspended: false,
	} {
		t.Run(status.String(), func(t *testing.T) {
			history := []statuslog.Entry{{Void: true, Event: statuslog.Event{Kind: valid.Kind, Status: status}}}
			if got := NeedsApproval(valid, history, subjectKeyCount); got != want {
				t.Errorf("NeedsApproval(valid after a void %v) = %t, want %t", status, got, want)
			}
		})
	}
}

// A fragmented command takes effect with its last fragment. Fragments that are out of order or
// belong to an abandoned command are stale. Each of the two commands has two fragments.
func TestLastPieceAppliesTheCommand(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	fragmentsOfSettings := func(number uint64) []*CommandFragment {
		document := SettingsDocument{Number: number, Raw: make([]byte, FragmentBytes)}
		return SplitCommand(consensustest.Must(EncodeCommand(&PutSettings{Document: document})))
	}
	first := fragmentsOfSettings(1)
	second := fragmentsOfSettings(2)

	for i, step := range []struct {
		piece            *CommandFragment
		want             Outcome
		wantStoredNumber uint64
	}{
		{piece: first[1], want: Stale, wantStoredNumber: 0},
		{piece: first[0], want: Applied, wantStoredNumber: 0},
		{piece: second[0], want: Applied, wantStoredNumber: 0},
		{piece: first[1], want: Stale, wantStoredNumber: 0},
		{piece: second[1], want: Applied, wantStoredNumber: 2},
	} {
		got := r.try(step.piece).Outcome
		v, _ := r.openView()
		settings := consensustest.Must(LoadSettings(v))
		stored := settings.DocumentBy(trust.Digest{}).Number
		if got != step.want {
			t.Errorf("step %d: outcome = %v, want %v", i, got, step.want)
		}

		if stored != step.wantStoredNumber {
			t.Errorf("step %d: number of the stored document = %v, want %v", i, stored, step.wantStoredNumber)
		}
	}
}

// If a head pins other leaves than the staged ones, the staged leaves are dropped and all leaves of
// the update are new.
func TestStagedLeavesOfADifferentLogAreDropped(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	local := r.world.Provinces[consensustest.LocalProvince]
	leaf := func(position uint64, handle string) []byte {
		signed := local.SignBatch(position+1, consensustest.Revocation(handle))
		l := statuslog.Leaf{Position: position, Recorded: later, RawBatch: signed}
		return l.Marshal()
	}
	staged := [][]byte{leaf(0, "a"), leaf(1, "b")}

	for name, pinned := range map[string][][]byte{
		"shorter":   {leaf(0, "c")},
		"same size": {staged[0], leaf(1, "c")},
	} {
		t.Run(name, func(t *testing.T) {
			b := r.all[0].store.NewBatch()
			defer b.Discard()

			log := &newProvince(consensustest.ForeignProvince).log
			if err := log.stage(b, &StageLeaves{Leaves: staged}, noEarlierHead, later); err != nil {
				t.Fatal(err)
			}

			tree := statuslog.NewTree()
			for _, raw := range pinned {
				tree.Append(raw)
			}

			h := &head.Document{Head: head.Head{Issued: later}}
			h.Log.Size = tree.Size()
			h.Log.Root = tree.Root()
			got, err := log.prepareExtension(b, &AcceptUpdate{Leaves: pinned}, h, noEarlierHead)
			if err != nil {
				t.Fatalf("prepareExtension() = %v, want nil", err)
			}

			if len(got.newLeaves) != len(pinned) {
				t.Errorf("number of new leaves = %d, want %d", len(got.newLeaves), len(pinned))
			}

			if log.stagedTree != nil {
				t.Error("the staged leaves are kept, want them dropped")
			}
		})
	}
}

// A head may pin only the first of two staged leaves, but must not be older than that leaf.
func TestHeadWithinTheStagedLeaves(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	local := r.world.Provinces[consensustest.LocalProvince]
	var staged [][]byte
	for position := range uint64(2) {
		signed := local.SignBatch(position+1, consensustest.Revocation("a"))
		l := statuslog.Leaf{Position: position, Recorded: later, RawBatch: signed}
		staged = append(staged, l.Marshal())
	}

	tree := statuslog.NewTree()
	tree.Append(staged[0])
	for _, c := range []struct {
		name   string
		issued trust.Time
		want   trust.RefusalCode
	}{
		{"issued with the last leaf", later, notRefused},
		{"issued before the last leaf", later - 1, trust.FromFuture},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := r.all[0].store.NewBatch()
			defer b.Discard()

			log := &newProvince(consensustest.ForeignProvince).log
			if err := log.stage(b, &StageLeaves{Leaves: staged}, noEarlierHead, later); err != nil {
				t.Fatal(err)
			}

			h := &head.Document{Head: head.Head{Issued: c.issued}}
			h.Log.Size = tree.Size()
			h.Log.Root = tree.Root()
			_, err := log.prepareExtension(b, &AcceptUpdate{}, h, noEarlierHead)
			if reply, fatal := ReplyFromRefusal(err); fatal != nil || reply.Code != c.want {
				t.Errorf("prepareExtension(a head %d s after its last leaf) = %v, want %q", c.issued-later, err, c.want)
			}
		})
	}
}

// Rule H7 of docs/spec.md: a head that comes without a trust list must pin the stored one.
func TestHeadNeedsTheListThatItPins(t *testing.T) {
	p := newReplicaWithOneBatch(t).all[0].provinces[consensustest.LocalProvince]
	for _, c := range []struct {
		name   string
		pinned trust.Digest
		want   trust.RefusalCode
	}{
		{"the stored list", p.list.Digest, notRefused},
		{"another list", trust.Digest{1}, trust.Incomplete},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := *p.head
			h.TrustList.Digest = c.pinned
			_, err := p.resolvePinnedList(nil, &h)
			if reply, fatal := ReplyFromRefusal(err); fatal != nil || reply.Code != c.want {
				t.Errorf("resolvePinnedList(a head that pins %s) = %v, want %q", c.pinned.Short(), err, c.want)
			}
		})
	}
}

// The cluster version starts at 1 and only rises. A program that supports only a lower version is
// told to upgrade.
func TestClusterVersionIsNeverLowered(t *testing.T) {
	m := newReplicaWithOneBatch(t).all[0]
	b := m.store.NewBatch()
	defer b.Discard()

	for _, step := range []struct{ to, want uint64 }{
		{to: 0, want: 1},
		{to: 3, want: 3},
		{to: 2, want: 3},
	} {
		consensustest.Must(0, m.raiseClusterVersion(b, &RaiseClusterVersion{Version: step.to}))
		stored := consensustest.Must(ClusterVersion(b))
		if got := m.ClusterVersion(); got != step.want || stored != step.want {
			t.Errorf("the version after raising it to %d = %d, stored %d, want %d", step.to, got, stored, step.want)
		}
	}

	for newest, want := range map[uint64]error{2: ErrNeedsNewerRelease, 3: nil} {
		t.Run(fmt.Sprintf("program supports version %d", newest), func(t *testing.T) {
			if err := CheckClusterVersion(3, newest); !errors.Is(err, want) {
				t.Errorf("CheckClusterVersion(3, %d) = %v, want %v", newest, err, want)
			}
		})
	}
}
