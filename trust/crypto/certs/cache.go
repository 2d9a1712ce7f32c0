package certs

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// maxCacheEntries is the capacity of a SignatureCache in entries, about 300 KiB.
const maxCacheEntries = 2048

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
	mu             sync.Mutex
	entries        map[cacheKey]bool
	insertionOrder []cacheKey // a ring buffer once full
	oldestIndex    int        // index of the oldest entry in insertionOrder
}

// A cacheKey identifies a signed object and the key that signed it.
type cacheKey struct {
	kind        signedKind
	digest      [32]byte // covers message and signature
	signerKeyID trust.KeyID
}

// A signedKind separates certificates from seals in the cache.
type signedKind byte

const (
	kindCertificate signedKind = iota
	kindSeal
)

// VerifySeal reports whether the maker's key signed a seal. It calls verify unless a success is
// cached. digest must cover the seal's entire DER, always with the same collision-resistant hash.
func (s *SignatureCache) VerifySeal(digest [32]byte, maker *Certificate, verify func() bool) bool {
	return s.verifyCached(cacheKey{kindSeal, digest, maker.keyID}, verify)
}

func (s *SignatureCache) contains(key cacheKey) bool {
	if s == nil {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return s.entries[key]
}

// verifyCached calls verify unless key is cached, and caches a success.
func (s *SignatureCache) verifyCached(key cacheKey, verify func() bool) bool {
	if s.contains(key) {
		return true
	}

	ok := verify()
	if ok && s != nil {
		s.add(key)
	}

	return ok
}

func (s *SignatureCache) add(key cacheKey) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case s.entries[key]:
		return
	case s.entries == nil:
		s.entries = make(map[cacheKey]bool)
	}

	s.entries[key] = true
	if len(s.insertionOrder) < maxCacheEntries {
		s.insertionOrder = append(s.insertionOrder, key)
		return
	}

	delete(s.entries, s.insertionOrder[s.oldestIndex])
	s.insertionOrder[s.oldestIndex] = key
	s.oldestIndex = (s.oldestIndex + 1) % maxCacheEntries
}
