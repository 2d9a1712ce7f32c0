package certs

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// maxCached is the capacity of a SignatureCache in entries, about 300 KiB.
const maxCached = 2048

// A SignatureCache caches valid signatures on certificates and seals, which recur in every
// credential of an issuing authority.
//
// An entry records only that a key signed certain bytes, which no trust list or status can change.
// Callers check dates, grants, revocation and key ownership every time. Even so, a cache is
// discarded with its trust list (see registry.Province). Invalid signatures are not cached, because
// anyone can create any number of them. A full cache evicts its oldest entry.
//
// The zero value is ready to use, and a nil cache stores nothing. It is safe for concurrent use.
type SignatureCache struct {
	mu    sync.Mutex
	known map[cacheKey]bool
	order []cacheKey // insertion order; a ring buffer once full
	next  int        // index of the oldest entry in order
}

// A cacheKey identifies a signed object and the key that signed it.
type cacheKey struct {
	kind   signedKind
	digest [32]byte // covers message and signature
	key    trust.KeyID
}

// A signedKind separates certificates from seals in the cache.
type signedKind byte

const (
	kindCertificate signedKind = iota
	kindSeal
)

// Seal reports whether the maker's key signed a seal. It calls verify unless a success is cached.
// digest must cover the seal's entire DER, always with the same collision-resistant hash.
func (k *SignatureCache) Seal(digest [32]byte, maker *Certificate, verify func() bool) bool {
	return k.once(cacheKey{kindSeal, digest, maker.keyID}, verify)
}

func (k *SignatureCache) contains(c cacheKey) bool {
	if k == nil {
		return false
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	return k.known[c]
}

// once calls verify unless c is cached, and caches a success.
func (k *SignatureCache) once(c cacheKey, verify func() bool) bool {
	if k.contains(c) {
		return true
	}

	ok := verify()
	if ok && k != nil {
		k.add(c)
	}

	return ok
}

func (k *SignatureCache) add(c cacheKey) {
	k.mu.Lock()
	defer k.mu.Unlock()

	switch {
	case k.known[c]:
		return
	case k.known == nil:
		k.known = make(map[cacheKey]bool)
	}

	k.known[c] = true
	if len(k.order) < maxCached {
		k.order = append(k.order, c)
		return
	}

	delete(k.known, k.order[k.next])
	k.order[k.next] = c
	k.next = (k.next + 1) % maxCached
}
