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
// later signatures.
//
// The claims come from the signed metadata. The issue time is the signing time that the signer
// claims; the verdict checks any timestamp. The credential has no status handle, so its status is
// looked up by its identifier. Without one, it is a bare file.
//
// All work on the file, including CheckSeals, is charged to b; only the tags have their own limit.
// The error is a budget error, credential.ErrUnsigned or a trust.Refusal. Read rejects malformed
// packages, files without a signer's certificate, and contradictory metadata.
func Read(file []byte, b *budget.Budget) (*credential.Credential, error) {
	pkg, err := Open(file, b)
	if err != nil {
		return nil, err
	}

	pkgContents, err := pkg.loadContents()
	if err != nil {
		return nil, err
	}

	if len(pkgContents.signatures) == 0 {
		return nil, credential.ErrUnsigned
	}

	metadata := pkgContents.signedMetadata(pkg)
	issuerIndex := pkgContents.issuerIndex(metadata)
	if issuerIndex < 0 {
		return nil, pkgContents.signatures[0].refusal()
	}

	doc := sealedDocument{pkg: pkg, holderID: metadata.holderID()}
	cred := &credential.Credential{
		Format: Format,
		Digest: pkgContents.digest(pkg),
		Tags:   pkg.tagsSignedBy(pkgContents.signatures[issuerIndex]),
	}
	for i, s := range pkgContents.signatures {
		switch {
		case i == issuerIndex:
		case pkgContents.signatures[issuerIndex].xml.references.covered[s.valueFile]:
			doc.coveredSigs = append(doc.coveredSigs, i)
		default:
			doc.laterSigs = append(doc.laterSigs, i)
			cred.LaterSigners = append(cred.LaterSigners, s.Signer)
		}
	}

	for _, d := range pkg.defects {
		cred.Defects = append(cred.Defects, credential.Defect{Code: "ofd", Detail: d})
	}

	if metadata != nil &&
		(metadata.describesLicence() || metadata.HasFatalDefect() || pkgContents.signatures[issuerIndex].xml.references.covered[metadata.File]) {
		if err := metadata.SetClaims(cred); err != nil {
			return nil, err
		}
	}

	return doc.withIssuerSignature(cred, issuerIndex), nil
}

// SetClaims sets the claims of cred. It refuses contradictory metadata as trust.Malformed.
func (m *Metadata) SetClaims(cred *credential.Credential) error {
	if m.HasFatalDefect() {
		return malformedError("the metadata is contradictory or has an unreadable date")
	}

	for _, d := range m.Defects {
		cred.Defects = append(cred.Defects, credential.Defect{Code: "metadata", Detail: d})
	}

	cred.Type = m.TypeCode
	cred.Authority = m.AuthorityCode
	cred.NotBefore = m.NotBefore
	cred.ExpiresAt = m.ExpiresAt
	cred.CopyExpiresAt = m.CopyExpiresAt
	cred.CopyCauses = m.CopyCauses
	if identifier.Check(identifier.VerbatimPrefix+m.Identifier) == nil {
		cred.Identifier = m.Identifier
	}

	for _, item := range m.Items {
		if item.Name != OriginalField {
			cred.Fields = append(cred.Fields, credential.Claim(item))
			continue
		}

		isRepeated := cred.Original != nil
		if cred.Original = parseOriginal(item.Value); cred.Original == nil || isRepeated || !cred.IsCopy() {
			return malformedError(
				"%s is unreadable, is repeated, or appears in a file that is not a copy",
				OriginalField,
			)
		}
	}

	return nil
}

// signedMetadata returns the metadata from which the claims come, or nil.
//
// Many signatures omit the entry file, so anybody can insert an identifier or an authority into it.
// Such values would divert the lookup from the file's revocation, so they are ignored. They still
// prevent a valid verdict, because a viewer shows them; see coversClaims.
func (c *contents) signedMetadata(p *Package) *Metadata {
	issuerIndex := c.issuerIndex(c.metadata)
	if issuerIndex < 0 || !c.metadata.describesLicence() {
		return c.metadata
	}

	// If a signature's check method is not accepted, it is not known what the signature covers.
	// Such a file never passes.
	if s := c.signatures[issuerIndex]; !s.hasComparedDigests() || s.refersTo(c.metadata.File) {
		return c.metadata
	}

	return p.readMetadata(nil, func(file string) bool {
		return slices.ContainsFunc(c.signatures, func(s *verification) bool { return s.refersTo(file) })
	})
}

// refersTo reports whether the signature is usable and references a file, intact or not.
func (v *verification) refersTo(file string) bool {
	return v.CheckUsable() == nil && (v.xml.references.covered[file] || v.xml.references.altered[file])
}

// issuerIndex returns the index of the issuer's signature as described at Read, or −1. A reference
// counts even if its digest differs. Otherwise a later signer whose tool changes the entry file
// would become the issuer.
func (c *contents) issuerIndex(m *Metadata) int {
	if m.describesLicence() {
		index := slices.IndexFunc(c.signatures, func(s *verification) bool { return s.refersTo(m.File) })
		if index >= 0 {
			return index
		}
	}

	return slices.IndexFunc(c.signatures, func(s *verification) bool { return s.CheckUsable() == nil })
}

// isSignedAgain reports whether the given signature covers everything while an earlier one does
// not.
func (c *contents) isSignedAgain(index int) bool {
	return c.signatures[index].coversAll &&
		slices.ContainsFunc(c.signatures[:index], func(s *verification) bool { return !s.coversAll })
}

// coversAll reports whether s covers the licence's metadata and all displayed files, and all its
// references are intact.
func (c *contents) coversAll(p *Package, s *verification) bool {
	if !s.hasComparedDigests() || s.MissingCount > 0 || len(s.AlteredFiles) > 0 || !c.coversClaims(s) {
		return false
	}

	covered := s.xml.references.covered
	return !slices.ContainsFunc(p.entries, func(e entry) bool { return !covered[e.path] && !c.isUndisplayed(e.path) })
}

// coversClaims reports whether s covers the licence's metadata, or the file has none.
func (c *contents) coversClaims(s *verification) bool {
	return !c.metadata.describesLicence() || (s.hasComparedDigests() && s.xml.references.covered[c.metadata.File])
}

// signedRanges returns the ranges of a package in which issuerSig is the issuer's signature. A
// range is a Signature.xml: every change to it breaks the signature, and neither the signed value
// nor the zip packing is part of it.
func (c *contents) signedRanges(issuerSig *verification) *credential.File {
	f := &credential.File{IssuerRangeDigest: issuerSig.xml.digest, IsPartiallySigned: !issuerSig.coversAll}
	for _, s := range c.signatures {
		if s.xml.err == nil {
			f.Ranges = append(f.Ranges, credential.Range{Digest: s.xml.digest})
		}
	}

	return f
}
