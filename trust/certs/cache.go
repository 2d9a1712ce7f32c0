package certs

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// maxChecks is how many results a Checks holds: about 300 KiB.
const maxCached = 2048

// Checks remembers signatures that held: of certificates by their issuers, of seals by their makers. The same ones come with
// every credential of an issuer.
//
// What is remembered is that these bytes are signed by this key, which no list and no status can change; dates, standing,
// revocation and whose key it is are judged anew each time. It is kept all the same no longer than the trust list that it was
// needed under (see registry.Province), so that nothing outlives what brought it in. Signatures that do not hold are not
// remembered: anybody can make those, without end. When it is full the oldest result goes.
//
// The zero Checks and nil are ready for use; nil remembers nothing. It may be used by many goroutines at once.
type SignatureCache struct {
	mu    sync.Mutex
	known map[cacheKey]bool
	order []cacheKey // of known, a ring once it is full
	next  int        // the place in order of the oldest
}

// A check says that what has this digest is signed by the key with this id.
type cacheKey struct {
	kind   signedKind
	digest [32]byte // a digest that binds message and signature
	key    trust.KeyID
}

// A checkKind keeps a certificate from passing for a seal.
type signedKind byte

const (
	kindCertificate signedKind = iota
	kindSeal
)

// Seal reports whether a seal is signed by the maker's key: verify is asked unless the answer is known to be yes. digest is of
// the seal's whole DER, under any hash that cannot be made to collide, always the same one.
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
