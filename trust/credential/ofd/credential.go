package ofd

import (
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// Format is the name of this format in an anchor's formats[].
const Format = "OFD"

// Read parses an OFD file as a credential. The issuer's signature is the first that references the
// licence's metadata, or else the first with a certificate. See credential.Credential.Extend for
// the later ones.
//
// The claims come from the signed metadata. The issue time is the signing time that the signer
// claims; the verdict checks any time stamp. The credential has no status handle, so its status is
// looked up by its identifier. Without one, it is a bare file.
//
// All work on the file, including CheckSeals, is charged to b; only the tags have their own limit.
// The error is a budget error, credential.ErrUnsigned or a trust.Refusal. Read rejects malformed
// packages, files without a signer's certificate, and contradictory metadata.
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

	m := r.signedMetadata(p)
	first := r.issuer(m)
	if first < 0 {
		return nil, r.signatures[0].refusal()
	}

	x := sealed{p: p, holder: m.holder()}
	c := &credential.Credential{Format: Format, Digest: r.digest(p), Tags: p.tagsSignedBy(r.signatures[first])}
	for i, s := range r.signatures {
		switch {
		case i == first:
		case r.signatures[first].xml.references.covered[s.valueFile]:
			x.covered = append(x.covered, i)
		default:
			x.later = append(x.later, i)
			c.LaterSigners = append(c.LaterSigners, s.Signer)
		}
	}

	for _, d := range p.defects {
		c.Defects = append(c.Defects, credential.Defect{Code: "ofd", Detail: d})
	}

	if m != nil && (m.ofLicence() || m.Contradicts() || r.signatures[first].xml.references.covered[m.File]) {
		if err := m.Describe(c); err != nil {
			return nil, err
		}
	}

	return x.under(c, first), nil
}

// Describe sets the claims of c. It refuses contradictory metadata as trust.Malformed.
func (m *Metadata) Describe(c *credential.Credential) error {
	if m.Contradicts() {
		return malformed("the metadata contradicts itself, or has a date that cannot be read")
	}

	for _, d := range m.Defects {
		c.Defects = append(c.Defects, credential.Defect{Code: "metadata", Detail: d})
	}

	c.Type = m.TypeCode
	c.Authority = m.AuthorityCode
	c.NotBefore = m.From
	c.ExpiresAt = m.Until
	c.CopyExpiresAt = m.CopyUntil
	c.CopyCauses = m.CopyCauses
	if identifier.Check(identifier.VerbatimPrefix+m.Identifier) == nil {
		c.Identifier = m.Identifier
	}

	for _, item := range m.Items {
		if item.Name != OriginalField {
			c.Fields = append(c.Fields, credential.Claim(item))
			continue
		}

		repeated := c.Original != nil
		if c.Original = parseOriginal(item.Value); c.Original == nil || repeated || !c.IsCopy() {
			return malformed("%s is unreadable, repeated or not in a copy", OriginalField)
		}
	}

	return nil
}

// signedMetadata returns the metadata from which the claims come, or nil.
//
// Many signatures omit the entry file, so anybody can type an identifier or an authority into it.
// Those would lead away from the file's revocation, so they are passed over. They still keep the
// file from being valid, because a viewer shows them; see coversClaims.
func (r *contents) signedMetadata(p *Package) *Metadata {
	first := r.issuer(r.metadata)
	if first < 0 || !r.metadata.ofLicence() {
		return r.metadata
	}

	// What a signature with an unaccepted check method covers is not known. Its file never passes.
	if s := r.signatures[first]; !s.hashed() || s.refersTo(r.metadata.File) {
		return r.metadata
	}

	return p.readMetadata(nil, func(file string) bool {
		return slices.ContainsFunc(r.signatures, func(s *verification) bool { return s.refersTo(file) })
	})
}

// refersTo reports whether the signature is usable and references a file, intact or not.
func (j *verification) refersTo(file string) bool {
	return j.Unusable() == nil && (j.xml.references.covered[file] || j.xml.references.altered[file])
}

// issuer returns the index of the issuer's signature as described at Read, or −1. A reference
// counts even if its digest differs. Otherwise a later signer whose tool changes the entry file
// would become the issuer.
func (r *contents) issuer(m *Metadata) int {
	if m.ofLicence() {
		first := slices.IndexFunc(r.signatures, func(s *verification) bool { return s.refersTo(m.File) })
		if first >= 0 {
			return first
		}
	}

	return slices.IndexFunc(r.signatures, func(s *verification) bool { return s.Unusable() == nil })
}

// signedAgain reports whether the given signature covers everything while an earlier one does not.
func (r *contents) signedAgain(index int) bool {
	return r.signatures[index].whole &&
		slices.ContainsFunc(r.signatures[:index], func(s *verification) bool { return !s.whole })
}

// coversAll reports whether s covers the licence's metadata and all displayed files, and all its
// references are intact.
func (r *contents) coversAll(p *Package, s *verification) bool {
	if !s.hashed() || s.Missing > 0 || len(s.Altered) > 0 || !r.coversClaims(s) {
		return false
	}

	covered := s.xml.references.covered
	return !slices.ContainsFunc(p.entries, func(e entry) bool { return !covered[e.path] && !r.unshown(e.path) })
}

// coversClaims reports whether s covers the licence's metadata, or the file has none.
func (r *contents) coversClaims(s *verification) bool {
	return !r.metadata.ofLicence() || (s.hashed() && s.xml.references.covered[r.metadata.File])
}

// file returns the ranges of a package whose issuer's signature is own. A range is a Signature.xml:
// every change to it breaks the signature, and neither the signed value nor the zip packing is part
// of it.
func (r *contents) file(own *verification) *credential.File {
	f := &credential.File{IssuerRangeDigest: own.xml.digest, IsPartiallySigned: !own.whole}
	for _, s := range r.signatures {
		if s.xml.err == nil {
			f.Ranges = append(f.Ranges, credential.Range{Digest: s.xml.digest})
		}
	}

	return f
}
