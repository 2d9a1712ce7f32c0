package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// A Term is a short hash of a value by which anchors are searched. Different values may have the
// same Term, so a search may have false positives, but never false negatives.
type Term uint64

// The index stores a term and the position of an anchor in one number: the kind, the hash, and the
// position.
const (
	kindBits     = 4
	positionBits = 17 // enough for MaxAnchors
	positionMask = 1<<positionBits - 1
)

// KeyHintSize is the indexed length of a key hint in bytes: the shortest hint of any format.
const KeyHintSize = 8

// newTerm hashes parts with FNV-1a. Nothing depends on the strength of the hash.
func newTerm[T ~string | ~[]byte](kind uint64, parts ...T) Term {
	h := uint64(14695981039346656037)
	for _, part := range parts {
		for i := range len(part) {
			h = (h ^ uint64(part[i])) * 1099511628211
		}
	}

	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	return Term(kind<<(64-kindBits) | h>>kindBits&^positionMask)
}

func (t Term) kind() uint64 { return uint64(t) >> (64 - kindBits) }

// ByID finds the anchor with this id.
func ByID(id string) Term { return newTerm(0, id) }

// ByAuthority finds the anchors of an authority.
func ByAuthority(code string) Term { return newTerm(1, code) }

// ByKey finds the anchors whose certificate has a KeyID that starts with the same KeyHintSize bytes
// as hint, which must have at least KeyHintSize bytes.
func ByKey(hint []byte) Term { return newTerm(2, hint[:KeyHintSize]) }

// ByCertificate finds the anchors whose certificate has this Digest.
func ByCertificate(digest trust.Digest) Term { return newTerm(3, digest[:]) }

// BySubjectName finds the anchors whose certificate has this subject.
func BySubjectName(subject certs.Name) Term { return newTerm(4, subject) }

// BySerial finds the anchors whose certificate has the issuer and serial number of c.
func BySerial(c *certs.Certificate) Term { return newTerm(5, string(c.Issuer()), string(c.SerialDER)) }

// ByAlias finds the anchors that have text as their name, as one of their subjects, or as the
// organisation code or hexadecimal SubjectDigest of their certificate.
func ByAlias(text string) Term { return newTerm(6, text) }

// ByType finds the anchors that name a credential type.
func ByType(credentialType string) Term { return newTerm(7, credentialType) }

// ByCodeType finds the first anchor that may issue a credential type as a code (see IssuesCodes).
func ByCodeType(credentialType string) Term { return newTerm(8, credentialType) }

// ByCRLPartition finds the anchors under a CA whose CRLPoints, joined, are point.
func ByCRLPartition(ca certs.Name, point crladdress.Point) Term {
	return newTerm(9, string(ca), string(point))
}

// ByCRLAddress finds the anchors under a CA that name a CRL address with this point.
func ByCRLAddress(ca certs.Name, point crladdress.Point) Term {
	return newTerm(10, string(ca), string(point))
}

// CoveringTerms returns the terms that find the anchors for which Covers(c) may hold.
func CoveringTerms(c *certs.Certificate) []Term {
	return []Term{ByCertificate(c.Digest()), ByAlias(c.OrganizationCode()), ByAlias(c.SubjectDigest().String())}
}

// IssuesCodes reports whether the anchor may issue a credential type as HT1, the format with a handle.
func (a *Anchor) IssuesCodes(credentialType string) bool {
	return a.IssuesType(credentialType) && a.AllowsFormat("HT1")
}

// codeTypeTerms returns an anchor's terms of ByCodeType. seenCodeTypes holds the types for which an
// earlier anchor already has that term.
func (a *Anchor) codeTypeTerms(seenCodeTypes map[string]bool) (terms []Term) {
	for _, t := range a.CredentialTypes {
		if !seenCodeTypes[t] && a.HasRole(RoleIssuer) && a.AllowsFormat("HT1") {
			seenCodeTypes[t] = true
			terms = append(terms, ByCodeType(t))
		}
	}

	return terms
}

// indexTerms returns the other terms under which an anchor is indexed. They and indexFlags must not
// depend on the rest of the list, or representedAnchors must compute them again. cert is the
// anchor's certificate, or nil if that cannot be parsed.
func (a *Anchor) indexTerms(cert *certs.Certificate) []Term {
	terms := []Term{ByID(a.ID), ByAuthority(a.Authority), ByCertificate(sm3.Sum(a.Certificate))}
	for _, t := range a.CredentialTypes {
		terms = append(terms, ByType(t))
	}

	if cert == nil {
		return terms
	}

	keyID := cert.KeyID()
	terms = append(terms, ByKey(keyID[:]), BySubjectName(cert.Subject()), BySerial(cert))
	aliases := slices.Concat(a.Subjects, []string{a.Name, cert.OrganizationCode(), cert.SubjectDigest().String()})
	for _, text := range aliases {
		if text != "" {
			terms = append(terms, ByAlias(text))
		}
	}

	if len(a.CRLs) > 0 {
		terms = append(terms, ByCRLPartition(cert.Issuer(), JoinPoints(a.crlPoints(cert))))
	}

	for _, address := range a.CRLs {
		terms = append(terms, ByCRLAddress(cert.Issuer(), crladdress.PointOf(address)))
	}

	return terms
}

// Flags are properties of an anchor that the index knows exactly.
type Flags uint16

// The flags.
const (
	FlagDirectSigner     Flags = 1 << iota // it covers its own certificate
	FlagCoveringCA                         // it is a CA with subjects
	FlagHasCRLs                            // it names addresses of CRLs
	FlagNoStatusCoverage                   // it is granted, and the status log does not cover it
	FlagExpiryMonitored                    // ExpiringBefore may report it
	flagRoleCA
	flagRoleIssuer
	flagRoleCopyMaker
	flagRoleSealMaker
	flagRoleTimestamp
	FlagCompromised // it has CompromisedSince
	flagPositiveCoverage
)

var roleFlags = map[Role]Flags{
	RoleCA:        flagRoleCA,
	RoleIssuer:    flagRoleIssuer,
	RoleCopyMaker: flagRoleCopyMaker,
	RoleSealMaker: flagRoleSealMaker,
	RoleTimestamp: flagRoleTimestamp,
}

// Flag returns the flag of the anchors with this role.
func (r Role) Flag() Flags { return roleFlags[r] }

// indexFlags returns the flags of an anchor in trustList. cert may be nil.
func (a *Anchor) indexFlags(cert *certs.Certificate, trustList *List) (flags Flags) {
	for _, r := range a.Roles {
		flags |= r.Flag()
	}

	if !a.StatusCoverage.PositiveSince.IsZero() {
		flags |= flagPositiveCoverage
	}

	if cert == nil {
		return flags
	}

	setIf := func(flag Flags, condition bool) {
		if condition {
			flags |= flag
		}
	}

	anchor := newAcceptedAnchor(a, trustList.Province, []*certs.Certificate{cert})
	setIf(FlagDirectSigner, anchor.Covers(cert))
	setIf(FlagCoveringCA, anchor.CoversEndEntities())
	setIf(FlagHasCRLs, len(a.CRLs) > 0)
	setIf(FlagNoStatusCoverage, a.Status == Granted && a.StatusCoverage.Kind == CoverageNone)
	setIf(FlagCompromised, !a.CompromisedSince.IsZero())
	setIf(FlagExpiryMonitored, a.isExpiryMonitored(cert.NotAfter, trustList.Issued))
	return flags
}
