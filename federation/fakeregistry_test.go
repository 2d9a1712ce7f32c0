package federation

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A fakeRegistry is an in-memory registry. It verifies national lists, heads, trust lists and
// roots, but not the batches in leaves.
type fakeRegistry struct {
	localProvince trust.Province
	pin           trust.Digest // set by clearAndPinTo

	mu                 sync.Mutex
	view               *registry.View
	changed            chan struct{}
	leading            bool
	nationalChain      [][]byte // national lists by sequence − 1
	forks              []registry.Fork
	lists              map[trust.Digest][]byte // trust lists and rivals
	leaves             map[trust.Province][][]byte
	trees              map[trust.Province]*statuslog.Tree
	staged             map[trust.Province][][]byte // beyond leaves
	nodes              map[treePosition]trust.Digest
	nodesMu            *sync.Mutex // guards nodes, which registries may share
	stagedTrees        map[trust.Province]*statuslog.Tree
	stageCallCount     int
	stagedLeafCounts   map[trust.Province]int // leaves that were staged and not held yet, in all
	servedLeafCount    int                    // leaves handed out in subtrees
	acceptedSequences  []uint64               // sequences accepted from elsewhere, in order
	largestCallBytes   int                    // bytes of leaves in the largest single call
	acceptedProofCount int                    // proofs taken
	// beforeAccept, when set, is called without the lock at the start of each AcceptUpdate.
	beforeAccept func(ctx context.Context, u registry.Update) error
	// onPeerProgress, when set, is called without the lock by NotifyPeerProgress.
	onPeerProgress func()
	// beforeStage, when set, is called without the lock at the start of each StageLeaves.
	beforeStage func(ctx context.Context) error
}

func newFakeRegistry(own trust.Province, pinned []byte) *fakeRegistry {
	r := &fakeRegistry{
		localProvince:    own,
		changed:          make(chan struct{}),
		leading:          true,
		nationalChain:    [][]byte{pinned},
		lists:            make(map[trust.Digest][]byte),
		leaves:           make(map[trust.Province][][]byte),
		trees:            make(map[trust.Province]*statuslog.Tree),
		staged:           make(map[trust.Province][][]byte),
		nodes:            make(map[treePosition]trust.Digest),
		nodesMu:          new(sync.Mutex),
		stagedTrees:      make(map[trust.Province]*statuslog.Tree),
		stagedLeafCounts: make(map[trust.Province]int),
	}
	doc := must(national.Read(pinned))
	if err := doc.CheckPinned(doc.Digest); err != nil {
		panic(err)
	}

	r.setView(doc, map[trust.Province]*registry.Province{}, false)
	return r
}

// clearAndPinTo empties a new registry, and pins it to a list. The chain has gaps before that list.
func (r *fakeRegistry) clearAndPinTo(pinned *national.Document) {
	r.pin = pinned.Digest
	r.nationalChain = make([][]byte, pinned.Sequence-1)
	r.view = registry.NewView(registry.View{LocalProvince: r.localProvince})
}

// setView replaces the view; the caller holds mu, or nobody else has the registry yet.
func (r *fakeRegistry) setView(
	doc *national.Document,
	provinces map[trust.Province]*registry.Province,
	contested bool,
) {
	next := make(map[trust.Province]*registry.Province)
	for i := range doc.Provinces {
		entry := &doc.Provinces[i]
		p := &registry.Province{Code: entry.Code, Log: emptyLog}
		if old := provinces[entry.Code]; old != nil {
			clone := *old
			p = &clone
		}

		p.Entry = entry
		p.IsLocal = entry.Code == r.localProvince
		p.ListKeysRevoked = p.List != nil && p.List.LoadAll().CheckSignersListed(entry) != nil
		next[entry.Code] = p
		if r.trees[entry.Code] == nil {
			r.trees[entry.Code] = statuslog.NewTree()
		}
	}

	r.view = registry.NewView(registry.View{
		LocalProvince: r.localProvince,
		National:      doc,
		Forks:         r.forks,
		IsContested:   contested,
		Provinces:     next,
	})
	close(r.changed)
	r.changed = make(chan struct{})
}

// editProvince lets edit work on a copy of p's state.
func (r *fakeRegistry) editProvince(p trust.Province, edit func(*registry.Province)) {
	provinces := maps.Clone(r.view.Provinces)
	clone := *provinces[p]
	edit(&clone)
	provinces[p] = &clone
	r.setView(r.view.National, provinces, r.view.IsContested)
}

func (r *fakeRegistry) View() *registry.View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view
}

func (r *fakeRegistry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

func (r *fakeRegistry) IsLeader() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leading
}

