package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// minStoredLevel is the lowest level of stored tree nodes. Lower ones are recomputed from at most
// four leaves, which saves two keys per leaf.
const minStoredLevel = 3

// treeNodeWriter returns a function that stores the roots of completed perfect subtrees.
func (s logStore) treeNodeWriter(b *store.Batch) func(statuslog.Node) {
	return func(n statuslog.Node) {
		if n.Level >= minStoredLevel {
			b.Set(store.TreeNodeKey(s.province, n.Level, n.Index), n.Hash[:])
		}
	}
}

// dropTreeNodes deletes the tree nodes above the leaves at [from, to), which must be the last ones.
func (s logStore) dropTreeNodes(b *store.Batch, from, to uint64) {
	for level := uint(minStoredLevel); to>>level > 0; level++ {
		for index := from >> level; index < to>>level; index++ {
			b.Delete(store.TreeNodeKey(s.province, level, index))
		}
	}
}

// treeNodeReader returns a reader for the roots of perfect subtrees.
func (s logStore) treeNodeReader(r store.Reader) statuslog.NodeLookup {
	return func(level uint, index uint64) (trust.Digest, error) {
		if level < minStoredLevel {
			tree := statuslog.NewTree()
			err := EachLeaf(r, s.province, index<<level, (index+1)<<level, func(raw []byte) error {
				tree.Append(raw)
				return nil
			})
			if err != nil {
				return tree.Root(), err
			}

			if tree.Size() != 1<<level {
				return tree.Root(), fmt.Errorf("the database has %d leaves of %s starting at index %d, expected %d",
					tree.Size(), s.province, index<<level, 1<<level)
			}

			return tree.Root(), nil
		}

		raw, err := r.Load(store.TreeNodeKey(s.province, level, index))
		if err != nil {
			return trust.Digest{}, err
		}

		if len(raw) != trust.HashSize {
			return trust.Digest{}, fmt.Errorf("subtree root %d at level %d of %s is missing from the database",
				index, level, s.province)
		}

		return trust.Digest(raw), nil
	}
}

// loadTree returns the tree of the first size leaves, which must be stored.
func (s logStore) loadTree(r store.Reader, size uint64) (*statuslog.Tree, error) {
	return s.treeNodeReader(r).Tree(0, size)
}

// readSubtree returns the subtree at (level, index) with its path in the tree of the first size
// leaves, which must be stored. It lowers the level, down to a single leaf, to fit size and
// maxBytes. The result is nil if the subtree starts beyond size.
func readSubtree(
	v store.Reader,
	province trust.Province,
	size uint64,
	level uint,
	index uint64,
	maxBytes int,
) (*statuslog.Subtree, error) {
	if level > statuslog.MaxLevel || index >= (size+1<<level-1)>>level {
		return nil, nil
	}

	start := index << level
	leaves, err := Leaves(v, province, start, min(start+1<<level, size), maxBytes)
	if err != nil {
		return nil, err
	}

	if len(leaves) == 0 {
		return nil, nil
	}

	fittingLevel := statuslog.LargestSubtreeLevel(start, start+uint64(len(leaves)), level)
	subtree := &statuslog.Subtree{Level: fittingLevel, Index: start >> fittingLevel, Leaves: leaves[:1<<fittingLevel]}
	subtree.Path, err = statuslog.SubtreePath(subtree.Level, subtree.Index, size, logStore{province}.treeNodeReader(v))
	if err != nil {
		return nil, fmt.Errorf("reading the path of leaves %d to %d of %s: %w",
			subtree.Start(), subtree.End(), province, err)
	}

	return subtree, nil
}
