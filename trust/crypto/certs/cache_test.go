package certs_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func numbered(n int) (digest [32]byte) {
	binary.BigEndian.PutUint64(digest[:], uint64(n))
	return digest
}

// The cache stores successes but not failures, separately for each key and digest.
func TestSignatureCache(t *testing.T) {
	maker := newRoot(t, caTemplate("Maker", -1)).Certificate
	other := newRoot(t, caTemplate("Maker", -1)).Certificate
	var k certs.SignatureCache
	asked := 0
	answer := func(yes bool) func() bool {
		return func() bool {
			asked++
			return yes
		}
	}

	for i, row := range []struct {
		digest       [32]byte
		maker        *certs.Certificate
		answer, want bool
		asked        int
	}{
		{numbered(1), maker, false, false, 1},
		{numbered(1), maker, false, false, 2},
		{numbered(1), maker, true, true, 3},
		{numbered(1), maker, false, true, 3}, // cached
		{numbered(2), maker, false, false, 4},
		{numbered(1), other, false, false, 5},
	} {
		if got := k.VerifySeal(row.digest, row.maker, answer(row.answer)); got != row.want || asked != row.asked {
			t.Errorf("row %d: Seal = %v after %d queries, want %v after %d", i, got, asked, row.want, row.asked)
		}
	}

	var none *certs.SignatureCache
	if !none.VerifySeal(numbered(1), maker, answer(true)) || none.VerifySeal(numbered(1), maker, answer(false)) {
		t.Error("a nil Checks does not give the answer itself")
	}
}

// A full cache evicts only its oldest entries.
func TestSignatureCacheIsBounded(t *testing.T) {
	const (
		limit = 2048
		more  = 5000
	)
	maker := newRoot(t, caTemplate("Maker", -1)).Certificate
	var k certs.SignatureCache
	yes := func() bool { return true }
	no := func() bool { return false }
	for n := range more {
		k.VerifySeal(numbered(n), maker, yes)
		k.VerifySeal(numbered(n), maker, yes)
	}

	for n := range more {
		if got, want := k.VerifySeal(numbered(n), maker, no), n >= more-limit; got != want {
			t.Fatalf("result %d of %d is held: %v, want %v", n, more, got, want)
		}
	}
}

// The cache does not change which paths exist. A signature cached for one CA does not apply to
// another CA with the same name.
func TestPathWithCache(t *testing.T) {
	root := newRoot(t, caTemplate("Root", -1))
	other := newRoot(t, caTemplate("Root", -1))
	sub := root.issue(t, caTemplate("Sub", -1))
	leaf := sub.issue(t, leafTemplate("Leaf"))
	var k certs.SignatureCache
	for range 2 {
		path, err := k.NewPool(list(root), list(sub)).FindPath(leaf.Certificate, certs.PathOptions{}, nil)
		if err != nil || !slices.Equal(path, list(leaf, sub, root)) {
			t.Fatalf("FindPath = %d certificates, %v, want 3", len(path), err)
		}

		if _, err := k.NewPool(list(other), list(sub)).
			FindPath(leaf.Certificate, certs.PathOptions{}, nil); err == nil {
			t.Fatal("a path leads to another root of the same name")
		}
	}
}
