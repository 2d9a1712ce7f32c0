package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A ListedKey is what one trust list says about a public key, under any certificate, role or
// authority. It is read-only.
type ListedKey struct {
	Certificates        []ListedCertificate  // of the anchors that count
	RefusedCertificates []*certs.Certificate // of the anchors that nodes reject, without duplicates
	CompromisedAnchors  []*list.Anchor       // the entries with CompromisedSince, including those that nodes reject

	// UnreadableAnchor is an entry with this key whose certificate only a different release can
	// parse, or nil. A revocation of that certificate cannot be looked up.
	UnreadableAnchor *list.Anchor
}

// A ListedCertificate is a certificate with the authorities that list it.
type ListedCertificate struct {
	*certs.Certificate
	Authorities []string // ascending
}

// ListedKey returns what p's list says about the key of cert. A platform's or a CA's key may have
// thousands of entries, so the result is cached for a key that has several.
func (p *Province) ListedKey(cert *certs.Certificate) (key ListedKey) {
	if p.cache == nil {
		return key
	}

	canonicalKeyID := cert.CanonicalKeyID()
	encodedKeyID := cert.KeyID()
	if cachedKey, ok := p.cache.listedKeys.Load(encodedKeyID); ok {
		return cachedKey.(ListedKey)
	}

	selection := p.List.Select(list.ByKey(canonicalKeyID[:]))
	entryCount := 0
	if encodedKeyID != canonicalKeyID {
		selection = selection.Union(p.List.Select(list.ByKey(encodedKeyID[:])))
	}

	addIfSameKey := func(a *list.Anchor, anchorCert *certs.Certificate) bool {
		if anchorCert == nil { // the release that built the index has read the key
			key.UnreadableAnchor = a
		} else if anchorCert.CanonicalKeyID() != canonicalKeyID {
			return false
		}

		entryCount++
		if !a.CompromisedSince.IsZero() {
			key.CompromisedAnchors = append(key.CompromisedAnchors, a)
		}

		return anchorCert != nil
	}

	for refusedAnchor := range selection.RefusedAnchors() {
		isDuplicate := func(c *certs.Certificate) bool { return c.Digest() == refusedAnchor.Certificate.Digest() }
		if addIfSameKey(refusedAnchor.Entry, refusedAnchor.Certificate) &&
			!slices.ContainsFunc(key.RefusedCertificates, isDuplicate) {
			key.RefusedCertificates = append(key.RefusedCertificates, refusedAnchor.Certificate)
		}
	}

	for a := range selection.Anchors() {
		if addIfSameKey(&a.Anchor, a.Certificate) {
			key.addCertificate(a.Certificate, a.Authority)
		}
	}

	if p.List.HasUnreadableAnchors() {
		for a := range selection.UnreadableAnchors() {
			if addIfSameKey(a.Entry, a.Certificate) {
				key.addCertificate(a.Certificate, a.Entry.Authority)
			}
		}
	}

	if entryCount > 1 && p.List.CorruptionErr() == nil {
		p.cache.listedKeys.Store(encodedKeyID, key)
	}

	return key
}

func (k *ListedKey) addCertificate(cert *certs.Certificate, authority string) {
	i := slices.IndexFunc(k.Certificates, func(c ListedCertificate) bool {
		return c.Digest() == cert.Digest()
	})
	if i < 0 {
		i = len(k.Certificates)
		k.Certificates = append(k.Certificates, ListedCertificate{Certificate: cert})
	}

	c := &k.Certificates[i]
	if pos, found := slices.BinarySearch(c.Authorities, authority); !found {
		c.Authorities = slices.Insert(c.Authorities, pos, authority)
	}
}
