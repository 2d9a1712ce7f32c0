package ofd

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// sealedDocument implements credential.SealedDocument. It names signatures by their index.
type sealedDocument struct {
	pkg         *Package
	issuerSigs  []int // the issuer's signatures; verdict steps 2 to 4 check the last
	coveredSigs []int // the signatures that the issuer's first signature covers
	// laterSigs lists all signatures except coveredSigs and the issuer's first, as in
	// credential.Credential.LaterSigners.
	laterSigs []int
	holderID  string // identifies the holder for the cache
}

func (d *sealedDocument) issuerIndex() int { return d.issuerSigs[len(d.issuerSigs)-1] }

// withIssuerSignature returns a copy of cred in which the signature with this index is the issuer's
// last.
func (d sealedDocument) withIssuerSignature(cred *credential.Credential, index int) *credential.Credential {
	d.issuerSigs = append(slices.Clip(d.issuerSigs), index)
	pkgContents := d.pkg.contents
	signatures := []*sealcheck.Signature{&pkgContents.signatures[index].Signature.Signature}
	for _, i := range d.coveredSigs {
		signatures = append(signatures, &pkgContents.signatures[i].Signature.Signature)
	}

	cred = signatures[0].UseAsIssuerSignature(cred, "ofd")
	cred.SealedDocument = &d
	cred.Seals = sealcheck.Seals(signatures...)
	signedAgainDefect := (credential.Defect{Code: "ofd", Detail: "signed-again"})
	if pkgContents.isSignedAgain(index) && !slices.Contains(cred.Defects, signedAgainDefect) {
		cred.Defects = append(slices.Clip(cred.Defects), signedAgainDefect)
	}

	if cred.Identifier == "" {
		cred.File = pkgContents.signedRanges(pkgContents.signatures[index])
	}

	return cred
}

// WithLaterSignature implements credential.SealedDocument.
func (d *sealedDocument) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	pkgContents := d.pkg.contents
	previous := pkgContents.signatures[d.issuerIndex()]
	sig := pkgContents.signatures[d.laterSigs[i]]
	if sig.CheckUsable() != nil || (!sig.coversAll && previous.coversAll) {
		return nil
	}

	next := d.withIssuerSignature(c, d.laterSigs[i])
	if pkgContents.extendsCoverage(sig, previous) {
		// This signature may cover additional tags. The request pays for reading them again, because
		// many signatures would otherwise multiply the limit.
		next.Tags = d.pkg.tagsSignedBy(sig)
		if next.Tags != nil && d.pkg.budget.Charge(1, maxTagWork) != nil {
			return nil
		}
	}

	return next
}

// extendsCoverage reports whether s covers all displayed files that previous covers, and at least
// one more. Files that neither signature covers have no effect on the result.
func (c *contents) extendsCoverage(s, previous *verification) bool {
	coversMore := func(a, b *verification) bool {
		return slices.ContainsFunc(a.CoveredFiles, func(file string) bool {
			return !b.xml.references.covered[file] && !c.isUndisplayed(file)
		})
	}

	return coversMore(s, previous) && !coversMore(previous, s)
}

// StampedAt implements credential.SealedDocument.
func (d *sealedDocument) StampedAt(getTrust func() credential.SealTrust) trust.Time {
	return d.pkg.contents.signatures[d.issuerIndex()].TrustedTimestamp(getTrust)
}

// CheckSeals implements credential.SealedDocument.
func (d *sealedDocument) CheckSeals(sealTrust credential.SealTrust) (findings []credential.SealFinding) {
	checkTrust := sealcheck.NewTrustOptions(sealTrust)
	issuerIndex := d.issuerIndex()
	report, err := d.pkg.verify(
		checkTrust,
		issuerIndex,
		func(i int) bool { return i == issuerIndex || slices.Contains(d.coveredSigs, i) },
	)
	if errors.Is(err, budget.ErrExhausted) {
		return []credential.SealFinding{{Code: credential.ContentUndecided, Detail: err.Error()}}
	}

	if err != nil { // unexpected: Read has parsed the package
		return []credential.SealFinding{{Code: credential.ContentAltered, Detail: err.Error()}}
	}

	addFinding := func(code credential.SealCode, detail string) {
		findings = append(findings, credential.SealFinding{Code: code, Detail: detail})
	}

	if report.UnsupportedFeature != "" {
		addFinding(credential.ContentUndecided, report.UnsupportedFeature)
	}

	pkgContents := d.pkg.contents
	for _, i := range d.coveredSigs {
		s := &report.Signatures[i]
		// The issuer signed the extended document.
		isExtendedByIssuer := s.wasOnlyAppendedTo() && pkgContents.signatures[issuerIndex].coversAll
		if code := s.AdditionalSignatureFinding(); code != "" && !isExtendedByIssuer {
			addFinding(code, "signature "+quote(s.ID))
		}
	}

	// Anybody can edit the signature list to drop a revoked co-signer.
	for file := range pkgContents.signatures[issuerIndex].xml.references.covered {
		if !pkgContents.structuralFiles[file] && strings.EqualFold(path.Base(file), "Signature.xml") {
			addFinding(
				credential.OtherSignatureOpen,
				"the list of signatures is missing a signature that the issuer's signature covers",
			)
			break
		}
	}

	if !pkgContents.coversClaims(pkgContents.signatures[issuerIndex]) {
		addFinding(credential.ContentNotCovered, "the metadata")
	}

	return append(findings, report.Signatures[issuerIndex].Findings()...)
}

// CacheSharedParts implements credential.SealedDocument. It offers the cache the files that the
// issuer signed, the seal and both certificates.
func (d *sealedDocument) CacheSharedParts() {
	sig := d.pkg.contents.signatures[d.issuerIndex()]
	for i := range d.pkg.entries {
		if e := &d.pkg.entries[i]; e.isHashed && (sig.xml.references.covered[e.path] || e.path == sig.sealFile) {
			sharedCache.observeFile(e, d.holderID)
		}
	}

	sharedCache.observeCertificate(sig.value.Signer, d.holderID)
	sharedCache.observeCertificate(sig.value.Maker, d.holderID)
}

// Parties implements credential.SealedDocument.
func (d *sealedDocument) Parties(knownCerts []*certs.Certificate) (parties []credential.Party, intact bool) {
	report, err := d.pkg.Verify(sealcheck.EmptyTrustOptions())
	if pkgContents := d.pkg.contents; err != nil || !pkgContents.coversClaims(pkgContents.signatures[d.issuerIndex()]) {
		return nil, false
	}

	return sealcheck.Parties(report.baseSignatures(), d.issuerIndex(), knownCerts)
}
