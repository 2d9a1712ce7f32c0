package province

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// A SignerIndex finds the anchors of the draft that a certificate may renew. It is usable until the
// draft changes, and is not safe for concurrent use.
type SignerIndex struct {
	trustList *TrustList
	pool      *certs.Pool
	all       []*ListedSigner
	bySubject map[certs.Name][]*ListedSigner
	byKey     map[trust.KeyID][]*ListedSigner
	byDigest  map[trust.Digest][]*ListedSigner
	byLineage map[lineage][]*ListedSigner

	inactiveByAuthority map[string]*list.Anchor
}

// A ListedSigner is an anchor of the draft with its parsed certificate.
type ListedSigner struct {
	*list.Anchor
	Certificate *certs.Certificate

	lineage lineage
}

// A lineage is what an anchor and all its successors have in common.
type lineage struct {
	subject          certs.Name
	authority, roles string
}

func parseSigner(anchor *list.Anchor) (*ListedSigner, error) {
	cert, err := certs.Parse(anchor.Certificate)
	if err != nil {
		return nil, err
	}

	return &ListedSigner{anchor, cert, lineage{cert.Subject(), anchor.Authority, fmt.Sprint(anchor.Roles)}}, nil
}

// IndexSigners indexes the anchors of the draft that are not CAs. pool is a result of CertPool.
func (l *TrustList) IndexSigners(pool *certs.Pool) *SignerIndex {
	x := &SignerIndex{
		trustList:           l,
		pool:                pool,
		bySubject:           map[certs.Name][]*ListedSigner{},
		byKey:               map[trust.KeyID][]*ListedSigner{},
		byDigest:            map[trust.Digest][]*ListedSigner{},
		byLineage:           map[lineage][]*ListedSigner{},
		inactiveByAuthority: l.Draft.inactiveAnchorsByAuthority(),
	}
	for i := range l.Draft.Anchors {
		s, err := parseSigner(&l.Draft.Anchors[i])
		if err != nil || s.Certificate.IsCA {
			continue
		}

		cert := s.Certificate
		x.all = append(x.all, s)
		x.bySubject[cert.Subject()] = append(x.bySubject[cert.Subject()], s)
		x.byKey[cert.CanonicalKeyID()] = append(x.byKey[cert.CanonicalKeyID()], s)
		x.byDigest[cert.Digest()] = append(x.byDigest[cert.Digest()], s)
		x.byLineage[s.lineage] = append(x.byLineage[s.lineage], s)
	}

	return x
}

// inactiveAnchorsByAuthority returns one suspended or withdrawn anchor of each authority that has
// any. Intermediate CAs do not count, because they grant nothing to their authority.
func (d *Draft) inactiveAnchorsByAuthority() map[string]*list.Anchor {
	anchors := map[string]*list.Anchor{}
	for i := range d.Anchors {
		if a := &d.Anchors[i]; a.Status != list.Granted && !a.HasRole(list.RoleCA) {
			anchors[a.Authority] = a
		}
	}

	return anchors
}

// All returns the signers in the order of the draft. The result is read-only.
func (x *SignerIndex) All() []*ListedSigner { return x.all }

// WithCertificate returns the signers that have cert. The result is read-only.
func (x *SignerIndex) WithCertificate(cert *certs.Certificate) []*ListedSigner {
	return x.byDigest[cert.Digest()]
}

// WithKey returns the signers that have the key of cert. The result is read-only.
func (x *SignerIndex) WithKey(cert *certs.Certificate) []*ListedSigner {
	return x.byKey[cert.CanonicalKeyID()]
}

// A Predecessor is a listed signer that a new certificate resembles.
type Predecessor struct {
	*ListedSigner
	HasSameKey  bool
	MismatchErr error         // why the certificate is not a successor; see review.CheckSuccessor
	Rival       *ListedSigner // a signer that may be the predecessor instead, or nil
}

// FindPredecessor returns the likeliest predecessor of cert among the signers with its subject name
// or key, or nil. An empty role or authority matches any.
func (x *SignerIndex) FindPredecessor(cert *certs.Certificate, role list.Role, authority string) *Predecessor {
	var candidates []*Predecessor
	seen := map[*ListedSigner]bool{}
	for _, signers := range [][]*ListedSigner{x.bySubject[cert.Subject()], x.WithKey(cert)} {
		for _, s := range signers {
			matches := (authority == "" || s.Authority == authority) && (role == "" || s.HasRole(role))
			if !matches || seen[s] || s.Certificate.Digest() == cert.Digest() || x.hasNewerCertificateForKey(s, cert) {
				continue
			}

			seen[s] = true
			candidates = append(candidates, &Predecessor{
				ListedSigner: s,
				HasSameKey:   s.Certificate.CanonicalKeyID() == cert.CanonicalKeyID(),
				MismatchErr:  x.trustList.checkSuccessor(x.pool, s.Certificate, cert),
			})
		}
	}

	if len(candidates) == 0 {
		return nil
	}

	best := slices.MaxFunc(candidates, func(a, b *Predecessor) int {
		return cmp.Or(
			compareBools(a.HasSameKey, b.HasSameKey),
			compareBools(a.MismatchErr == nil, b.MismatchErr == nil),
			compareBools(a.Status == list.Granted, b.Status == list.Granted),
			cmp.Compare(a.Certificate.NotBefore, b.Certificate.NotBefore),
		)
	})
	best.Rival = x.FindNewer(best.ListedSigner, cert)
	for _, other := range candidates {
		fitsAsWell := other.MismatchErr == nil && other.HasSameKey == best.HasSameKey
		if fitsAsWell && other.Certificate.Digest() != best.Certificate.Digest() {
			best.Rival = other.ListedSigner
		}
	}

	return best
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}

	return -1
}