// Linearize succeeds only on a leader, as if followers were cut off.
func (r *fakeRegistry) Linearize(context.Context) error {
	if !r.IsLeader() {
		return errors.New("no leader")
	}

	return nil
}

func (r *fakeRegistry) NotifyPeerProgress() {
	r.mu.Lock()
	confirmed := r.onPeerProgress
	r.mu.Unlock()
	if confirmed != nil {
		confirmed()
	}
}

func (r *fakeRegistry) setLeading(leading bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.leading = leading
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *fakeRegistry) NationalChain(from uint64, maxBytes int) ([][]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if from < 1 || from > uint64(len(r.nationalChain)) || r.nationalChain[from-1] == nil {
		return nil, nil
	}

	return wire.TruncateItems(r.nationalChain[from-1:], max(maxBytes, len(r.nationalChain[from-1]))), nil
}

func (r *fakeRegistry) ConflictingListEnvelope(digest trust.Digest) ([]byte, error) {
	return r.CompressedList("", digest)
}

func (r *fakeRegistry) CompressedList(_ trust.Province, digest trust.Digest) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lists[digest], nil
}

func (r *fakeRegistry) Leaves(p trust.Province, from, to uint64, maxBytes int) ([][]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	stored := r.leaves[p]
	if from >= uint64(len(stored)) {
		return nil, nil
	}

	return wire.TruncateItems(stored[from:min(to, uint64(len(stored)))], maxBytes), nil
}

func (r *fakeRegistry) AcceptNationalLists(_ context.Context, chain [][]byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, raw := range chain {
		doc, err := national.Read(raw)
		if err != nil {
			return err
		}

		have := r.view.National
		if have == nil {
			if err := doc.CheckPinned(r.pin); err != nil {
				return err
			}

			r.nationalChain = append(r.nationalChain, raw)
			r.setView(doc, nil, false)
			continue
		}

		stored := must(national.Read(r.nationalChain[min(doc.Sequence, have.Sequence)-1]))
		if doc.Digest == stored.Digest {
			continue
		}

		if doc.Contradicts(stored) {
			predecessor := must(national.Read(r.nationalChain[max(doc.Sequence, 2)-2]))
			if err := doc.CheckSignedAsSuccessor(predecessor); err != nil {
				return err
			}

			if r.lists[doc.Digest] == nil {
				r.lists[doc.Digest] = raw
				r.forks = append(r.forks, registry.Fork{Sequence: stored.Sequence, Rival: doc.Digest})
			}

			r.setView(have, r.view.Provinces, true)
			return trust.Refuse(trust.Equivocation, "a fork")
		}

		if err := doc.CheckFollows(have); err != nil {
			return err
		}

		r.nationalChain = append(r.nationalChain, raw)
		r.setView(doc, r.view.Provinces, false)
	}

	return nil
}

