package certs_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func fakeDigest(n int) (digest [32]byte) {
	binary.BigEndian.PutUint64(digest[:], uint64(n))
	return digest
}

// The cache stores successes but not failures, separately for each key and digest.
func TestSignatureCache(t *testing.T) {
	maker := newRoot(t, caTemplate("Maker", anyPathLen)).Certificate
	other := newRoot(t, caTemplate("Maker", anyPathLen)).Certificate
	var cache certs.SignatureCache
	verifyCalls := 0
	verifierReturning := func(yes bool) func() bool {
		return func() bool {
			verifyCalls++
			return yes
		}
	}

	for i, row := range []struct {
		digest        [32]byte
		maker         *certs.Certificate
		isValid, want bool
		verifyCalls   int
	}{
		{digest: fakeDigest(1), maker: maker, isValid: false, want: false, verifyCalls: 1},
		{digest: fakeDigest(1), maker: maker, isValid: false, want: false, verifyCalls: 2},
		{digest: fakeDigest(1), maker: maker, isValid: true, want: true, verifyCalls: 3},
		{digest: fakeDigest(1), maker: maker, isValid: false, want: true, verifyCalls: 3}, // cached
		{digest: fakeDigest(2), maker: maker, isValid: false, want: false, verifyCalls: 4},
		{digest: fakeDigest(1), maker: other, isValid: false, want: false, verifyCalls: 5},
	} {
		got := cache.VerifySeal(row.digest, row.maker, verifierReturning(row.isValid))
		if got != row.want || verifyCalls != row.verifyCalls {
			t.Errorf("row %d: VerifySeal = %v after %d queries, want %v after %d",
				i, got, verifyCalls, row.want, row.verifyCalls)
		}
	}

	var nilCache *certs.SignatureCache
	if !nilCache.VerifySeal(fakeDigest(1), maker, verifierReturning(true)) {
		t.Error("a nil cache: VerifySeal(a valid seal) = false, want true")
	}

	if nilCache.VerifySeal(fakeDigest(1), maker, verifierReturning(false)) {
		t.Error("a nil cache: VerifySeal(an invalid seal) = true, want false")
	}
}

// A full cache evicts only its oldest entries.
func TestSignatureCacheIsBounded(t *testing.T) {
	const (
		limit = 2048
		total = 5000
	)
	maker := newRoot(t, caTemplate("Maker", anyPathLen)).Certificate
	var cache certs.SignatureCache
	alwaysValid := func() bool { return true }
	alwaysInvalid := func() bool { return false }
	for n := range total {
		cache.VerifySeal(fakeDigest(n), maker, alwaysValid)
		cache.VerifySeal(fakeDigest(n), maker, alwaysValid)
	}

	for n := range total {
		if got, want := cache.VerifySeal(fakeDigest(n), maker, alwaysInvalid), n >= total-limit; got != want {
			t.Fatalf("result %d of %d is held: %v, want %v", n, total, got, want)
		}
	}
}

// The cache does not change which paths exist. A signature cached for one CA does not apply to
// another CA with the same name.
func TestPathWithCache(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	other := newRoot(t, caTemplate("Root", anyPathLen))
	sub := root.issue(t, caTemplate("Sub", anyPathLen))
	leaf := sub.issue(t, leafTemplate("Leaf"))
	var cache certs.SignatureCache
	for range 2 {
		path, err := cache.NewPool(certsOf(root), certsOf(sub)).FindPath(leaf.Certificate, certs.PathOptions{}, nil)
		if err != nil || !slices.Equal(path, certsOf(leaf, sub, root)) {
			t.Fatalf("FindPath = %d certificates, %v, want 3", len(path), err)
		}

		_, err = cache.NewPool(certsOf(other), certsOf(sub)).FindPath(leaf.Certificate, certs.PathOptions{}, nil)
		if err == nil {
			t.Fatal("a path leads to another root of the same name")
		}
	}
}
