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
// licence's metadata, or else the first with a certificate. See
// credential.Credential.WithLastIssuerSignature for later signatures.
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

	pkgAnalysis, err := pkg.loadAnalysis()
	if err != nil {
		return nil, err
	}

	if len(pkgAnalysis.signatures) == 0 {
		return nil, credential.ErrUnsigned
	}

	metadata := pkgAnalysis.signedMetadata(pkg)
	issuerIndex := pkgAnalysis.issuerIndex(metadata)
	if issuerIndex < 0 {
		return nil, pkgAnalysis.signatures[0].unusableSignatureError()
	}

	doc := sealedDocument{pkg: pkg, holderID: metadata.holderID()}
	cred := &credential.Credential{
		Format: Format,
		Digest: pkgAnalysis.digest(pkg),
		Tags:   pkg.tagsSignedBy(pkgAnalysis.signatures[issuerIndex]),
	}
	for i, s := range pkgAnalysis.signatures {
		switch {
		case i == issuerIndex:
		case pkgAnalysis.signatures[issuerIndex].xml.references.coveredFiles[s.signedValueFile]:
			doc.coveredSigIndexes = append(doc.coveredSigIndexes, i)
		default:
			doc.laterSigIndexes = append(doc.laterSigIndexes, i)
			cred.LaterSigners = append(cred.LaterSigners, s.Signer)
		}
	}

	for _, d := range pkg.defects {
		cred.Defects = append(cred.Defects, credential.Defect{Code: "ofd", Detail: d})
	}

	if metadata != nil &&
		(metadata.describesLicence() || metadata.HasFatalDefect() ||
			pkgAnalysis.signatures[issuerIndex].xml.references.coveredFiles[metadata.File]) {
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
			return malformedError("%s is unreadable, is repeated, or appears in a file that is not a copy",
				OriginalField)
		}
	}

	return nil
}

// signedMetadata returns the metadata from which the claims come, or nil.
//
// Many signatures omit the entry file, so anybody can insert an identifier or an authority into it.
// Such values would divert the lookup from the file's revocation, so they are ignored. They still
// prevent a valid verdict, because a viewer shows them; see coversClaims.
func (c *analysis) signedMetadata(p *Package) *Metadata {
	issuerIndex := c.issuerIndex(c.metadata)
	if issuerIndex < 0 || !c.metadata.describesLicence() {
		return c.metadata
	}

	// If a signature's check method is not understood, it is not known what the signature covers.
	// Such a file never passes.
	if s := c.signatures[issuerIndex]; !s.hasComparedDigests() || s.refersTo(c.metadata.File) {
		return c.metadata
	}

	return p.readMetadata(nil, func(file string) bool {
		return slices.ContainsFunc(c.signatures, func(s *signatureState) bool { return s.refersTo(file) })
	})
}

// refersTo reports whether the signature is usable and references a file, intact or not.
func (s *signatureState) refersTo(file string) bool {
	return s.CheckUsable() == nil && (s.xml.references.coveredFiles[file] || s.xml.references.alteredFiles[file])
}

// issuerIndex returns the index of the issuer's signature as described at Read, or −1. A reference
// counts even if its digest differs. Otherwise a later signer whose tool changes the entry file
// would become the issuer.
func (c *analysis) issuerIndex(m *Metadata) int {
	if m.describesLicence() {
		index := slices.IndexFunc(c.signatures, func(s *signatureState) bool { return s.refersTo(m.File) })
		if index >= 0 {
			return index
		}
	}

	return slices.IndexFunc(c.signatures, func(s *signatureState) bool { return s.CheckUsable() == nil })
}

// supersedesPartialSignature reports whether the given signature covers everything while an earlier
// one does not.
func (c *analysis) supersedesPartialSignature(index int) bool {
	return c.signatures[index].coversAll &&
		slices.ContainsFunc(c.signatures[:index], func(s *signatureState) bool { return !s.coversAll })
}

// coversAll reports whether sig covers the licence's metadata and all displayed files, and all its
// references are intact.
func (c *analysis) coversAll(p *Package, sig *signatureState) bool {
	if !sig.hasAcceptedDigests() || sig.MissingCount > 0 || len(sig.AlteredFiles) > 0 || !c.coversClaims(sig) {
		return false
	}

	covered := sig.xml.references.coveredFiles
	return !slices.ContainsFunc(p.entries, func(e entry) bool { return !covered[e.path] && !c.isUndisplayed(e.path) })
}

// coversClaims reports whether s covers the licence's metadata, or the file has none.
func (c *analysis) coversClaims(s *signatureState) bool {
	return !c.metadata.describesLicence() || (s.hasComparedDigests() && s.xml.references.coveredFiles[c.metadata.File])
}

// signedRanges returns the ranges of a package in which issuerSig is the issuer's signature. A
// range is a Signature.xml: every change to it breaks the signature, and neither the signed value
// nor the zip packing is part of it.
func (c *analysis) signedRanges(issuerSig *signatureState) *credential.File {
	f := &credential.File{IssuerRangeDigest: issuerSig.xml.digest, IsPartiallySigned: !issuerSig.coversAll}
	for _, s := range c.signatures {
		if s.xml.err == nil {
			f.Ranges = append(f.Ranges, credential.Range{Digest: s.xml.digest})
		}
	}

	return f
}
