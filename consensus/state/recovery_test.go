package state

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// signHead returns a head of a province with an empty log, unless change gives it another.
func (r *replicas) signHead(code trust.Province, sequence uint64, change func(*head.Head)) []byte {
	return r.world.Provinces[code].NextHead(later+trust.Time(sequence), func(h *head.Head) {
		h.Sequence = sequence
		if change != nil {
			change(h)
		}
	}).Raw
}

func inNextEpoch(h *head.Head) { h.Epoch++ }

func issuedLater(h *head.Head) { h.Issued++ }

// The cluster has batches 2 and 3, but has lost the head that pins batch 2. After the recovery each
// batch is in the log exactly once.
func TestRecoveryAppendsOnlyWhatTheLostHeadIsMissing(t *testing.T) {
	const now = later + 10
	r := newReplicaWithOneBatch(t)
	local := r.world.Provinces[consensustest.LocalProvince]
	published := local.SignBatch(2, consensustest.Revocation("published"))
	unpublished := local.SignBatch(3, consensustest.Revocation("unpublished"))
	r.apply(&AppendBatches{Now: later + 1, Batches: [][]byte{published, unpublished}})

	v, _ := r.openView()
	leaves := [][]byte{consensustest.Must(RawLeaf(v, local.Code, 0)), consensustest.Must(RawLeaf(v, local.Code, 1))}
	tree := statuslog.NewTree()
	for _, leaf := range leaves {
		tree.Append(leaf)
	}

	pinLeaves := func(h *head.Head) { h.Log = national.LogState{Size: tree.Size(), Root: tree.Root()} }
	lost := r.signHead(local.Code, 2, pinLeaves)
	startCommand := func(raw []byte) any { return &StartRecovery{Now: now, Basis: r.basis(), Head: raw} }
	finishCommand := func(raw []byte) any {
		return &FinishRecovery{Now: now, Basis: r.basis(), HighestHeads: [][]byte{raw}}
	}
	accept := &AcceptUpdate{
		Now:        now,
		Basis:      r.basis(),
		Province:   local.Code,
		Head:       lost,
		FirstIndex: 1,
		Leaves:     leaves[1:],
	}
	accept.Basis.LogSize = 1

	r.assertOutcomes([]commandStep{
		{"a head of another epoch", startCommand(r.signHead(local.Code, 2, inNextEpoch)), trust.WrongEpoch},
		{"the lost head", startCommand(lost), notRefused},
		{"finishing without it", finishCommand(lost), trust.NotReady},
		{"taking it back", accept, notRefused},
		{"finishing with a rival of it", finishCommand(r.signHead(local.Code, 2, nil)), trust.NotReady},
		{"finishing", finishCommand(lost), notRefused},
	})

	var numbers []uint64
	v, p := r.openView()
	err := EachLeaf(v, p.Code, 0, p.Log.Size, func(raw []byte) error {
		_, batch, err := parseLeaf(raw)
		if err != nil {
			return err
		}

		numbers = append(numbers, batch.Number)
		return nil
	})
	if want := []uint64{1, 2, 3}; err != nil || !slices.Equal(numbers, want) {
		t.Errorf("the batches after the recovery = %v, %v, want %v", numbers, err, want)
	}
}

// A restored cluster has a batch that no signed head covers. Until it has set that batch aside, it
// refuses to store leaves of its own log that come from peers, because the two may differ.
func TestRestoredClusterFirstMovesItsUnpublishedLeaves(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	local := r.world.Provinces[consensustest.LocalProvince]
	r.apply(&AppendBatches{Now: later, Batches: [][]byte{local.SignBatch(2, consensustest.Revocation("unpublished"))}})
	r.markRestored()

	stage := &StageLeaves{Now: later, Province: local.Code, FirstIndex: 2}
	r.assertOutcomes([]commandStep{{"own leaves", stage, trust.NotReady}})
}

// markRestored marks the first replica as restored from a backup.
func (r *replicas) markRestored() {
	r.t.Helper()
	b := r.all[0].store.NewBatch()
	if err := MarkRecovering(b, r.all[0].View(), later, "restored", false); err != nil {
		r.t.Fatal(err)
	}

	if err := b.Commit(); err != nil {
		r.t.Fatal(err)
	}

	r.all[0].reload()
}

// When a recovery finishes, the highest foreign head that peers presented for the current epoch,
// here number 5, becomes the lowest that the cluster accepts.
func TestRecoverySetsMinimumHeads(t *testing.T) {
	const now = later + 10
	r := newReplicaWithOneBatch(t)
	code := consensustest.ForeignProvince
	r.world.Provinces[code].NextList(nil)
	r.markRestored()

	highest := r.signHead(code, 5, nil)
	presented := [][]byte{highest, r.signHead(code, 3, nil), r.signHead(code, 9, inNextEpoch)}
	r.apply(&FinishRecovery{Now: now, Basis: r.basis(), HighestHeads: presented})

	// A head that passes the minimum is refused later, because its trust list is not attached.
	accept := func(raw []byte) any { return &AcceptUpdate{Now: now, Basis: r.basis(), Province: code, Head: raw} }
	r.assertOutcomes([]commandStep{
		{"a lower head", accept(r.signHead(code, 4, nil)), trust.Rollback},
		{"a rival of the minimum", accept(r.signHead(code, 5, issuedLater)), trust.Equivocation},
		{"the minimum", accept(highest), trust.Incomplete},
		{"a higher head", accept(r.signHead(code, 6, nil)), trust.Incomplete},
	})
}

