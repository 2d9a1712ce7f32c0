package statuslog

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/transparency-dev/merkle/compact"

	"github.com/hutong-project/hutong/trust"
)

// A Node is the root of the perfect subtree with the 2^Level leaves starting at Index·2^Level. It
// never changes.
type Node struct {
	Level uint
	Index uint64
	Hash  trust.Digest
}

// Start returns the log index of the subtree's first leaf.
func (n Node) Start() uint64 { return n.Index << n.Level }

// A Subtree is an aligned run of 2^Level leaves with the inclusion path of its root (RFC 6962,
// section 2.1.1). Only the path depends on the size of the log.
type Subtree struct {
	Level  uint           // there are 2^Level leaves
	Index  uint64         // the first leaf has index Index·2^Level in the log
	Leaves [][]byte       // encoded
	Path   []trust.Digest // siblings of the root on the way up, the lowest first
}

// MaxLevel is the level of the largest subtree that any log of at most MaxNumber leaves can have.
const MaxLevel = 52

// Start returns the index in the log of the first leaf.
func (s *Subtree) Start() uint64 { return s.Index << s.Level }

// End returns the index in the log after the last leaf.
func (s *Subtree) End() uint64 { return (s.Index + 1) << s.Level }

// Verify checks that the log with the given size and root contains the leaves. It returns the tree
// of the Start() earlier leaves, as derived from the path. Refusals: Malformed (outside the log, or
// a wrong number of leaves or hashes) and RootMismatch.
func (s *Subtree) Verify(logSize uint64, root trust.Digest) (prefixTree *Tree, err error) {
	if !containsSubtree(logSize, s.Level, s.Index) {
		return nil, trust.Refuse(trust.Malformed, "subtree %d of level %d is out of range for a log of %d leaves",
			s.Index, s.Level, logSize)
	}

	if want := uint64(1) << s.Level; uint64(len(s.Leaves)) != want {
		return nil, trust.Refuse(trust.Malformed, "subtree of level %d has %d leaves, expected %d",
			s.Level, len(s.Leaves), want)
	}

	steps := pathSteps(s.Level, s.Index, logSize)
	if len(s.Path) != len(steps) {
		return nil, trust.Refuse(trust.Malformed,
			"inclusion path has %d hashes, but subtree %d of level %d in a log of %d leaves requires %d",
			len(s.Path), s.Index, s.Level, logSize, len(steps))
	}

	hash := perfectSubtreeRoot(s.Leaves)
	var leftSiblings [][]byte // the edge of prefixTree, from right to left
	for i, step := range steps {
		if step.isRight {
			hash = NodeHash(hash, s.Path[i])
			continue
		}

		hash = NodeHash(s.Path[i], hash)
		leftSiblings = append(leftSiblings, s.Path[i][:])
	}

	if hash != root {
		return nil, trust.Refuse(trust.RootMismatch, "leaves %d to %d of %d hash to root %s, expected %s",
			s.Start(), s.End(), logSize, hash.Short(), root.Short())
	}

	slices.Reverse(leftSiblings)
	edge, err := rangeFactory.NewRange(0, s.Start(), leftSiblings)
	if err != nil {
		// Unreachable: there is one left sibling for each set bit of Index.
		panic(fmt.Sprintf("statuslog: the %d left siblings of subtree %d of level %d: %v",
			len(leftSiblings), s.Index, s.Level, err))
	}

	return &Tree{edge: edge}, nil
}

// A NodeLookup returns the root of a complete perfect subtree.
type NodeLookup func(level uint, index uint64) (trust.Digest, error)

// SubtreePath returns the inclusion path of a subtree in the tree of the first size leaves. It
// fails if nodes fails or the subtree is outside the tree.
func SubtreePath(level uint, index, size uint64, nodes NodeLookup) ([]trust.Digest, error) {
	if !containsSubtree(size, level, index) {
		return nil, fmt.Errorf("computing the path of subtree %d of level %d: the log has only %d leaves",
			index, level, size)
	}

	var path []trust.Digest
	for _, step := range pathSteps(level, index, size) {
		sibling, err := nodes.Tree(step.start, step.end)
		if err != nil {
			return nil, err
		}

		path = append(path, sibling.Root())
	}

	return path, nil
}

// LargestSubtreeLevel returns the level of the largest subtree that begins at start and ends at or
// before end, capped at maxLevel. It requires start < end.
func LargestSubtreeLevel(start, end uint64, maxLevel uint) uint {
	level := min(uint(bits.Len64(end-start)-1), maxLevel)
	if start > 0 {
		level = min(level, uint(bits.TrailingZeros64(start)))
	}

	return level
}

// containsSubtree reports whether a log of size leaves contains the whole subtree.
func containsSubtree(size uint64, level uint, index uint64) bool {
	return size <= MaxNumber && level <= MaxLevel && index < size>>level
}

// A pathStep is a sibling on the path to the root. It covers the leaves at [start, end).
type pathStep struct {
	start, end uint64
	isRight    bool
}

// pathSteps returns the siblings on the path from a subtree to the root of a tree of size leaves. A
// node without a sibling is its own parent.
func pathSteps(level uint, index, size uint64) []pathStep {
	var steps []pathStep
	for ; (size-1)>>level > 0; level, index = level+1, index/2 {
		start := (index ^ 1) << level
		if start < size {
			steps = append(steps, pathStep{start, min(start+1<<level, size), index%2 == 0})
		}
	}

	return steps
}

// Tree returns the tree of the leaves at [start, end). start must be aligned to a power of two that
// is at least the number of leaves.
func (nodes NodeLookup) Tree(start, end uint64) (*Tree, error) {
	var hashes [][]byte
	for _, id := range compact.RangeNodes(start, end, nil) {
		hash, err := nodes(id.Level, id.Index)
		if err != nil {
			return nil, err
		}

		hashes = append(hashes, hash[:])
	}

	edge, err := rangeFactory.NewRange(0, end-start, hashes)
	if err != nil {
		return nil, fmt.Errorf("building the tree of leaves %d to %d: %w", start, end, err)
	}

	return &Tree{edge: edge}, nil
}

// perfectSubtreeRoot returns the root over leaves whose number is a power of two.
func perfectSubtreeRoot(leaves [][]byte) trust.Digest {
	hashes := make([]trust.Digest, len(leaves))
	for i, leaf := range leaves {
		hashes[i] = LeafHash(leaf)
	}

	for len(hashes) > 1 {
		for i := range len(hashes) / 2 {
			hashes[i] = NodeHash(hashes[2*i], hashes[2*i+1])
		}

		hashes = hashes[:len(hashes)/2]
	}

	return hashes[0]
}
