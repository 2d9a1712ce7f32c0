package certs

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// A Pool knows the certificates that paths may lead through, and who signed whom. It is the one place that builds paths:
// see Path.
//
// All certificates with one name and one key are one issuer here: a CA that renewed its certificate signs as before. So a
// signature is verified at most once for each pair of certificate and issuer, and a certificate that has an issuer is
// tried against no other.
//
// A pool may be used by one goroutine at a time until it is settled, and by many from then on.
type Pool struct {
	roots   map[trust.Digest]bool
	issuers map[issuerID]*issuer
	byName  map[Name][]*issuer
	byKeyID map[string]*issuer           // by name and subject key identifier: which to try first
	signer  map[trust.Digest]trust.KeyID // whose key signed a certificate; zero: no issuer of the pool
	cache   *SignatureCache
	frozen  bool
}

type issuerID struct {
	name Name
	key  trust.KeyID
}

// An issuer is all certificates with one name and one key.
type issuer struct {
	issuerID
	certificates []*Certificate // each once, roots first
}

// NewPool returns a pool with the certificates that are trusted for themselves, and others that may stand between them and
// an end entity. The order matters only where several paths are equally short.
func NewPool(roots, others []*Certificate) *Pool { return (*SignatureCache)(nil).Pool(roots, others) }

// Pool is NewPool, for a pool that does not verify again what k remembers.
func (k *SignatureCache) Pool(roots, others []*Certificate) *Pool {
	p := &Pool{
		roots: make(map[trust.Digest]bool, len(roots)), issuers: make(map[issuerID]*issuer), byName: make(map[Name][]*issuer),
		byKeyID: make(map[string]*issuer), signer: make(map[trust.Digest]trust.KeyID), cache: k,
	}
	seen := make(map[trust.Digest]bool, len(roots)+len(others))
	for i, c := range slices.Concat(roots, others) {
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
	by := p.issuers[id]
	if by == nil {
		by = &issuer{issuerID: id}
		p.issuers[id] = by
		p.byName[id.name] = append(p.byName[id.name], by)
	}
	by.certificates = append(by.certificates, c)
	if hint := string(id.name) + string(c.SubjectKeyID); len(c.SubjectKeyID) > 0 && p.byKeyID[hint] == nil {
		p.byKeyID[hint] = by
	}
}

// Renewals returns all certificates of the pool that the CA with this certificate has under the same key, itself among them if
// it is there. The caller must not change them.
func (p *Pool) Renewals(ca *Certificate) []*Certificate {
	if by := p.issuers[issuerID{ca.subject, ca.key.id}]; by != nil {
		return by.certificates
	}
	return nil
}

// A Link says with whose key a certificate is signed. It stays true for ever.
type Link struct {
	Certificate trust.Digest
	Issuer      trust.KeyID
}

// Links returns what the pool has verified or learned, in ascending order of certificates.
func (p *Pool) Links() []Link {
	links := make([]Link, 0, len(p.signer))
	for certificate, key := range p.signer {
		if key != (trust.KeyID{}) {
			links = append(links, Link{certificate, key})
		}
	}
	slices.SortFunc(links, func(a, b Link) int { return bytes.Compare(a.Certificate[:], b.Certificate[:]) })
	return links
}

// Learn takes over links that were verified before, by somebody who is believed. What they say is not verified again.
func (p *Pool) AddLinks(links []Link) {
	for _, l := range links {
		p.signer[l.Certificate] = l.Issuer
	}
}

// Settle ends all verifying: from now on the links that the pool has are all there are, and a search costs no signature and no
// budget.
func (p *Pool) Freeze() { p.frozen = true }

// issuerOf returns who signed c, nil where nobody of the pool did. The search costs budget.Element for each issuer that is
// looked at and budget.Signature for each signature that is verified; an error is one of b.
func (p *Pool) issuerOf(c *Certificate, b *budget.Budget) (*issuer, error) {
	if key, known := p.signer[c.digest]; known || p.frozen {
		return p.issuers[issuerID{c.issuer, key}], nil
	}
	likely := p.byKeyID[string(c.issuer)+string(c.AuthorityKeyID)]
	if likely != nil {
		if signed, err := p.signedBy(c, likely, b); signed || err != nil {
			return likely, err
		}
	}
	for _, by := range p.byName[c.issuer] {
		if by == likely {
			continue
		}
		if signed, err := p.signedBy(c, by, b); signed || err != nil {
			return by, err
		}
	}
	p.signer[c.digest] = trust.KeyID{}
	return nil, nil
}

func (p *Pool) signedBy(c *Certificate, by *issuer, b *budget.Budget) (bool, error) {
	if err := b.Take(1, budget.Element); err != nil {
		return false, err
	}
	ca := by.certificates[0]
	if !c.signatureAlg.fits(ca.key) {
		return false, nil
	}
	var err error
	signed := p.cache.once(cacheKey{kindCertificate, c.digest, ca.key.id}, func() bool {
		err = b.Take(1, budget.Signature)
		return err == nil && c.VerifiesUnder(ca)
	})
	if signed {
		p.signer[c.digest] = by.key
	}
	return signed, err
}
