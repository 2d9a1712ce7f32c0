package state

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A countedLog is a province's log that takes any leaf and any list, as a foreign log may.
type countedLog struct {
	*province
	t           *testing.T
	dbBatch     *store.Batch
	world       *consensustest.World
	leafContent statuslog.SignedBatch // the content of every leaf; only the metadata varies
	currentList *list.Document        // in force
	reader      *readCounter
}

// A readCounter counts the values that are read.
type readCounter struct {
	store.Reader
	values int
}

func (r *readCounter) Load(key []byte) ([]byte, error) {
	r.values++
	return r.Reader.Load(key)
}

func (r *readCounter) Scan(lower, upper []byte, f func(key, value []byte) error) error {
	return r.Reader.Scan(lower, upper, func(key, value []byte) error {
		r.values++
		return f(key, value)
	})
}

func newCountedLog(t *testing.T) *countedLog {
	step, perCall := checkpointInterval, MaxLeavesPerCount
	t.Cleanup(func() { checkpointInterval, MaxLeavesPerCount = step, perCall })
	checkpointInterval = 8
	MaxLeavesPerCount = 200

	r := newReplicaWithOneBatch(t)
	p := r.world.Provinces[consensustest.LocalProvince]
	l := &countedLog{province: r.all[0].provinces[p.Code], t: t, dbBatch: r.all[0].store.NewBatch(), world: r.world}
	t.Cleanup(l.dbBatch.Discard)

	l.leafContent = *consensustest.Must(statuslog.ReadBatch(p.SignBatch(2, consensustest.Revocation("any"))))
	l.currentList = p.Lists[0]
	l.reader = &readCounter{Reader: l.dbBatch}
	return l
}

