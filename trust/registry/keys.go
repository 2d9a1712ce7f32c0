package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A ListedKey is what one trust list says about a public key, under any certificate, role or
// authority. It is read-only.
type ListedKey struct {
	Certificates []ListedCertificate  // of the anchors that count
	Rejected     []*certs.Certificate // of the anchors that nodes reject, without duplicates
	Stolen       []*list.Anchor       // the entries with CompromisedSince, also those that nodes reject
}

// A ListedCertificate is a certificate with the authorities that list it.
type ListedCertificate struct {
	*certs.Certificate
	Authorities []string // ascending
}

// ListedKey returns what p's list says about the key of c. A platform's or a CA's key may have
// thousands of entries, so the result is cached for a key that has several.
func (p *Province) ListedKey(c *certs.Certificate) (key ListedKey) {
	if p.index == nil {
		return key
	}

	id := c.CanonicalKeyID()
	encoded := c.KeyID()
	if known, ok := p.index.keys.Load(encoded); ok {
		return known.(ListedKey)
	}

	found := p.List.Select(list.ByKey(id[:]))
	entries := 0
	if encoded != id {
		found = found.Or(p.List.Select(list.ByKey(encoded[:])))
	}

	add := func(a *list.Anchor, of *certs.Certificate) bool {
		if of == nil || of.CanonicalKeyID() != id {
			return false
		}

		entries++
		if !a.CompromisedSince.IsZero() {
			key.Stolen = append(key.Stolen, a)
		}

		return true
	}

	for r := range found.Refused() {
		isDuplicate := func(c *certs.Certificate) bool { return c.Digest() == r.Certificate.Digest() }
		if add(r.Entry, r.Certificate) && !slices.ContainsFunc(key.Rejected, isDuplicate) {
			key.Rejected = append(key.Rejected, r.Certificate)
		}
	}

	for a := range found.Anchors() {
		if add(&a.Anchor, a.Certificate) {
			key.list(a)
		}
	}

	if entries > 1 && p.List.Damage() == nil {
		p.index.keys.Store(encoded, key)
	}

	return key
}

func (k *ListedKey) list(a *list.Anchored) {
	i := slices.IndexFunc(k.Certificates, func(c ListedCertificate) bool {
		return c.Digest() == a.Certificate.Digest()
	})
	if i < 0 {
		i = len(k.Certificates)
		k.Certificates = append(k.Certificates, ListedCertificate{Certificate: a.Certificate})
	}

	c := &k.Certificates[i]
	if at, has := slices.BinarySearch(c.Authorities, a.Authority); !has {
		c.Authorities = slices.Insert(c.Authorities, at, a.Authority)
	}
}