// Rule E3 of docs/spec.md: two conflicting heads are a proof against a province only if they are
// its own, and of its current epoch.
func TestProofMustConcernTheProvinceAndItsEpoch(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	r.world.Provinces[consensustest.ForeignProvince].NextList(nil)
	equivocationCommand := func(signer trust.Province, epochsAhead uint64) any {
		sign := func(after trust.Time) []byte {
			return r.signHead(signer, 1, func(h *head.Head) {
				h.Epoch += epochsAhead
				h.Issued += after
			})
		}

		return &RecordEquivocation{
			Basis:    r.basis(),
			Province: consensustest.ForeignProvince,
			HeadA:    sign(0),
			HeadB:    sign(1),
		}
	}

	r.assertOutcomes([]commandStep{
		{"heads of another province", equivocationCommand(consensustest.LocalProvince, 0), trust.Malformed},
		{"heads of another epoch", equivocationCommand(consensustest.ForeignProvince, 1), trust.WrongEpoch},
		{"its heads", equivocationCommand(consensustest.ForeignProvince, 0), notRefused},
	})
}

func TestMayPrepareHead(t *testing.T) {
	stored := newReplicaWithOneBatch(t).all[0].provinces[consensustest.LocalProvince]
	compromise := func(p *province) {
		p.nationalEntry.Compromised = new(national.Compromise)
		p.nationalEntry.Compromised.Head.Epoch = p.nationalEntry.Epoch
	}

	for _, test := range []struct {
		name   string
		change func(*province)
		want   trust.RefusalCode
	}{
		{"unchanged", func(*province) {}, notRefused},
		{"withdrawn", func(p *province) { p.nationalEntry.Status = national.Withdrawn }, trust.NotReady},
		{"compromised", compromise, trust.NotReady},
		{"no trust list", func(p *province) { p.list = nil }, trust.NotReady},
		{"a trust list of an earlier epoch", func(p *province) { p.nationalEntry.Epoch++ }, trust.NotReady},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := &province{code: stored.code, nationalEntry: new(*stored.nationalEntry), list: stored.list}
			test.change(p)
			if reply, err := ReplyFromRefusal(p.checkCanPrepareHead()); err != nil || reply.Code != test.want {
				t.Errorf("checkCanPrepareHead() = %q, %v, want %q", reply.Code, err, test.want)
			}
		})
	}
}

// A recovery cannot finish while the national list pins more leaves than the restored cluster has.
func TestRecoveryWaitsForThePinnedLog(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	r.markRestored()
	p := r.all[0].provinces[consensustest.LocalProvince]
	p.log.diverged = true
	finish := &FinishRecovery{Now: later, Basis: r.basis()}
	pinLog := func(log national.LogState) {
		p.nationalEntry = new(*p.nationalEntry)
		p.nationalEntry.Compromised = &national.Compromise{Log: log}
		p.nationalEntry.Compromised.Head.Epoch = p.nationalEntry.Epoch
	}

	pinLog(national.LogState{Size: p.head.Log.Size + 1, Root: trust.Digest{1}})
	r.assertOutcomes([]commandStep{{"a pinned leaf is missing", finish, trust.NotReady}})

	pinLog(p.head.Log)
	r.assertOutcomes([]commandStep{{"the log has all pinned leaves", finish, notRefused}})
}

// MarkSoleSurvivor removes the lost members, and makes the survivor a voter even if it was
// read-only.
func TestNodeThatIsLeftAloneVotes(t *testing.T) {
	b := newReplicaWithOneBatch(t).all[0].store.NewBatch()
	defer b.Discard()

	for _, id := range []string{"gone", "left"} {
		b.Set(store.MemberKey(id), encode(Member{ID: id, Address: id}))
	}

	saveRegistration(b, Registration{ID: "left", IsReader: true})
	consensustest.Must(0, MarkSoleSurvivor(b, "left", []string{"gone"}))

	want := []Member{{ID: "gone", Address: "gone", Removed: true}, {ID: "left", Address: "left"}}
	if got := consensustest.Must(Members(b)); !slices.Equal(got, want) {
		t.Errorf("Members() = %+v, want %+v", got, want)
	}

	if got := consensustest.Must(loadRegistration(b, "left")); got.IsReader {
		t.Errorf("loadRegistration() = %+v, want a voter", got)
	}
}
