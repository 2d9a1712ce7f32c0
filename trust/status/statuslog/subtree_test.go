package statuslog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/transparency-dev/merkle/proof"

	"github.com/hutong-project/hutong/trust"
)

// sm3Hasher is the tree's hash as the library's verifier wants it.
type sm3Hasher struct{}

func (sm3Hasher) EmptyRoot() []byte {
	d := EmptyRoot()
	return d[:]
}

func (sm3Hasher) HashLeaf(leaf []byte) []byte {
	d := LeafHash(leaf)
	return d[:]
}

func (sm3Hasher) HashChildren(l, r []byte) []byte {
	d := NodeHash(trust.Digest(l), trust.Digest(r))
	return d[:]
}

func (sm3Hasher) Size() int { return trust.HashSize }

// allTreeNodes appends leaves to an empty tree and returns every node's hash by level and index.
func allTreeNodes(leaves [][]byte) map[[2]uint64]trust.Digest {
	nodes := map[[2]uint64]trust.Digest{}
	tree := NewTree()
	for _, l := range leaves {
		tree.AppendWithVisitor(l, func(n Node) { nodes[[2]uint64{uint64(n.Level), n.Index}] = n.Hash })
	}

	return nodes
}

func newNodeLookup(nodes map[[2]uint64]trust.Digest) NodeLookup {
	return func(level uint, index uint64) (trust.Digest, error) {
		d, ok := nodes[[2]uint64{uint64(level), index}]
		if !ok {
			return d, fmt.Errorf("node %d of level %d was not noted", index, level)
		}

		return d, nil
	}
}

// For every aligned subtree of every small log, the path verifies and yields the preceding tree. At
// level 0 the library accepts it too.
func TestSubtreesOfSmallLogs(t *testing.T) {
	leaves := newLeaves(70)
	nodes := newNodeLookup(allTreeNodes(leaves)) // also of leaves beyond the size: paths must not use them
	for size := 1; size <= len(leaves); size++ {
		root := referenceRoot(leaves[:size])
		for level := uint(0); 1<<level <= size; level++ {
			for index := 0; (index+1)<<level <= size; index++ {
				s := newSubtree(t, leaves, nodes, level, uint64(index), uint64(size))
				before, err := s.Verify(uint64(size), root)
				if err != nil {
					t.Fatalf("Verify(subtree %d of level %d of %d leaves) = %v", index, level, size, err)
				}

				want := referenceRoot(leaves[:index<<level])
				if before.Root() != want || before.Size() != uint64(index)<<level {
					t.Errorf("tree before subtree %d of level %d of %d = %d leaves, root %s; want %d, %s",
						index, level, size, before.Size(), before.Root(), index<<level, want)
				}

				if level == 0 {
					var path [][]byte
					for _, d := range s.Path {
						path = append(path, d[:])
					}

					hash := LeafHash(leaves[index])
					err := proof.VerifyInclusion(sm3Hasher{}, uint64(index), uint64(size), hash[:], path, root[:])
					if err != nil {
						t.Errorf("VerifyInclusion(leaf %d of %d) = %v", index, size, err)
					}
				}
			}
		}
	}
}

func newSubtree(t *testing.T, leaves [][]byte, nodes NodeLookup, level uint, index, size uint64) *Subtree {
	t.Helper()
	path, err := SubtreePath(level, index, size, nodes)
	if err != nil {
		t.Fatalf("SubtreePath(%d, %d, %d) = %v", level, index, size, err)
	}

	return &Subtree{Level: level, Index: index, Leaves: leaves[index<<level : (index+1)<<level], Path: path}
}

