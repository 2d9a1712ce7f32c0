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

	byAuthority         map[string][]*ListedSigner
	inactiveByAuthority map[string][]*list.Anchor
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

func (l *TrustList) parseSigner(anchor *list.Anchor) (*ListedSigner, error) {
	cert, err := l.Evaluator.ParseCertificate(anchor.Certificate)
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
		byAuthority:         map[string][]*ListedSigner{},
		inactiveByAuthority: l.Draft.inactiveAnchorsByAuthority(),
	}
	for i := range l.Draft.Anchors {
		s, err := l.parseSigner(&l.Draft.Anchors[i])
		if err != nil || s.Certificate.IsCA {
			continue
		}

		cert := s.Certificate
		x.all = append(x.all, s)
		x.bySubject[cert.Subject()] = append(x.bySubject[cert.Subject()], s)
		x.byKey[cert.CanonicalKeyID()] = append(x.byKey[cert.CanonicalKeyID()], s)
		x.byDigest[cert.Digest()] = append(x.byDigest[cert.Digest()], s)
		x.byLineage[s.lineage] = append(x.byLineage[s.lineage], s)
		x.byAuthority[s.Authority] = append(x.byAuthority[s.Authority], s)
	}

	return x
}

// inactiveAnchorsByAuthority returns the suspended and withdrawn anchors of each authority.
// Intermediate CAs do not count, because they grant nothing to their authority.
func (d *Draft) inactiveAnchorsByAuthority() map[string][]*list.Anchor {
	anchors := map[string][]*list.Anchor{}
	for i := range d.Anchors {
		if a := &d.Anchors[i]; a.Status != list.Granted && !a.HasRole(list.RoleCA) {
			anchors[a.Authority] = append(anchors[a.Authority], a)
		}
	}

	return anchors
}

// selectRenewalBlockers returns those of an authority's inactive anchors that make a person decide
// about the renewal cert; see review.BlocksRenewal.
func selectRenewalBlockers(inactiveAnchors []*list.Anchor, cert *certs.Certificate) (blockers []*list.Anchor) {
	for _, anchor := range inactiveAnchors {
		if oldCert, err := certs.Parse(anchor.Certificate); err != nil || review.BlocksRenewal(anchor, oldCert, cert) {
			blockers = append(blockers, anchor)
		}
	}

	return blockers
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
			matchesAuthority := authority == "" || s.Authority == authority
			matches := matchesAuthority && (role == "" || s.HasRole(role))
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
// of s extends to s. It does not if a suspended or withdrawn anchor blocks the renewal, if the
// authority has a newer certificate other than cert, or if s was granted after cert started.
func (x *SignerIndex) CanRenewWithOthers(s *ListedSigner, cert *certs.Certificate) bool {
	if s.Status != list.Granted || len(selectRenewalBlockers(x.inactiveByAuthority[s.Authority], cert)) > 0 {
		return false
	}

	return x.FindNewer(s, cert) == nil && !s.IsGrantedAfterStartOf(cert)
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

// FindListedSuccessors returns the granted signers that have the authority and roles of s, last
// longer, and are recorded as its renewals or, without a record, look like them. It returns nil if s is
// not granted or is compromised.
func (x *SignerIndex) FindListedSuccessors(s *ListedSigner) (successors []*ListedSigner) {
	if s.Status != list.Granted || !s.CompromisedSince.IsZero() {
		return nil
	}

	records := list.RenewalRecords{}
	for _, other := range x.byAuthority[s.Authority] {
		records[other.ID] = other.RenewedID()
	}

	for _, other := range x.byAuthority[s.Authority] {
		lastsLonger := other.Certificate.NotAfter > s.Certificate.NotAfter
		if !lastsLonger || other.Status != list.Granted || other.lineage.roles != s.lineage.roles {
			continue
		}

		isInferred := other.RenewedID() == "" && other.looksLikeRenewalOf(s)
		if isInferred || records.Renews(other.ID, s.ID) {
			successors = append(successors, other)
		}
	}

	return successors
}

// looksLikeRenewalOf reports whether s has the subject name of old, and either has its key or starts
// near or after its expiry.
func (s *ListedSigner) looksLikeRenewalOf(old *ListedSigner) bool {
	hasSameKey := s.Certificate.CanonicalKeyID() == old.Certificate.CanonicalKeyID()
	startsNearExpiry := s.Certificate.NotBefore >= old.Certificate.NotAfter.Add(-list.RenewalWindow)
	return s.isNewerThan(old) && (hasSameKey || startsNearExpiry)
}

// FindExpiring returns the granted issuers of an authority that cert could take over from, whatever
// their names. They have no successor, and expire before cert, at about now or at about its start.
func (x *SignerIndex) FindExpiring(authority string, cert *certs.Certificate, now trust.Time) (found []*ListedSigner) {
	for _, s := range x.byAuthority[authority] {
		expiresAt := s.Certificate.NotAfter
		if s.Status != list.Granted || !s.HasRole(list.RoleIssuer) || expiresAt >= cert.NotAfter {
			continue
		}

		expiresNear := func(t trust.Time) bool { return expiresAt.Std().Sub(t.Std()).Abs() <= list.RenewalWindow }
		if (expiresNear(now) || expiresNear(cert.NotBefore)) && len(x.FindListedSuccessors(s)) == 0 {
			found = append(found, s)
		}
	}

	return found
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
