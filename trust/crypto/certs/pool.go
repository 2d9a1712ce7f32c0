package certs

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// A Pool is a set of certificates from which FindPath builds certification paths.
//
// Certificates with the same name and key form one issuer, because a renewal does not change a CA's
// signatures. The pool verifies each pair of certificate and issuer at most once, and stops at the
// first issuer that matches.
//
// A Pool is safe for concurrent use only after Freeze.
type Pool struct {
	roots        map[trust.Digest]bool
	issuers      map[issuerID]*issuer
	byName       map[Name][]*issuer
	byKeyID      map[string]*issuer           // by name and subject key identifier; tried first
	signerByCert map[trust.Digest]trust.KeyID // the key that signed each certificate; zero if it is not in the pool
	cache        *SignatureCache
	frozen       bool
}

type issuerID struct {
	name Name
	key  trust.KeyID
}

// An issuer groups the certificates with the same name and key.
type issuer struct {
	issuerID
	certificates []*Certificate // without duplicates, roots first
}

// NewPool returns a pool of trusted roots and untrusted intermediates. Their order only breaks ties
// between equally short paths.
func NewPool(roots, intermediates []*Certificate) *Pool {
	return (*SignatureCache)(nil).NewPool(roots, intermediates)
}

// NewPool is like NewPool, but the pool uses s to avoid repeated verification.
func (s *SignatureCache) NewPool(roots, intermediates []*Certificate) *Pool {
	p := &Pool{
		roots:        make(map[trust.Digest]bool, len(roots)),
		issuers:      make(map[issuerID]*issuer),
		byName:       make(map[Name][]*issuer),
		byKeyID:      make(map[string]*issuer),
		signerByCert: make(map[trust.Digest]trust.KeyID),
		cache:        s,
	}
	seen := make(map[trust.Digest]bool, len(roots)+len(intermediates))
	for i, c := range slices.Concat(roots, intermediates) {
		if i < len(roots) {
			p.roots[c.digest] = true
		}

		if c.subject != emptyName && !seen[c.digest] {
			p.add(c)
		}

		seen[c.digest] = true
	}

	return p
}

func (p *Pool) add(c *Certificate) {
	id := issuerID{c.subject, c.key.id}
	group := p.issuers[id]
	if group == nil {
		group = &issuer{issuerID: id}
		p.issuers[id] = group
		p.byName[id.name] = append(p.byName[id.name], group)
	}

	group.certificates = append(group.certificates, c)
	if hint := string(id.name) + string(c.SubjectKeyID); len(c.SubjectKeyID) > 0 && p.byKeyID[hint] == nil {
		p.byKeyID[hint] = group
	}
}

// Renewals returns the certificates in the pool that have the same name and key as ca, possibly
// including ca. The result is read-only.
func (p *Pool) Renewals(ca *Certificate) []*Certificate {
	if group := p.issuers[issuerID{ca.subject, ca.key.id}]; group != nil {
		return group.certificates
	}

	return nil
}

// TopCertificate follows the signatures that FindPath has verified, upwards from c. It returns the
// last certificate of that chain if the pool has no issuer of the required name, or if the
// certificate is self-signed and not a root. It returns nil if the chain ends for any other reason.
func (p *Pool) TopCertificate(c *Certificate) *Certificate {
	for range MaxPathLength {
		parent := p.issuers[issuerID{c.issuer, p.signerByCert[c.digest]}]
		switch {
		case p.roots[c.digest]:
			return nil
		case len(p.byName[c.issuer]) == 0, parent != nil && parent.certificates[0].digest == c.digest:
			return c
		case parent == nil:
			return nil
		}

		c = parent.certificates[0]
	}

	return nil
}

// A Link records which key signed a certificate. It never becomes stale.
type Link struct {
	Certificate trust.Digest
	Issuer      trust.KeyID
}

// Links returns all verified and added links, sorted by certificate digest.
func (p *Pool) Links() []Link {
	links := make([]Link, 0, len(p.signerByCert))
	for certificate, key := range p.signerByCert {
		if key != (trust.KeyID{}) {
			links = append(links, Link{certificate, key})
		}
	}

	slices.SortFunc(links, func(a, b Link) int { return bytes.Compare(a.Certificate[:], b.Certificate[:]) })
	return links
}

// AddLinks adds links without verifying them. They must come from a trusted source.
func (p *Pool) AddLinks(links []Link) {
	for _, l := range links {
		p.signerByCert[l.Certificate] = l.Issuer
	}
}

// Freeze stops all verification. Later searches use only the existing links and consume no budget.
func (p *Pool) Freeze() { p.frozen = true }

// issuerOf returns the issuer in the pool that signed c, or nil. It charges budget.Element for each
// candidate and budget.Signature for each verification. It returns only errors from b.
func (p *Pool) issuerOf(c *Certificate, b *budget.Budget) (*issuer, error) {
	if key, ok := p.signerByCert[c.digest]; ok || p.frozen {
		return p.issuers[issuerID{c.issuer, key}], nil
	}

	hintedIssuer := p.byKeyID[string(c.issuer)+string(c.AuthorityKeyID)]
	if hintedIssuer != nil {
		if signed, err := p.isSignedBy(c, hintedIssuer, b); signed || err != nil {
			return hintedIssuer, err
		}
	}

	for _, candidate := range p.byName[c.issuer] {
		if candidate == hintedIssuer {
			continue
		}

		if signed, err := p.isSignedBy(c, candidate, b); signed || err != nil {
			return candidate, err
		}
	}

	p.signerByCert[c.digest] = trust.KeyID{}
	return nil, nil
}

func (p *Pool) isSignedBy(c *Certificate, candidate *issuer, b *budget.Budget) (bool, error) {
	if err := b.Charge(1, budget.CostPerElement); err != nil {
		return false, err
	}

	ca := candidate.certificates[0]
	if !c.signatureAlg.matchesKey(ca.key) {
		return false, nil
	}

	var err error
	isSigned := p.cache.verifyCached(cacheKey{kindCertificate, c.digest, ca.key.id}, func() bool {
		err = b.Charge(1, budget.CostPerSignature)
		return err == nil && c.VerifiesUnder(ca)
	})
	if isSigned {
		p.signerByCert[c.digest] = candidate.key
	}

	return isSigned, err
}