func TestSubtreeVerifyRefuses(t *testing.T) {
	const (
		logSize      = 45
		level, index = 2, 6 // the subtree of leaves 24 to 27
	)

	leaves := newLeaves(logSize)
	nodes := newNodeLookup(allTreeNodes(leaves))
	root := referenceRoot(leaves)
	tests := []struct {
		name   string
		change func(*Subtree)
		size   uint64
		root   trust.Digest
		want   trust.RefusalCode
	}{
		{"nothing changed", func(*Subtree) {}, logSize, root, ""},
		{
			"a leaf changed",
			func(s *Subtree) { s.Leaves[2] = append(bytes.Clone(s.Leaves[2]), 0) },
			logSize,
			root,
			trust.RootMismatch,
		},
		{
			"two leaves swapped",
			func(s *Subtree) { s.Leaves[0], s.Leaves[1] = s.Leaves[1], s.Leaves[0] },
			logSize,
			root,
			trust.RootMismatch,
		},
		{"a leaf twice", func(s *Subtree) { s.Leaves[1] = s.Leaves[0] }, logSize, root, trust.RootMismatch},
		{"a leaf missing", func(s *Subtree) { s.Leaves = s.Leaves[:3] }, logSize, root, trust.Malformed},
		{
			"a leaf too many",
			func(s *Subtree) { s.Leaves = append(s.Leaves, leaves[28]) },
			logSize,
			root,
			trust.Malformed,
		},
		{"no leaves", func(s *Subtree) { s.Leaves = nil }, logSize, root, trust.Malformed},
		{
			"leaves of the next place",
			func(s *Subtree) { s.Leaves = slices.Clone(leaves[28:32]) },
			logSize,
			root,
			trust.RootMismatch,
		},
		{"another place", func(s *Subtree) { s.Index = 7 }, logSize, root, trust.RootMismatch},
		{"another level", func(s *Subtree) {
			s.Level = 1
			s.Index = 12
		}, logSize, root, trust.Malformed},
		{"two leaves that pass for a level below", func(s *Subtree) {
			s.Level = 1
			s.Index = 12
			s.Leaves = s.Leaves[:2]
		}, logSize, root, trust.Malformed},
		{"beyond the log", func(s *Subtree) { s.Index = 11 }, logSize, root, trust.Malformed},
		{"far beyond", func(s *Subtree) { s.Index = 1 << 62 }, logSize, root, trust.Malformed},
		{"level 60", func(s *Subtree) { s.Level = 60 }, logSize, root, trust.Malformed},
		{"an empty log", func(*Subtree) {}, 0, EmptyRoot(), trust.Malformed},
		{"path hash changed", func(s *Subtree) { s.Path[1][3] ^= 1 }, logSize, root, trust.RootMismatch},
		{"path too short", func(s *Subtree) { s.Path = s.Path[:len(s.Path)-1] }, logSize, root, trust.Malformed},
		{"path too long", func(s *Subtree) { s.Path = append(s.Path, trust.Digest{}) }, logSize, root, trust.Malformed},
		{"another root", func(*Subtree) {}, logSize, referenceRoot(leaves[:44]), trust.RootMismatch},
		{"another size", func(*Subtree) {}, 44, referenceRoot(leaves[:44]), trust.RootMismatch},
		{"a larger log's path", func(*Subtree) {}, 28, referenceRoot(leaves[:28]), trust.Malformed},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newSubtree(t, leaves, nodes, level, index, logSize)
			s.Leaves = slices.Clone(s.Leaves)
			tt.change(s)
			before, err := s.Verify(tt.size, tt.root)
			assertRefusal(t, "Verify with "+tt.name, err, tt.want)
			if (before == nil) != (tt.want != "") {
				t.Errorf("Verify with %s returned a tree: %v", tt.name, before != nil)
			}
		})
	}
}

// The numbers are the subtree's level, its index and the size of the log.
func TestSubtreePathErrors(t *testing.T) {
	readErr := errors.New("disk")
	failingLookup := func(uint, uint64) (trust.Digest, error) { return trust.Digest{}, readErr }
	if _, err := SubtreePath(0, 1, 3, failingLookup); !errors.Is(err, readErr) {
		t.Errorf("SubtreePath(unreadable nodes) = %v, want that error", err)
	}

	for name, place := range map[string][3]uint64{
		"index beyond the log":        {0, 3, 3},
		"subtree larger than the log": {2, 0, 3},
		"level too high":              {60, 0, 3},
		"empty log":                   {0, 0, 0},
		"log too large":               {0, 0, MaxNumber + 1},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := SubtreePath(uint(place[0]), place[1], place[2], failingLookup)
			if err == nil || errors.Is(err, readErr) {
				t.Errorf("SubtreePath(%v) = %v, want that the place is outside", place, err)
			}
		})
	}

	if path, err := SubtreePath(3, 0, 8, failingLookup); err != nil || len(path) != 0 {
		t.Errorf("SubtreePath(the whole log) = %d hashes, %v, want none", len(path), err)
	}
}