func (l *countedLog) assertNoError(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// appendLeaves appends n leaves of the first authority.
func (l *countedLog) appendLeaves(n int) {
	for range n {
		l.leafContent.Number++
		consensustest.Must(l.log.append(l.dbBatch, &l.leafContent, l.log.nextPosition(), later, true))
	}
}

// nextList signs a list in which change has edited the anchor of the first authority.
func (l *countedLog) nextList(change func(*list.List, *list.Anchor)) *list.Document {
	return l.world.Provinces[l.code].NextList(func(next *list.List) {
		at := slices.IndexFunc(next.Anchors, func(a list.Anchor) bool { return a.Authority == l.leafContent.Authority })
		next.Anchors[at].StatusKeys = slices.Clone(next.Anchors[at].StatusKeys)
		next.OperatorStatusKeys = slices.Clone(next.OperatorStatusKeys)
		change(next, &next.Anchors[at])
	})
}

func (l *countedLog) provinceView() *registry.Province {
	p := &registry.Province{Code: l.code, List: l.list.Indexed, IgnoredLeaves: l.log.counting.ignoredLeaves}
	p.Log.Size = l.log.tree.Size()
	return p
}

func (l *countedLog) factsOf(d *list.Document) *ListFacts {
	entry, _ := l.world.National().Province(l.code)
	return EvaluateList(d, entry, l.world.National().Roots)
}

func (l *countedLog) publishList(d *list.Document, verified []uint64) {
	n := &ListMetadata{Facts: *l.factsOf(d)}
	n.LeafCount = consensustest.Must(CountLeaves(l.reader, l.provinceView(), &n.Facts, verified))
	l.assertNoError(l.log.setVerified(l.dbBatch, verified))
	l.assertNoError(l.setList(l.dbBatch, d.Compressed(), n, nil))
	l.currentList = d
}

// assertCountMatchesFullScan compares the leaf count with a full scan.
func (l *countedLog) assertCountMatchesFullScan(what string) {
	l.t.Helper()
	full := countingState{facts: l.log.counting.facts}
	state := l.log.state()
	l.assertNoError(full.addStoredLeaves(l.dbBatch, l.log.db(), 0, state.Size))

	got := l.log.counting.toRecord(state.Size, state.Root)
	want := full.toRecord(state.Size, state.Root)
	if !bytes.Equal(encode(got), encode(want)) {
		l.t.Fatalf("%s: resumed count = %+v, want %+v", what, got, want)
	}
}

func spareKey(n int) list.StatusKey {
	return list.StatusKey{Key: consensustest.Key(fmt.Sprint("spare status key ", n)).Public()}
}

// appendRandomLeaf appends a leaf of any signer. It may skip positions, as the first after a
// restore does.
func (l *countedLog) appendRandomLeaf(random *rand.Rand) {
	s := l.leafContent
	s.Number = l.log.tree.Size() + random.Uint64N(3)
	switch random.IntN(20) {
	case 0:
		s.KeyID = spareKey(random.IntN(3)).Key.ID()
	case 1, 2, 3:
		s.Authority = []string{s.Authority, statuslog.CRLAuthority, "unlisted"}[random.IntN(3)]
		s.Operator = true
		s.KeyID = l.currentList.OperatorStatusKeys[0].Key.ID()
	}

	position := l.log.nextPosition()
	if random.IntN(30) == 0 {
		position += random.Uint64N(200)
	}

	consensustest.Must(l.log.append(l.dbBatch, &s, position, later+trust.Time(random.IntN(1000)), random.IntN(30) > 0))
}

// randomList closes, moves or reopens a span, or adds or removes a signer.
func (l *countedLog) randomList(random *rand.Rand) *list.Document {
	end := l.log.nextPosition() + 1
	position := end - random.Uint64N(1+random.Uint64N(end))
	return l.nextList(func(next *list.List, a *list.Anchor) {
		key := &next.OperatorStatusKeys[0]
		if random.IntN(3) > 0 {
			key = &a.StatusKeys[random.IntN(len(a.StatusKeys))]
		}

		switch random.IntN(7) {
		case 0, 1:
			*key = list.StatusKey{Key: key.Key, Until: &position}
		case 2:
			*key = list.StatusKey{Key: key.Key, From: position}
		case 3:
			*key = list.StatusKey{Key: key.Key}
		case 4:
			a.StatusKeys = append(a.StatusKeys[:1], spareKey(random.IntN(3)))
		case 5:
			a.StatusSigner = list.SignerOperator
		case 6:
			a.StatusSigner = list.SignerSelf
		}
	})
}

// Counting decides which leaves are valid under a trust list. After random appends, truncations,
// list changes and restarts, a count that resumes from checkpoints equals one from the start.
func TestResumedCountEqualsFullScan(t *testing.T) {
	for seed := range uint64(20) {
		l := newCountedLog(t)
		random := rand.New(rand.NewPCG(seed, 0))
		for step := range 50 {
			for range 8 + random.IntN(20) {
				l.appendRandomLeaf(random)
			}

			size := l.log.tree.Size()
			switch random.IntN(7) {
			case 0: // a new epoch
				l.assertNoError(l.log.truncate(l.dbBatch, random.Uint64N(size)))
			case 1: // a rollback to an earlier list
				lists := l.world.Provinces[l.code].Lists
				pinned := lists[random.IntN(len(lists))]
				l.assertNoError(l.setList(l.dbBatch, pinned.Raw, &ListMetadata{Facts: *l.factsOf(pinned)}, nil))
			case 2: // a restart with a corrupt checkpoint
				all := consensustest.Must(l.log.db().listCheckpoints(l.dbBatch))
				l.dbBatch.Set(all[random.IntN(len(all))].key, []byte("corrupt"))
				l.assertNoError(l.log.loadCountingState(l.dbBatch))
			default:
				l.publishList(l.randomList(random), []uint64{random.Uint64N(size)})
			}

			l.assertCountMatchesFullScan(fmt.Sprintf("seed %d, step %d", seed, step))
		}
	}
}

// After a list change or a restart, a node rechecks (counts) which leaves are valid under the trust
// list. Thanks to checkpoints, it reads at most 250 database values for thousands of leaves, and
// gets the same result as a full scan. After a theft, Until ends a key's validity at a log
// position.
func TestRoutineCountsReadFewValues(t *testing.T) {
	l := newCountedLog(t)
	assertFewReads := func(what string, run func()) {
		t.Helper()
		l.reader.values = 0
		run()
		l.assertCountMatchesFullScan(what)
		if l.reader.values > 250 {
			t.Errorf("%s read %d values for %d leaves, must have at most 250",
				what, l.reader.values, l.log.tree.Size())
		}
	}

	assertPublishReadsFew := func(what string, change func(*list.List, *list.Anchor)) {
		t.Helper()
		d := l.nextList(change)
		assertFewReads(what, func() {
			verified := consensustest.Must(NewlyVerifiableLeaves(l.reader, l.provinceView(), &d.List, &BadLeafCache{}))
			l.publishList(d, verified)
		})
	}

	restart := func() { l.assertNoError(l.log.loadCountingState(l.reader)) }

	l.appendLeaves(2000)
	assertFewReads("the search for late keys after a rollback", func() {
		p := l.provinceView()
		p.List = nil
		consensustest.Must(NewlyVerifiableLeaves(l.reader, p, &l.currentList.List, &BadLeafCache{}))
	})

	l.publishList(l.nextList(func(_ *list.List, a *list.Anchor) { a.StatusKeys[0].Until = new(uint64(1000)) }), nil)
	assertPublishReadsFew("a renewal after a theft", func(*list.List, *list.Anchor) {})
	assertPublishReadsFew("a new key", func(_ *list.List, a *list.Anchor) {
		a.StatusKeys = append(a.StatusKeys, spareKey(0))
	})

	l.leafContent.KeyID = spareKey(0).Key.ID()
	l.appendLeaves(1000)
	assertPublishReadsFew("a recent theft", func(_ *list.List, a *list.Anchor) {
		a.StatusKeys[1].Until = new(uint64(2980))
	})

	assertFewReads("a restart", restart)

	all := consensustest.Must(l.log.db().listCheckpoints(l.dbBatch))
	if limit := 2 * bits.Len64(l.log.tree.Size()/checkpointInterval); len(all) > limit {
		t.Errorf("%d checkpoints are stored, want at most %d", len(all), limit)
	}

	// A log that was counted at once has older checkpoints too.
	l.dbBatch.DeleteRange(store.CountCheckpointRange(l.code))
	l.assertNoError(l.log.recount(l.dbBatch))
	l.dbBatch.DeleteRange(l.log.db().metadataKey(0), l.log.db().metadataKey(2800)) // reading them now fails
	l.assertNoError(l.log.truncate(l.dbBatch, 2950))
}

// A new trust list makes the signing key invalid from log position 3 on, so Count must recheck
// which of some 600 leaves are still valid. It handles 200 per call, and finishes in the fourth
// call although 50 are appended after each. The result equals that of one scan of the whole log.
func TestLongCountContinuesWhileTheLogGrows(t *testing.T) {
	l := newCountedLog(t)
	l.appendLeaves(3 * int(MaxLeavesPerCount))
	newList := l.nextList(func(_ *list.List, a *list.Anchor) { a.StatusKeys[0].Until = new(uint64(3)) })
	metadata := &ListMetadata{Facts: *l.factsOf(newList)}

	var noNewlyVerifiedLeaves []uint64
	var progress CountProgress
	for call := range 3 {
		_, err := progress.Count(l.dbBatch, l.provinceView(), &metadata.Facts, noNewlyVerifiedLeaves)
		if !errors.Is(err, ErrCountInProgress) {
			t.Fatalf("call %d of Count = %v, want %v", call, err, ErrCountInProgress)
		}

		l.appendLeaves(50)
	}

	metadata.LeafCount = consensustest.Must(
		progress.Count(l.dbBatch, l.provinceView(), &metadata.Facts, noNewlyVerifiedLeaves),
	)
	l.appendLeaves(50)
	l.assertNoError(l.setList(l.dbBatch, newList.Raw, metadata, nil))
	l.assertCountMatchesFullScan("after four calls")
}

// Successive trust lists end the signing key's validity at each log position, from the last to the
// first. Rechecking (counting) the valid leaves from a checkpoint always gives the same result as a
// full scan. That includes the last leaf of a checkpoint, which random positions rarely hit.
func TestSpanClosesAtEveryPosition(t *testing.T) {
	l := newCountedLog(t)
	l.appendLeaves(3 * int(checkpointInterval))

	for until := l.log.nextPosition(); until > 0; until-- {
		l.publishList(l.nextList(func(_ *list.List, a *list.Anchor) { a.StatusKeys[0].Until = new(until) }), nil)
		l.assertCountMatchesFullScan(fmt.Sprint("closed at ", until))
	}
}

// A checkpoint records which leaves are valid up to some log size. If one of those leaves has since
// been replaced, a restart ignores the checkpoint and gets the same result as a full scan.
func TestCheckpointOfADifferentLogIsIgnored(t *testing.T) {
	const signatureUnverified = false
	l := newCountedLog(t)
	l.appendLeaves(2 * int(checkpointInterval))
	newest := consensustest.Must(l.log.db().listCheckpoints(l.dbBatch))[0]
	stale := consensustest.Must(l.dbBatch.Load(newest.key))

	// The last leaf that it covers is replaced by one that does not count.
	l.assertNoError(l.log.truncate(l.dbBatch, newest.size-1))
	consensustest.Must(l.log.append(l.dbBatch, &l.leafContent, l.log.nextPosition(), later+1, signatureUnverified))
	l.dbBatch.Set(newest.key, stale)

	l.assertNoError(l.log.loadCountingState(l.dbBatch))
	l.assertCountMatchesFullScan("after a restart")
}

// A trust list ends a key's validity at the next log position, and a leaf signed with that key is
// stored there unverified. Under a list that removes the limit, NewlyVerifiableLeaves returns that
// leaf's index.
func TestReopenedSpanHasItsLeavesVerified(t *testing.T) {
	const signatureUnverified = false
	l := newCountedLog(t)
	l.appendLeaves(1)
	position := l.log.nextPosition()
	l.publishList(l.nextList(func(_ *list.List, a *list.Anchor) { a.StatusKeys[0].Until = &position }), nil)

	want := []uint64{l.log.tree.Size()}
	consensustest.Must(l.log.append(l.dbBatch, &l.leafContent, position, later, signatureUnverified))

	reopened := l.nextList(func(_ *list.List, a *list.Anchor) { a.StatusKeys[0].Until = nil })
	got, err := NewlyVerifiableLeaves(l.dbBatch, l.provinceView(), &reopened.List, &BadLeafCache{})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("NewlyVerifiableLeaves() = %v, %v, want %v", got, err, want)
	}
}
