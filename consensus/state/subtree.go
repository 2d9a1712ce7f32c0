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

// putNodes returns a function that stores the roots of completed perfect subtrees.
func (s logStore) putNodes(b *store.Batch) func(statuslog.Node) {
	return func(n statuslog.Node) {
		if n.Level >= minStoredLevel {
			b.Set(store.NodeKey(s.code, n.Level, n.Index), n.Hash[:])
		}
	}
}

// dropNodes deletes the tree nodes above the leaves at [from, to), which must be the last ones.
func (s logStore) dropNodes(b *store.Batch, from, to uint64) {
	for level := uint(minStoredLevel); to>>level > 0; level++ {
		for index := from >> level; index < to>>level; index++ {
			b.Delete(store.NodeKey(s.code, level, index))
		}
	}
}

// nodes returns a reader for the roots of perfect subtrees.
func (s logStore) nodes(r store.Reader) statuslog.NodeLookup {
	return func(level uint, index uint64) (trust.Digest, error) {
		if level < minStoredLevel {
			tree := statuslog.NewTree()
			err := EachLeaf(r, s.code, index<<level, (index+1)<<level, func(raw []byte) error {
				tree.Append(raw)
				return nil
			})
			if err == nil && tree.Size() != 1<<level {
				err = fmt.Errorf("the database has %d leaves of %s from %d on, want %d",
					tree.Size(), s.code, index<<level, 1<<level)
			}

			return tree.Root(), err
		}

		raw, err := r.Load(store.NodeKey(s.code, level, index))
		if err == nil && len(raw) != trust.HashSize {
			err = fmt.Errorf("the database lacks root %d of level %d of %s", index, level, s.code)
		}

		if err != nil {
			return trust.Digest{}, err
		}

		return trust.Digest(raw), nil
	}
}

// tree returns the tree of the first size leaves, which must be stored.
func (s logStore) tree(r store.Reader, size uint64) (*statuslog.Tree, error) {
	return s.nodes(r).Tree(0, size)
}

// readSubtree returns the subtree at (level, index) with its path in the tree of the first size
// leaves, which must be stored. It lowers the level, down to a single leaf, to fit size and
// maxBytes. The result is nil if the subtree starts beyond size.
func readSubtree(
	v store.Reader,
	p trust.Province,
	size uint64,
	level uint,
	index uint64,
	maxBytes int,
) (*statuslog.Subtree, error) {
	if level > statuslog.MaxLevel || index >= (size+1<<level-1)>>level {
		return nil, nil
	}

	from := index << level
	leaves, err := Leaves(v, p, from, min(from+1<<level, size), maxBytes)
	if err != nil || len(leaves) == 0 {
		return nil, err
	}

	l := statuslog.LargestSubtreeLevel(from, from+uint64(len(leaves)), level)
	s := &statuslog.Subtree{Level: l, Index: from >> l, Leaves: leaves[:1<<l]}
	if s.Path, err = statuslog.SubtreePath(s.Level, s.Index, size, logStore{p}.nodes(v)); err != nil {
		return nil, fmt.Errorf("reading the path of leaves %d to %d of %s: %w", s.Start(), s.End(), p, err)
	}

	return s, nil
}