// A range of a log is cut into the fewest aligned subtrees: levels rise, then fall.
func TestLargestCutsARange(t *testing.T) {
	for _, tt := range []struct {
		from, to uint64
		maxLevel uint
		want     []uint
	}{
		{from: 0, to: 1, maxLevel: 16, want: []uint{0}},
		{from: 0, to: 64, maxLevel: 16, want: []uint{6}},
		{from: 0, to: 64, maxLevel: 4, want: []uint{4, 4, 4, 4}},
		{from: 0, to: 45, maxLevel: 16, want: []uint{5, 3, 2, 0}},
		{from: 5, to: 45, maxLevel: 16, want: []uint{0, 1, 3, 4, 3, 2, 0}},
		{from: 5, to: 6, maxLevel: 16, want: []uint{0}},
		{from: 1 << 40, to: 1<<40 + 3, maxLevel: 16, want: []uint{1, 0}},
	} {
		t.Run(fmt.Sprintf("%d to %d up to level %d", tt.from, tt.to, tt.maxLevel), func(t *testing.T) {
			var got []uint
			for at := tt.from; at < tt.to; at += 1 << got[len(got)-1] {
				got = append(got, LargestSubtreeLevel(at, tt.to, tt.maxLevel))
			}

			if !slices.Equal(got, tt.want) {
				t.Errorf("levels of [%d, %d) up to %d = %v, want %v", tt.from, tt.to, tt.maxLevel, got, tt.want)
			}
		})
	}
}

// FuzzSubtree checks that only the log's true leaves verify.
func FuzzSubtree(f *testing.F) {
	const size = 45
	leaves := newLeaves(size)
	nodes := newNodeLookup(allTreeNodes(leaves))
	root := referenceRoot(leaves)
	f.Add(uint8(2), uint64(6), uint64(size), uint8(24), uint8(4), []byte{})
	f.Add(uint8(0), uint64(44), uint64(size), uint8(44), uint8(1), []byte{1, 2})
	f.Add(uint8(5), uint64(0), uint64(size), uint8(0), uint8(32), []byte{0})
	f.Fuzz(func(t *testing.T, level uint8, index, claimed uint64, from, count uint8, flips []byte) {
		s := &Subtree{Level: uint(level), Index: index}
		if int(from)+int(count) <= size {
			s.Leaves = slices.Clone(leaves[from : from+count])
		}

		s.Path, _ = SubtreePath(uint(level), index, size, nodes)
		for i, b := range flips { // a flip of the path, or of a leaf
			if i%2 == 0 && len(s.Path) > 0 {
				s.Path[int(b)%len(s.Path)][i%trust.HashSize] ^= b
			} else if len(s.Leaves) > 0 {
				at := int(b) % len(s.Leaves)
				s.Leaves[at] = append(bytes.Clone(s.Leaves[at]), b)
			}
		}

		before, err := s.Verify(claimed, root)
		if err != nil {
			if _, ok := trust.AsRefusal(err); !ok {
				t.Fatalf("Verify = %v, want a refusal", err)
			}

			return
		}

		if s.End() > size || before.Root() != referenceRoot(leaves[:s.Start()]) {
			t.Fatalf("Verify took subtree %d of level %d of a log of %d, said to have %d", index, level, size, claimed)
		}

		for i, l := range s.Leaves {
			if !bytes.Equal(l, leaves[s.Start()+uint64(i)]) {
				t.Fatalf("Verify took another leaf at %d", s.Start()+uint64(i))
			}
		}
	})
}
