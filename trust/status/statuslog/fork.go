package statuslog

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// An Inclusion is a leaf with its inclusion path, from the leaf upwards (RFC 6962, section 2.1.1).
type Inclusion struct {
	Leaf []byte         `json:"leaf"`
	Path []trust.Digest `json:"path"`
}

// MaxPathLength is the length of the longest inclusion path in a log of at most MaxNumber leaves.
const MaxPathLength = 53

// A LogSide is one of two logs that are compared.
type LogSide struct {
	Log national.LogState
	// FetchLeaf returns a leaf and its path in the whole tree. Its results are untrusted.
	FetchLeaf func(index uint64) (Inclusion, error)
}

// verifiedLeaf returns the verified leaf at index and the root of the leaves before it.
func (s *LogSide) verifiedLeaf(index uint64) (leaf Inclusion, prefixRoot trust.Digest, err error) {
	if leaf, err = s.FetchLeaf(index); err != nil {
		return leaf, prefixRoot, err
	}

	tree, err := leaf.verify(index, s.Log)
	if err != nil {
		return leaf, prefixRoot, err
	}

	return leaf, tree.Root(), nil
}

// verify checks that log contains the leaf at index, and returns the tree of the leaves before it.
func (i *Inclusion) verify(index uint64, log national.LogState) (prefixTree *Tree, err error) {
	return (&Subtree{Index: index, Leaves: [][]byte{i.Leaf}, Path: i.Path}).Verify(log.Size, log.Root)
}

// A Fork is two different leaves at the same index. It proves that the owner published two logs.
type Fork struct {
	Index uint64    `json:"index"`
	A     Inclusion `json:"a"` // in the log that the first head pins
	B     Inclusion `json:"b"` // in the log that the second head pins
}

// FindFork returns the first difference between two logs, or nil if one extends the other. A leaf's
// path yields the root of all earlier leaves, so a binary search needs one leaf from each side per
// bit of the shorter log's size. FindFork returns the errors of the sides and the refusals of
// Subtree.Verify.
func FindFork(a, b LogSide) (*Fork, error) {
	// The leaves before low are equal in both logs.
	low := uint64(0)
	high := min(a.Log.Size, b.Log.Size)
	for low < high {
		index := low + (high-low)/2
		leafA, rootBeforeA, err := a.verifiedLeaf(index)
		if err != nil {
			return nil, err
		}

		leafB, rootBeforeB, err := b.verifiedLeaf(index)
		switch {
		case err != nil:
			return nil, err
		case rootBeforeA != rootBeforeB:
			high = index
		case string(leafA.Leaf) != string(leafB.Leaf):
			return &Fork{Index: index, A: leafA, B: leafB}, nil
		default:
			low = index + 1
		}
	}

	return nil, nil
}

// Check verifies that the fork proves a and b to be different logs. Refusals: Malformed (equal
// leaves, or paths that do not fit the sizes), RootMismatch (a leaf is not in its log).
func (f *Fork) Check(a, b national.LogState) error {
	if string(f.A.Leaf) == string(f.B.Leaf) {
		return trust.Refuse(trust.Malformed, "invalid fork: the two leaves at index %d are identical", f.Index)
	}

	for _, side := range []struct {
		Inclusion
		log national.LogState
	}{{f.A, a}, {f.B, b}} {
		if _, err := ReadLeaf(side.Leaf); err != nil {
			return err
		}

		if _, err := side.verify(f.Index, side.log); err != nil {
			return err
		}
	}

	return nil
}