func (s *ListedSigner) isNewerThan(other *ListedSigner) bool {
	return s.lineage == other.lineage && s.Status == list.Granted &&
		s.Certificate.NotBefore > other.Certificate.NotBefore
}

// hasNewerCertificateForKey reports whether s was renewed with the same key, other than by cert.
func (x *SignerIndex) hasNewerCertificateForKey(s *ListedSigner, cert *certs.Certificate) bool {
	return slices.ContainsFunc(x.byLineage[s.lineage], func(other *ListedSigner) bool {
		return other.isNewerThan(s) && other.Certificate.Digest() != cert.Digest() &&
			other.Certificate.CanonicalKeyID() == s.Certificate.CanonicalKeyID()
	})
}

// FindRenewal returns the signer that already has cert for the authority and roles of s, or nil.
func (x *SignerIndex) FindRenewal(s *ListedSigner, cert *certs.Certificate) *ListedSigner {
	for _, other := range x.byLineage[lineage{cert.Subject(), s.Authority, s.lineage.roles}] {
		if other.Certificate.Digest() == cert.Digest() {
			return other
		}
	}

	return nil
}

// CanRenewWithOthers reports whether one decision about all the signers that share the certificate
// of s extends to s. It does not if the authority has a suspended or withdrawn anchor, or a newer
// certificate other than cert, or if s was granted after cert started.
func (x *SignerIndex) CanRenewWithOthers(s *ListedSigner, cert *certs.Certificate) bool {
	return x.inactiveByAuthority[s.Authority] == nil && x.FindNewer(s, cert) == nil && !s.IsGrantedAfterStartOf(cert)
}

// IsGrantedAfterStartOf reports whether the current grant of s starts later than both its own
// certificate and cert, as it does after a recent suspension. A renewal that is granted from the start
// of cert would then accept licences that s does not.
func (s *ListedSigner) IsGrantedAfterStartOf(cert *certs.Certificate) bool {
	return s.Status == list.Granted && s.Since > max(s.Certificate.NotBefore, cert.NotBefore)
}

// FindNewer returns a granted signer with the subject name, authority and roles of s, and with a newer
// certificate other than cert. It returns nil if there is none.
func (x *SignerIndex) FindNewer(s *ListedSigner, cert *certs.Certificate) *ListedSigner {
	for _, other := range x.byLineage[s.lineage] {
		if other.isNewerThan(s) && other.Certificate.Digest() != cert.Digest() {
			return other
		}
	}

	return nil
}

// FindListedSuccessors returns the granted signers that have the subject name, authority and roles of
// s, last longer, and either have its key or start near or after its expiry. It returns nil if s is
// not granted or is compromised.
func (x *SignerIndex) FindListedSuccessors(s *ListedSigner) (successors []*ListedSigner) {
	if s.Status != list.Granted || !s.CompromisedSince.IsZero() {
		return nil
	}

	for _, other := range x.byLineage[s.lineage] {
		if !other.isNewerThan(s) || other.Certificate.NotAfter <= s.Certificate.NotAfter {
			continue
		}

		hasSameKey := other.Certificate.CanonicalKeyID() == s.Certificate.CanonicalKeyID()
		if hasSameKey || other.Certificate.NotBefore >= s.Certificate.NotAfter.Add(-list.RenewalWindow) {
			successors = append(successors, other)
		}
	}

	return successors
}

// checkSuccessor applies review.CheckSuccessor to the paths of two certificates.
func (l *TrustList) checkSuccessor(pool *certs.Pool, oldCert, newCert *certs.Certificate) error {
	findPath := func(cert *certs.Certificate) []*certs.Certificate {
		path, err := l.FindPathToRoot(pool, cert, budget.New(budget.Second, nil))
		if err != nil {
			return []*certs.Certificate{cert}
		}

		return path
	}

	return review.CheckSuccessor(findPath(oldCert), findPath(newCert))
}