func (r *fakeRegistry) AcceptUpdate(ctx context.Context, u registry.Update) error {
	r.mu.Lock()
	hold := r.beforeAccept
	r.mu.Unlock()
	if hold != nil {
		if err := hold(ctx, u); err != nil {
			return err
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	doc, err := head.Read(u.Head)
	if err != nil {
		return err
	}

	stored := r.view.Provinces[u.Province]
	if stored == nil {
		return trust.Refuse(trust.UnknownProvince, "%s", u.Province)
	}

	if err := doc.CheckSigned(stored.Entry); err != nil {
		return err
	}

	if stored.Head != nil {
		if why, yes := head.Contradicts(stored.Head, doc); yes {
			r.editProvince(u.Province, func(p *registry.Province) {
				p.Equivocation = &registry.Evidence{A: stored.Head, B: doc, Reason: why}
			})

			return trust.Refuse(trust.Equivocation, "%s", why)
		}
	}

	now := trust.TimeOf(time.Now())
	if err := doc.CheckFollows(stored.Head, stored.Entry, now, r.view.National.Policy); err != nil {
		return err
	}

	evaluated := stored.List
	if u.List != nil {
		read, err := list.Read(must(list.Expand(u.List)))
		if err != nil {
			return err
		}

		if err := read.CheckSigned(stored.Entry); err != nil {
			return err
		}

		evaluated = list.Evaluate(read, stored.Entry, r.view.National.Roots).ToIndexed()
	}

	if evaluated == nil || evaluated.Digest != doc.TrustList.Digest {
		return trust.Refuse(trust.DigestMismatch, "trust list")
	}

	run, err := r.mergeWithStaged(u.Province, u.FirstLeafIndex, u.Leaves)
	if err != nil {
		return err
	}

	if have := uint64(len(r.leaves[u.Province])); have+uint64(len(run)) > doc.Log.Size {
		run = run[:doc.Log.Size-have]
	}

	tree, err := r.trees[u.Province].Extend(run, doc.Log.Size, doc.Log.Root)
	if err != nil {
		delete(r.staged, u.Province)
		return err
	}

	r.trees[u.Province] = tree
	r.leaves[u.Province] = append(r.leaves[u.Province], run...)
	delete(r.staged, u.Province)
	r.lists[evaluated.Digest] = evaluated.ReadRaw()
	r.acceptedSequences = append(r.acceptedSequences, doc.Sequence)
	r.editProvince(u.Province, func(p *registry.Province) {
		p.Head = doc
		p.List = evaluated
		p.Log = registry.LogInfo{Size: tree.Size(), Root: tree.Root()}
		p.StagedLog = registry.LogInfo{}
	})

	return nil
}

func (r *fakeRegistry) AcceptProof(_ context.Context, proof evidence.Proof) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	stored := r.view.Provinces[proof.Province]
	if stored == nil || stored.IsLocal || stored.Head == nil {
		return trust.Refuse(trust.Incomplete, "no head of %s", proof.Province)
	}

	why, err := proof.Verify(r.view.National)
	if err != nil || stored.Equivocation != nil {
		return err
	}

	r.acceptedProofCount++
	r.editProvince(proof.Province, func(p *registry.Province) {
		p.Equivocation = &registry.Evidence{
			A:      must(head.Read(proof.A)),
			B:      must(head.Read(proof.B)),
			Fork:   proof.Fork,
			Reason: why,
		}
	})

	return nil
}

// mergeWithStaged returns the staged leaves followed by the new ones among leaves.
func (r *fakeRegistry) mergeWithStaged(p trust.Province, from uint64, leaves [][]byte) ([][]byte, error) {
	r.recordCallSize(leaves)
	have := uint64(len(r.leaves[p]))
	end := have + uint64(len(r.staged[p]))
	if from < have || from > end {
		return nil, trust.Refuse(trust.Incomplete, "leaves from %d, held up to %d", from, end)
	}

	known := min(uint64(len(leaves)), end-from)
	for i, l := range leaves[:known] {
		if !bytes.Equal(l, r.staged[p][from-have+uint64(i)]) {
			return nil, trust.Refuse(trust.RootMismatch, "leaf %d is not the one staged", from+uint64(i))
		}
	}

	return append(r.staged[p][:len(r.staged[p]):len(r.staged[p])], leaves[known:]...), nil
}

func (r *fakeRegistry) recordCallSize(leaves [][]byte) {
	size := 0
	for _, l := range leaves {
		size += len(l)
	}

	r.largestCallBytes = max(r.largestCallBytes, size)
}

func (r *fakeRegistry) StageLeaves(ctx context.Context, u registry.Update) error {
	r.mu.Lock()
	hold := r.beforeStage
	r.mu.Unlock()
	if hold != nil {
		if err := hold(ctx); err != nil {
			return err
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	r.stageCallCount++
	before := len(r.staged[u.Province])
	if len(u.Leaves) == 0 {
		delete(r.staged, u.Province)
	} else {
		run, err := r.mergeWithStaged(u.Province, u.FirstLeafIndex, u.Leaves)
		if err != nil {
			return err
		}

		tree := r.trees[u.Province].Clone()
		if before > 0 {
			tree = r.stagedTrees[u.Province]
		}

		for _, l := range run[before:] {
			tree.Append(l)
		}

		r.staged[u.Province] = run
		r.stagedTrees[u.Province] = tree
		r.stagedLeafCounts[u.Province] += len(run) - before
	}

	r.editProvince(u.Province, func(p *registry.Province) {
		p.StagedLog = registry.LogInfo{}
		if staged := r.staged[u.Province]; len(staged) > 0 {
			tree := r.stagedTrees[u.Province]
			p.StagedLog = registry.LogInfo{Size: tree.Size(), Root: tree.Root()}
		}
	})

	return nil
}

// A treePosition is a position in the tree of one province's log.
type treePosition struct {
	province trust.Province
	level    uint
	index    uint64
}

// subtreeRoot returns the root over leaves that are held; the caller holds mu.
func (r *fakeRegistry) subtreeRoot(p trust.Province, level uint, index uint64) trust.Digest {
	place := treePosition{p, level, index}
	if d, known := r.nodes[place]; known {
		return d
	}

	var d trust.Digest
	if level == 0 {
		d = statuslog.LeafHash(r.leaves[p][index])
	} else {
		d = statuslog.NodeHash(r.subtreeRoot(p, level-1, 2*index), r.subtreeRoot(p, level-1, 2*index+1))
	}

	r.nodes[place] = d
	return d
}

func (r *fakeRegistry) Subtree(
	p trust.Province,
	size uint64,
	level uint,
	index uint64,
	maxBytes int,
) (*statuslog.Subtree, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	stored := r.leaves[p]
	if size > uint64(len(stored)) || index >= size>>level {
		return nil, nil
	}

	from := index << level
	leaves := wire.TruncateItems(stored[from:from+1<<level], maxBytes)
	l := statuslog.LargestSubtreeLevel(from, from+uint64(len(leaves)), level)
	r.nodesMu.Lock()
	defer r.nodesMu.Unlock()

	path, err := statuslog.SubtreePath(l, from>>l, size, func(level uint, index uint64) (trust.Digest, error) {
		return r.subtreeRoot(p, level, index), nil
	})

	r.servedLeafCount += 1 << l
	return &statuslog.Subtree{Level: l, Index: from >> l, Leaves: leaves[:1<<l], Path: path}, err
}

// honestLogResponse returns an honest response.
func (r *fakeRegistry) honestLogResponse(q *wire.LogRequest) wire.Message {
	if s := must(r.Subtree(q.Province, q.Size, uint(q.Level), q.Index, wire.MaxLeavesBytes)); s != nil {
		return &wire.LogResponse{Level: uint64(s.Level), Leaves: s.Leaves, Path: s.Path}
	}

	return &wire.LogResponse{}
}

// signNextList signs and accepts the local province's next trust list; a head follows with
// appendAndSignHead.
func (r *fakeRegistry) signNextList(edit func(*list.List)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := trust.TimeOf(time.Now())
	stored := r.view.Provinces[r.localProvince]
	l := list.List{Version: 1, Province: r.localProvince, Epoch: stored.Entry.Epoch, Number: 1}
	if stored.List != nil {
		l = stored.List.LoadAll().List
		l.Number++
		l.Previous = stored.List.Digest
	}

	l.Issued = now
	l.NextUpdate = now.Add(240 * time.Hour)
	edit(&l)
	doc := must(list.Read(must(l.Sign(keyNamed(string(r.localProvince) + " list")))))
	r.lists[doc.Digest] = doc.Raw
	evaluated := list.Evaluate(doc, stored.Entry, r.view.National.Roots).ToIndexed()
	r.editProvince(r.localProvince, func(p *registry.Province) { p.List = evaluated })
}

// appendAndSignHead appends leaves to the local log and signs the next head.
func (r *fakeRegistry) appendAndSignHead(leaves ...[]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()

	tree := r.trees[r.localProvince].Clone()
	for _, l := range leaves {
		tree.Append(l)
	}

	r.trees[r.localProvince] = tree
	r.leaves[r.localProvince] = append(r.leaves[r.localProvince], leaves...)
	doc := must(head.Read(signHeadAs(r.nextHead(), r.localProvince)))
	r.editProvince(r.localProvince, func(p *registry.Province) {
		p.Head = doc
		p.Log = registry.LogInfo{Size: tree.Size(), Root: tree.Root()}
	})
}

// truncateLog truncates the local log to size leaves and keeps the head.
func (r *fakeRegistry) truncateLog(size int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.leaves[r.localProvince] = slices.Clone(r.leaves[r.localProvince][:size])
	r.trees[r.localProvince] = statuslog.NewTree()
	for _, l := range r.leaves[r.localProvince] {
		r.trees[r.localProvince].Append(l)
	}

	r.nodesMu.Lock()
	defer r.nodesMu.Unlock()

	maps.DeleteFunc(r.nodes, func(at treePosition, _ trust.Digest) bool { return at.province == r.localProvince })
}

// nextHead returns what the local province would sign now; the caller holds mu.
func (r *fakeRegistry) nextHead() head.Head {
	stored := r.view.Provinces[r.localProvince]
	tree := r.trees[r.localProvince]
	h := head.Head{
		Version:      1,
		Province:     r.localProvince,
		Epoch:        stored.Entry.Epoch,
		Sequence:     1,
		Issued:       trust.TimeOf(time.Now()),
		TrustList:    head.ListRef{Number: stored.List.Number, Digest: stored.List.Digest},
		Log:          national.LogState{Size: tree.Size(), Root: tree.Root()},
		NationalList: head.NationalRef{Sequence: r.view.National.Sequence, Digest: r.view.National.Digest},
	}
	if stored.Head != nil {
		h.Sequence = stored.Head.Sequence + 1
	}

	return h
}
