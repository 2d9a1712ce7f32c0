package statuslog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/transparency-dev/merkle/compact"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Domain separation of leaves and nodes (RFC 6962, section 2.1).
var (
	leafPrefix = []byte{0x00}
	nodePrefix = []byte{0x01}
)

// LeafHash returns the tree's hash of a leaf's bytes.
func LeafHash(leaf []byte) trust.Digest { return sm3.Sum(leafPrefix, leaf) }

// NodeHash returns the tree's hash of two subtrees.
func NodeHash(left, right trust.Digest) trust.Digest { return sm3.Sum(nodePrefix, left[:], right[:]) }

// EmptyRoot returns the root of an empty log: the SM3 of the empty string.
func EmptyRoot() trust.Digest { return sm3.Sum() }

var rangeFactory = &compact.RangeFactory{Hash: func(left, right []byte) []byte {
	d := sm3.Sum(nodePrefix, left, right)
	return d[:]
}}

// A Tree is the right edge of a log's Merkle tree, at most 53 hashes. That suffices to append
// leaves and compute the root. It is not safe for concurrent use. The zero Tree is invalid; use
// NewTree or UnmarshalTree.
type Tree struct {
	edge *compact.Range
}

// NewTree returns the tree of an empty log.
func NewTree() *Tree { return &Tree{edge: rangeFactory.NewEmptyRange(0)} }

// Size returns the number of leaves appended.
func (t *Tree) Size() uint64 { return t.edge.End() }

// Append adds an encoded leaf.
func (t *Tree) Append(leaf []byte) { t.AppendWithVisitor(leaf, nil) }

// AppendWithVisitor is like Append and calls onNode, if not nil, for every perfect subtree that the
// leaf completes, starting with the leaf itself.
func (t *Tree) AppendWithVisitor(leaf []byte, onNode func(Node)) {
	var visit compact.VisitFn
	h := LeafHash(leaf)
	if onNode != nil {
		visit = func(id compact.NodeID, hash []byte) {
			onNode(Node{Level: id.Level, Index: id.Index, Hash: trust.Digest(hash)})
		}
	}

	if err := t.edge.Append(h[:], visit); err != nil {
		// UnmarshalTree rejects any edge that could cause this error.
		panic(fmt.Sprintf("statuslog: appending leaf %d: %v", t.Size(), err))
	}
}

// Root returns the Merkle tree hash. For an empty tree it follows RFC 6962, where the library would
// return nil.
func (t *Tree) Root() trust.Digest {
	if t.Size() == 0 {
		return EmptyRoot()
	}

	root, err := t.edge.GetRootHash(nil)
	if err != nil {
		panic(fmt.Sprintf("statuslog: computing the root of %d leaves: %v", t.Size(), err))
	}

	return trust.Digest(root)
}

// Clone returns an independent copy.
func (t *Tree) Clone() *Tree {
	edge, err := rangeFactory.NewRange(0, t.Size(), append([][]byte(nil), t.edge.Hashes()...))
	if err != nil {
		panic(fmt.Sprintf("statuslog: copying a tree of %d leaves: %v", t.Size(), err))
	}

	return &Tree{edge: edge}
}

// Extend returns a copy of t with leaves appended. It returns RootMismatch unless the result has
// the given size and root.
func (t *Tree) Extend(leaves [][]byte, size uint64, root trust.Digest) (*Tree, error) {
	return t.ExtendWithVisitor(leaves, size, root, nil)
}

// ExtendWithVisitor is like Extend and calls onNode like AppendWithVisitor, even if the root turns
// out to be wrong.
func (t *Tree) ExtendWithVisitor(leaves [][]byte, size uint64, root trust.Digest, onNode func(Node)) (*Tree, error) {
	if newSize := t.Size() + uint64(len(leaves)); newSize != size {
		return nil, trust.Refuse(trust.RootMismatch,
			"log size mismatch: %d leaves stored and %d received add up to %d, expected %d",
			t.Size(), len(leaves), newSize, size)
	}

	extendedTree := t.Clone()
	for _, leaf := range leaves {
		extendedTree.AppendWithVisitor(leaf, onNode)
	}

	if newRoot := extendedTree.Root(); newRoot != root {
		return nil, trust.Refuse(trust.RootMismatch, "root of %d leaves is %s, expected %s",
			size, newRoot.Short(), root.Short())
	}

	return extendedTree, nil
}

// treeFormatVersion is the first byte of a stored tree.
const treeFormatVersion = 1

// MarshalBinary returns the canonical stored form: the byte 1, the size in 8 big-endian bytes, and
// the 32-byte roots of the perfect subtrees from left to right, one per set bit of the size. The
// error is always nil.
func (t *Tree) MarshalBinary() ([]byte, error) {
	hashes := t.edge.Hashes()
	out := make([]byte, 0, 9+len(hashes)*trust.HashSize)
	out = append(out, treeFormatVersion)
	out = binary.BigEndian.AppendUint64(out, t.Size())
	for _, h := range hashes {
		out = append(out, h...)
	}

	return out, nil
}

// UnmarshalTree parses the stored form. It rejects a wrong length, an unknown format version and a
// size above MaxNumber.
func UnmarshalTree(b []byte) (*Tree, error) {
	if len(b) < 9 || b[0] != treeFormatVersion {
		return nil, trust.Refuse(trust.Malformed,
			"invalid stored tree of %d bytes: must start with format version %d and a size", len(b), treeFormatVersion)
	}

	size := binary.BigEndian.Uint64(b[1:9])
	if size > MaxNumber {
		return nil, trust.Refuse(trust.Malformed, "stored tree has %d leaves, must have at most %d",
			size, uint64(MaxNumber))
	}

	hashes := b[9:]
	if want := bits.OnesCount64(size) * trust.HashSize; len(hashes) != want {
		return nil, trust.Refuse(trust.Malformed, "stored tree of %d leaves has %d bytes of hashes, expected %d",
			size, len(hashes), want)
	}

	edge, err := rangeFactory.NewRange(0, size, slices.Collect(slices.Chunk(bytes.Clone(hashes), trust.HashSize)))
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "stored tree of %d leaves: %v", size, err)
	}

	return &Tree{edge: edge}, nil
}
