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
	roots            map[trust.Digest]bool
	issuers          map[issuerID]*issuerGroup
	issuersByName    map[Name][]*issuerGroup
	issuersByKeyHint map[string]*issuerGroup      // by name and subject key identifier; tried first
	signerByCert     map[trust.Digest]trust.KeyID // the key that signed each certificate; zero if it is not in the pool
	cache            *SignatureCache
	frozen           bool
}

type issuerID struct {
	name  Name
	keyID trust.KeyID
}

// An issuerGroup holds the certificates that have the same name and key.
type issuerGroup struct {
	issuerID
	certificates []*Certificate // without duplicates, roots first
}

// NewPool returns a pool of trusted roots and untrusted intermediates. Their order only breaks ties
// between equally short paths.
func NewPool(roots, intermediates []*Certificate) *Pool {
	return (*SignatureCache)(nil).NewPool(roots, intermediates)
}

// NewPoolFor returns a pool for finding the paths of chain[0] through the other certificates of
// chain. It leaves out the roots that no such path can reach, because indexing hundreds of roots
// for one search would take longer than the search.
func NewPoolFor(roots, chain []*Certificate) *Pool {
	names := make(map[Name]bool, 2*len(chain))
	for _, c := range chain {
		names[c.subject] = true
		names[c.issuer] = true
	}

	var reachableRoots []*Certificate
	for _, root := range roots {
		if names[root.subject] {
			reachableRoots = append(reachableRoots, root)
		}
	}

	return NewPool(reachableRoots, chain[1:])
}

// NewPool is like the function NewPool, but the pool uses s to avoid repeated verification.
func (s *SignatureCache) NewPool(roots, intermediates []*Certificate) *Pool {
	p := &Pool{
		roots:            make(map[trust.Digest]bool, len(roots)),
		issuers:          make(map[issuerID]*issuerGroup),
		issuersByName:    make(map[Name][]*issuerGroup),
		issuersByKeyHint: make(map[string]*issuerGroup),
		signerByCert:     make(map[trust.Digest]trust.KeyID),
		cache:            s,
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
		group = &issuerGroup{issuerID: id}
		p.issuers[id] = group
		p.issuersByName[id.name] = append(p.issuersByName[id.name], group)
	}

	group.certificates = append(group.certificates, c)
	if hint := string(id.name) + string(c.SubjectKeyID); len(c.SubjectKeyID) > 0 && p.issuersByKeyHint[hint] == nil {
		p.issuersByKeyHint[hint] = group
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

// UntrustedChainTop follows the signatures that FindPath has verified, upwards from c. It returns
// the last certificate of that chain if the pool has no issuer of the required name, or if the
// certificate is self-signed and not a root. It returns nil if the chain ends for any other reason.
func (p *Pool) UntrustedChainTop(c *Certificate) *Certificate {
	for range MaxPathLength {
		parent := p.issuers[issuerID{c.issuer, p.signerByCert[c.digest]}]
		switch {
		case p.roots[c.digest]:
			return nil
		case len(p.issuersByName[c.issuer]) == 0, parent != nil && parent.certificates[0].digest == c.digest:
			return c
		case parent == nil:
			return nil
		}

		c = parent.certificates[0]
	}

	return nil
}

// An IssuerLink records which key signed a certificate. It never becomes stale.
type IssuerLink struct {
	Certificate trust.Digest
	Issuer      trust.KeyID
}

// Links returns all verified and added links, sorted by certificate digest.
func (p *Pool) Links() []IssuerLink {
	links := make([]IssuerLink, 0, len(p.signerByCert))
	for certDigest, issuerKeyID := range p.signerByCert {
		if issuerKeyID != (trust.KeyID{}) {
			links = append(links, IssuerLink{certDigest, issuerKeyID})
		}
	}

	slices.SortFunc(links, func(a, b IssuerLink) int { return bytes.Compare(a.Certificate[:], b.Certificate[:]) })
	return links
}

// AddLinks adds links without verifying them. They must come from a trusted source.
func (p *Pool) AddLinks(links []IssuerLink) {
	for _, l := range links {
		p.signerByCert[l.Certificate] = l.Issuer
	}
}

// Freeze stops all verification. Later searches use only the existing links and consume no budget.
func (p *Pool) Freeze() { p.frozen = true }

// issuerOf returns the issuer in the pool that signed c, or nil. It charges budget.CostPerElement
// for each candidate and budget.CostPerSignature for each verification. It returns only errors from
// b. For knownSigner, see PathOptions.
func (p *Pool) issuerOf(c *Certificate, knownSigner trust.KeyID, b *budget.Budget) (*issuerGroup, error) {
	if issuerKeyID, ok := p.signerByCert[c.digest]; ok || p.frozen {
		return p.issuers[issuerID{c.issuer, issuerKeyID}], nil
	}

	hintedIssuer := p.issuersByKeyHint[string(c.issuer)+string(c.AuthorityKeyID)]
	if hintedIssuer != nil {
		signed, err := p.isSignedBy(c, hintedIssuer, knownSigner, b)
		if err != nil {
			return nil, err
		}

		if signed {
			return hintedIssuer, nil
		}
	}

	for _, candidate := range p.issuersByName[c.issuer] {
		if candidate == hintedIssuer {
			continue
		}

		signed, err := p.isSignedBy(c, candidate, knownSigner, b)
		if err != nil {
			return nil, err
		}

		if signed {
			return candidate, nil
		}
	}

	p.signerByCert[c.digest] = trust.KeyID{}
	return nil, nil
}

func (p *Pool) isSignedBy(
	c *Certificate,
	candidate *issuerGroup,
	knownSigner trust.KeyID,
	b *budget.Budget,
) (bool, error) {
	if err := b.Charge(1, budget.CostPerElement); err != nil {
		return false, err
	}

	ca := candidate.certificates[0]
	if !c.signatureScheme.matchesKey(ca.key) {
		return false, nil
	}

	var err error
	isKnown := !knownSigner.IsZero() && knownSigner == ca.key.id
	isSigned := p.cache.verifyCached(cacheKey{kindCertificate, c.digest, ca.key.id}, func() bool {
		err = b.Charge(1, budget.CostPerSignature)
		return err == nil && (isKnown || c.VerifiesUnder(ca))
	})
	if isSigned {
		p.signerByCert[c.digest] = candidate.keyID
	}

	return isSigned, err
}
