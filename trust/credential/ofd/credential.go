package ofd

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Format is the name of this format in an anchor's formats[].
const Format = "OFD"

// Read parses an OFD file as a credential. The issuer's signature is the first sealed signature that covers the metadata, or else the
// first signature with a certificate. If it leaves files uncovered, a later one by the same signer that covers everything replaces it.
//
// The claims come from the metadata. The issue time is the signing time that the signer claims; the verdict checks any time stamp. The
// credential has no status handle, so its status is looked up by its identifier, if any.
//
// All work on the file, including CheckSeals, is charged to b. The error is a budget error, credential.ErrUnsigned or a trust.Refusal.
// Read rejects malformed packages, files without a signer's certificate, and contradictory metadata.
func Read(file []byte, b *budget.Budget) (*credential.Credential, error) {
	p, err := Open(file, b)
	if err != nil {
		return nil, err
	}
	r, err := p.read()
	if err != nil {
		return nil, err
	}
	if len(r.signatures) == 0 {
		return nil, credential.ErrUnsigned
	}
	chosen := r.issuer(p)
	if chosen < 0 {
		return nil, r.signatures[0].refusal()
	}
	s := &r.signatures[chosen].Signature
	c := s.Credential(Format)
	c.Digest, c.Sealed, c.Seals = r.digest(p), &sealed{p, chosen, r.metadata.holder()}, r.seals(chosen)
	for _, d := range slices.Concat(p.defects, s.Defects) {
		c.Defects = append(c.Defects, credential.Defect{Code: "ofd", Detail: d})
	}
	if r.signedAgain(p, chosen) {
		c.Defects = append(c.Defects, credential.Defect{Code: "ofd", Detail: "signed-again"})
	}
	if r.metadata != nil {
		if err := r.metadata.Describe(c); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Describe sets the claims of c. It refuses contradictory metadata as trust.Malformed.
func (m *Metadata) Describe(c *credential.Credential) error {
	if m.Contradicts() {
		return malformed("the metadata contradicts itself, or has a date that cannot be read")
	}
	for _, d := range m.Defects {
		c.Defects = append(c.Defects, credential.Defect{Code: "metadata", Detail: d})
	}
	c.Type, c.Authority, c.NotBefore, c.Expires, c.CopyUntil = m.TypeCode, m.AuthorityCode, m.From, m.Until, m.CopyUntil
	c.CopyCauses = m.CopyCauses
	if identifier.Check(identifier.Verbatim+m.Identifier) == nil {
		c.Identifier = m.Identifier
	}
	for _, item := range m.Items {
		if item.Name != OriginalField {
			c.Face = append(c.Face, credential.Claim(item))
			continue
		}
		repeated := c.Original != nil
		if c.Original = parseOriginal(item.Value); c.Original == nil || repeated || !c.IsCopy() {
			return malformed("%s is unreadable, repeated or not in a copy", OriginalField)
		}
	}
	return nil
}

// issuer returns the index of the issuer's signature as described at Read, or −1. Preferring a later signature that covers everything
// ensures that all content depends on the signature that the verdict checks in full.
func (r *contents) issuer(p *Package) int {
	signed := func(s *verification) bool { return s.Unusable() == nil }
	first := slices.IndexFunc(r.signatures, func(s *verification) bool {
		return signed(s) && s.Seal != nil && r.metadata != nil && slices.Contains(s.Covered, r.metadata.File)
	})
	if first < 0 {
		first = slices.IndexFunc(r.signatures, signed)
	}
	if first < 0 || r.coversAll(p, r.signatures[first]) {
		return first
	}
	signer := r.signatures[first].Signer.Subject()
	for i := len(r.signatures) - 1; i > first; i-- {
		if s := r.signatures[i]; signed(s) && s.Signer.Subject() == signer && r.coversAll(p, s) {
			return i
		}
	}
	return first
}

// signedAgain reports whether the given signature covers everything while an earlier one does not.
func (r *contents) signedAgain(p *Package, index int) bool {
	return r.coversAll(p, r.signatures[index]) && slices.ContainsFunc(r.signatures[:index], func(s *verification) bool { return !r.coversAll(p, s) })
}

// coversAll reports whether s covers the metadata and all displayed files, and all its references are intact.
func (r *contents) coversAll(p *Package, s *verification) bool {
	if !s.hashed() || s.Missing > 0 || len(s.Altered) > 0 {
		return false
	}
	covered := s.xml.references.covered
	if r.metadata != nil && !covered[r.metadata.File] {
		return false
	}
	return !slices.ContainsFunc(p.entries, func(e entry) bool { return !covered[e.path] && !r.unshown(e.path) })
}

// seals returns the seals of all signatures. issuer is the index of the issuer's signature.
func (r *contents) seals(issuer int) []credential.Seal {
	all := make([]*sealcheck.Signature, len(r.signatures))
	for i, j := range r.signatures {
		all[i] = &j.Signature.Signature
	}
	return sealcheck.Seals(all, issuer, func(i int) bool { return r.signatures[issuer].xml.references.covered[r.signatures[i].valueFile] })
}

// sealed implements credential.Sealed.
type sealed struct {
	p      *Package
	issuer int    // index of the signature that verdict steps 2 to 4 check
	holder string // identifies the holder for the cache
}

// Stamped implements credential.Sealed.
func (x *sealed) Stamped(by func() credential.SealTrust) trust.Time {
	return x.p.contents.signatures[x.issuer].StampedBy(by)
}

// CheckSeals implements credential.Sealed.
func (x *sealed) CheckSeals(t credential.SealTrust) (found []credential.SealFinding) {
	by := sealcheck.TrustOf(t)
	r, err := x.p.verify(by, x.issuer)
	if errors.Is(err, budget.ErrSpent) {
		return []credential.SealFinding{{Code: credential.ContentUndecided, Detail: err.Error()}}
	}
	if err != nil { // unexpected: Read has parsed the package
		return []credential.SealFinding{{Code: credential.ContentAltered, Detail: err.Error()}}
	}
	note := func(code credential.SealCode, detail string) {
		found = append(found, credential.SealFinding{Code: code, Detail: detail})
	}
	if r.Unsupported != "" {
		note(credential.ContentUndecided, r.Unsupported)
	}
	whole := x.p.contents.coversAll(x.p, x.p.contents.signatures[x.issuer])
	for i := range r.Signatures {
		s := &r.Signatures[i]
		if i != x.issuer {
			extended := i < x.issuer && whole && s.appendedTo() // and the issuer signed the result
			if code := s.Other(); code != "" && !extended {
				note(code, "signature "+quote(s.ID))
			}
			continue
		}
		if r.Metadata != nil && !slices.Contains(s.Covered, r.Metadata.File) {
			note(credential.ContentNotCovered, "the metadata")
		}
		found = append(found, s.Findings(by)...)
	}
	return found
}

// CacheSharedParts implements credential.Sealed. It offers the cache the files that the issuer signed, the seal and both certificates.
func (x *sealed) CacheSharedParts() {
	j := x.p.contents.signatures[x.issuer]
	for i := range x.p.entries {
		if e := &x.p.entries[i]; e.hashed && (j.xml.references.covered[e.path] || e.path == j.sealFile) {
			sharedCache.observe(e, x.holder)
		}
	}
	sharedCache.observeCertificate(j.value.Signer, x.holder)
	sharedCache.observeCertificate(j.value.Maker, x.holder)
}

// Parties implements credential.Sealed.
func (x *sealed) Parties(known []*certs.Certificate) (parties []credential.Party, intact bool) {
	r, err := x.p.Verify(sealcheck.Untrusted())
	if err != nil || r.Metadata != nil && !slices.Contains(r.Signatures[x.issuer].Covered, r.Metadata.File) {
		return nil, false
	}
	return sealcheck.Parties(r.common(), x.issuer, known)
}
