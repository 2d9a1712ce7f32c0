package statuslog

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// referenceRoot is the definition of RFC 6962, section 2.1, word for word; it shares nothing with
// Tree.
func referenceRoot(leaves [][]byte) trust.Digest {
	switch n := len(leaves); n {
	case 0:
		return sm3.Sum(nil)
	case 1:
		return sm3.Sum(append([]byte{0}, leaves[0]...))
	default:
		k := 1
		for k*2 < n {
			k *= 2
		}

		left := referenceRoot(leaves[:k])
		right := referenceRoot(leaves[k:])
		return sm3.Sum(append(append([]byte{1}, left[:]...), right[:]...))
	}
}

func newLeaves(n int) [][]byte {
	leaves := make([][]byte, n)
	for i := range leaves {
		leaves[i] = Leaf{Position: uint64(i), Recorded: monday, RawBatch: fmt.Appendf(nil, "batch %d", i)}.Marshal()
	}

	return leaves
}

func TestTreeAgainstTheDefinition(t *testing.T) {
	leaves := newLeaves(130)
	tree := NewTree()
	for n := 0; ; n++ {
		if got, want := tree.Root(), referenceRoot(leaves[:n]); got != want || tree.Size() != uint64(n) {
			t.Fatalf("root of %d leaves = %s (size %d), want %s", n, got, tree.Size(), want)
		}

		stored, err := tree.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}

		tree, err = UnmarshalTree(stored) // continue with the stored form
		if err != nil {
			t.Fatalf("UnmarshalTree of %d leaves: %v", n, err)
		}

		if again, _ := tree.MarshalBinary(); !bytes.Equal(again, stored) {
			t.Errorf("stored form of %d leaves changes when read: %x, want %x", n, again, stored)
		}

		if n == len(leaves) {
			return
		}

		tree.Append(leaves[n])
	}
}

func TestTreeKnownAnswers(t *testing.T) {
	// SM3 of nothing, of 00, and of 01 and two times that, computed with OpenSSL 3.0.
	want := []string{
		"1ab21d8355cfa17f8e61194831e81a8f22bec8c728fefb747ed035eb5082aa2b",
		"2daef60e7a0b8f5e024c81cd2ab3109f2b4f155cf83adeb2ae5532f74a157fdf",
		"a48a1d73294d8e7daa4f22591c051f253d7c06e67b5ca03a476cbc2e30d56d93",
	}
	tree := NewTree()
	for n, w := range want {
		if got := tree.Root().String(); got != w {
			t.Errorf("root of %d empty leaves = %s, want %s", n, got, w)
		}

		tree.Append(nil)
	}

	if EmptyRoot().String() != want[0] {
		t.Errorf("EmptyRoot() = %s, want %s", EmptyRoot(), want[0])
	}

	if h := LeafHash(nil); h.String() != want[1] || NodeHash(h, h).String() != want[2] {
		t.Errorf("LeafHash, NodeHash = %s, %s, want %s, %s", h, NodeHash(h, h), want[1], want[2])
	}
}

func TestCloneIsIndependent(t *testing.T) {
	leaves := newLeaves(40)
	for n := range 33 {
		base := NewTree()
		for _, l := range leaves[:n] {
			base.Append(l)
		}

		one := base.Clone()
		two := base.Clone()
		for i := range 7 {
			one.Append(leaves[n+i])
			two.Append([]byte{byte(i)})
		}

		got, want := base.Root(), referenceRoot(leaves[:n])
		if got != want {
			t.Errorf("root of %d leaves after the clones grew = %s, want %s", n, got, want)
		}

		if base.Size() != uint64(n) {
			t.Errorf("size after the clones grew = %v, want %v", base.Size(), uint64(n))
		}

		if got, want := one.Root(), referenceRoot(leaves[:n+7]); got != want {
			t.Errorf("root of the first clone at %d leaves = %s, want %s", n+7, got, want)
		}
	}
}

// Extend accepts only leaves that lead to the stated size and root, and never changes the original
// tree.
func TestExtend(t *testing.T) {
	leaves := newLeaves(20)
	base := NewTree()
	for _, l := range leaves[:5] {
		base.Append(l)
	}

	rootOf5 := base.Root()
	rootOf20 := referenceRoot(leaves)
	swapped := append([][]byte(nil), leaves[5:]...)
	swapped[0], swapped[1] = swapped[1], swapped[0]
	tests := []struct {
		name   string
		leaves [][]byte
		size   uint64
		root   trust.Digest
		want   trust.RefusalCode
	}{
		{"all", leaves[5:], 20, rootOf20, ""},
		{"none", nil, 5, rootOf5, ""},
		{"one too few", leaves[5:19], 20, rootOf20, trust.RootMismatch},
		{"one too many", append(append([][]byte(nil), leaves[5:]...), leaves[0]), 20, rootOf20, trust.RootMismatch},
		{"swapped", swapped, 20, rootOf20, trust.RootMismatch},
		{"another root", leaves[5:], 20, rootOf5, trust.RootMismatch},
		{"no root", leaves[5:], 20, trust.Digest{}, trust.RootMismatch},
		{"the size of another tree", leaves[5:], 19, referenceRoot(leaves[:19]), trust.RootMismatch},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			longer, err := base.Extend(tt.leaves, tt.size, tt.root)
			assertRefusal(t, "Extend with "+tt.name, err, tt.want)
			if err == nil && (longer.Size() != tt.size || longer.Root() != tt.root) {
				t.Errorf("Extend with %s = size %d, root %s, want %d, %s",
					tt.name, longer.Size(), longer.Root(), tt.size, tt.root)
			}

			if base.Size() != 5 {
				t.Errorf("size of the original tree = %d, want 5", base.Size())
			}

			if base.Root() != rootOf5 {
				t.Errorf("root of the original tree = %v, want %v", base.Root(), rootOf5)
			}
		})
	}
}

// A stored tree has a format byte, its size in bytes 1 to 8, and a hash for each set bit of the
// size.
func TestUnmarshalTreeRefuses(t *testing.T) {
	tree := NewTree()
	for _, l := range newLeaves(7) {
		tree.Append(l)
	}

	good, err := tree.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}

	withByte := func(i int, to byte) []byte {
		b := bytes.Clone(good)
		b[i] = to
		return b
	}

	tests := map[string][]byte{
		"nothing":       nil,
		"no size":       good[:8],
		"another form":  withByte(0, 2),
		"a smaller set": withByte(8, 6),
		"a larger set":  withByte(8, 15),
		"one byte less": good[:len(good)-1],
		"one byte more": append(bytes.Clone(good), 0),
		"size 2^53":     append([]byte{1, 0, 0x20, 0, 0, 0, 0, 0, 0}, make([]byte, 32)...),
	}
	for name, b := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := UnmarshalTree(b)
			assertRefusalMentions(t, "UnmarshalTree of "+name, err, trust.Malformed, "stored tree")
		})
	}
}

func TestExtendRefusesAWrongSizeWithTheRightRoot(t *testing.T) {
	tree := NewTree()
	_, err := tree.Extend(nil, 1, tree.Root())
	assertRefusal(t, "Extend to a wrong size", err, trust.RootMismatch)
}
