package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// A Term is a short hash of something by which anchors are searched. Different texts may have the
// same Term, so a search may find too much, and never too little.
type Term uint64

// The index stores a term and the position of an anchor in one number: the kind, the hash, and the
// position.
const (
	kindBits     = 4
	positionBits = 17 // enough for MaxAnchors
	positionMask = 1<<positionBits - 1
)

// HintSize is the indexed length of a key hint in bytes: the shortest hint of any format.
const HintSize = 8

// termOf hashes with FNV-1a. Nothing rests on its strength.
func termOf[T ~string | ~[]byte](kind uint64, parts ...T) Term {
	h := uint64(14695981039346656037)
	for _, part := range parts {
		for i := range len(part) {
			h = (h ^ uint64(part[i])) * 1099511628211
		}
	}

	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	return Term(kind<<(64-kindBits) | h>>kindBits&^positionMask)
}

// ByID finds the anchor with this id.
func ByID(id string) Term { return termOf(0, id) }

// ByAuthority finds the anchors of an authority.
func ByAuthority(code string) Term { return termOf(1, code) }

// ByKey finds the anchors whose certificate has a KeyID that starts like hint, which has at least
// HintSize bytes.
func ByKey(hint []byte) Term { return termOf(2, hint[:HintSize]) }

// ByCertificate finds the anchors whose certificate has this Digest.
func ByCertificate(digest trust.Digest) Term { return termOf(3, digest[:]) }

// ByName finds the anchors whose certificate has this subject.
func ByName(subject certs.Name) Term { return termOf(4, subject) }

// BySerial finds the anchors whose certificate has the issuer and serial number of c.
func BySerial(c *certs.Certificate) Term { return termOf(5, string(c.Issuer()), string(c.SerialDER)) }

// ByText finds the anchors with this name, with it among their subjects, or with it as the code or
// the hexadecimal SubjectDigest of their certificate.
func ByText(text string) Term { return termOf(6, text) }

// ByType finds the anchors that name a credential type.
func ByType(credentialType string) Term { return termOf(7, credentialType) }

// ByCodes finds the first anchor that IssuesCodes of a credential type.
func ByCodes(credentialType string) Term { return termOf(8, credentialType) }

// ByCRLPartition finds the anchors under a CA whose CRLPoints, joined, are point.
func ByCRLPartition(ca certs.Name, point crladdress.Point) Term {
	return termOf(9, string(ca), string(point))
}

// ByCRLAddress finds the anchors under a CA that name a CRL address with this point.
func ByCRLAddress(ca certs.Name, point crladdress.Point) Term {
	return termOf(10, string(ca), string(point))
}

// Covering finds the anchors for which Covers(c) may hold.
func Covering(c *certs.Certificate) []Term {
	return []Term{ByCertificate(c.Digest()), ByText(c.OrganizationCode()), ByText(c.SubjectDigest().String())}
}

// IssuesCodes reports whether the anchor may issue a credential type as HT1, the format with a handle.
func (a *Anchor) IssuesCodes(credentialType string) bool {
	return a.IssuesType(credentialType) && a.AllowsFormat("HT1")
}

// terms returns the terms of an anchor. c is its certificate, or nil if that cannot be parsed.
// coded has the types for which an earlier anchor has the term ByCodes.
func (a *Anchor) terms(c *certs.Certificate, coded map[string]bool) []Term {
	terms := []Term{ByID(a.ID), ByAuthority(a.Authority), ByCertificate(sm3.Sum(a.Certificate))}
	for _, t := range a.CredentialTypes {
		terms = append(terms, ByType(t))
		if !coded[t] && a.HasRole(RoleIssuer) && a.AllowsFormat("HT1") {
			coded[t] = true
			terms = append(terms, ByCodes(t))
		}
	}

	if c == nil {
		return terms
	}

	key := c.KeyID()
	terms = append(terms, ByKey(key[:]), ByName(c.Subject()), BySerial(c))
	for _, text := range slices.Concat(a.Subjects, []string{a.Name, c.OrganizationCode(), c.SubjectDigest().String()}) {
		if text != "" {
			terms = append(terms, ByText(text))
		}
	}

	if len(a.CRLs) > 0 {
		terms = append(terms, ByCRLPartition(c.Issuer(), JoinPoints(a.crlPoints(c))))
	}

	for _, address := range a.CRLs {
		terms = append(terms, ByCRLAddress(c.Issuer(), crladdress.PointOf(address)))
	}

	return terms
}

// Flags are properties of an anchor that the index knows exactly.
type Flags uint16

// The flags.
const (
	Direct      Flags = 1 << iota // it covers its own certificate
	CoveringCA                    // it is a CA with subjects
	WithCRLs                      // it names addresses of CRLs
	Uncovered                     // it is granted, and the status log does not cover it
	Watched                       // Expiring may name it
	linkingOnly                   // RoleCA
	issuing
	copyMaking
	sealMaking
	timeStamping
	Stolen // it has CompromisedSince
)

var roleFlags = map[Role]Flags{
	RoleCA:        linkingOnly,
	RoleIssuer:    issuing,
	RoleCopyMaker: copyMaking,
	RoleSealMaker: sealMaking,
	RoleTimeStamp: timeStamping,
}

// Flag returns the flag of the anchors with this role.
func (r Role) Flag() Flags { return roleFlags[r] }

// flags returns the flags of an anchor in l. c may be nil.
func (a *Anchor) flags(c *certs.Certificate, l *List) (m Flags) {
	for _, r := range a.Roles {
		m |= r.Flag()
	}

	if c == nil {
		return m
	}

	set := func(flag Flags, has bool) {
		if has {
			m |= flag
		}
	}

	x := anchored(a, l.Province, []*certs.Certificate{c})
	set(Direct, x.Covers(c))
	set(CoveringCA, x.CoversEndEntities())
	set(WithCRLs, len(a.CRLs) > 0)
	set(Uncovered, a.Status == Granted && a.StatusCoverage.Kind == CoverageNone)
	set(Stolen, !a.CompromisedSince.IsZero())
	set(Watched, x.watched(l.Issued))
	return m
}
