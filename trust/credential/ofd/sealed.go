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
	pkg               *Package
	issuerSigIndexes  []int // the issuer's signatures; verdict steps 2 to 4 check the last
	coveredSigIndexes []int // the signatures that the issuer's first signature covers
	// laterSigIndexes lists all signatures except coveredSigIndexes and the issuer's first, as in
	// credential.Credential.LaterSigners.
	laterSigIndexes []int
	holderID        string // identifies the holder for the cache
}

func (d *sealedDocument) issuerIndex() int { return d.issuerSigIndexes[len(d.issuerSigIndexes)-1] }

// withIssuerSignature returns a copy of cred in which the signature with this index is the issuer's
// last.
func (d sealedDocument) withIssuerSignature(cred *credential.Credential, index int) *credential.Credential {
	d.issuerSigIndexes = append(slices.Clip(d.issuerSigIndexes), index)
	pkgAnalysis := d.pkg.analysis
	signatures := []*sealcheck.Signature{&pkgAnalysis.signatures[index].Signature.Signature}
	for _, i := range d.coveredSigIndexes {
		signatures = append(signatures, &pkgAnalysis.signatures[i].Signature.Signature)
	}

	cred = signatures[0].UseAsIssuerSignature(cred, "ofd")
	cred.SealedDocument = &d
	cred.Seals = sealcheck.Seals(signatures...)
	signedAgainDefect := (credential.Defect{Code: "ofd", Detail: "signed-again"})
	if pkgAnalysis.supersedesPartialSignature(index) && !slices.Contains(cred.Defects, signedAgainDefect) {
		cred.Defects = append(slices.Clip(cred.Defects), signedAgainDefect)
	}

	if cred.Identifier == "" {
		cred.File = pkgAnalysis.signedRanges(pkgAnalysis.signatures[index])
	}

	return cred
}

// WithLaterSignature implements credential.SealedDocument.
func (d *sealedDocument) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	pkgAnalysis := d.pkg.analysis
	previous := pkgAnalysis.signatures[d.issuerIndex()]
	sig := pkgAnalysis.signatures[d.laterSigIndexes[i]]
	if sig.CheckUsable() != nil || (!sig.coversAll && previous.coversAll) {
		return nil
	}

	next := d.withIssuerSignature(c, d.laterSigIndexes[i])
	if pkgAnalysis.extendsCoverage(sig, previous) {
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
func (c *analysis) extendsCoverage(s, previous *signatureState) bool {
	coversMore := func(a, b *signatureState) bool {
		return slices.ContainsFunc(a.CoveredFiles, func(file string) bool {
			return !b.xml.references.coveredFiles[file] && !c.isUndisplayed(file)
		})
	}

	return coversMore(s, previous) && !coversMore(previous, s)
}

// CoversClaims implements credential.SealedDocument.
func (d *sealedDocument) CoversClaims() bool {
	sig := d.pkg.analysis.signatures[d.issuerIndex()]
	outcome, isChecked := sig.StepOutcome(sealcheck.StepContent)
	return isChecked && outcome == sealcheck.Passed && d.pkg.analysis.coversClaims(sig)
}

// StampedAt implements credential.SealedDocument.
func (d *sealedDocument) StampedAt(getTrust func() credential.SealTrust) trust.Time {
	return d.pkg.analysis.signatures[d.issuerIndex()].TrustedTimestamp(getTrust)
}

// UnverifiedTimestamp implements credential.SealedDocument.
func (d *sealedDocument) UnverifiedTimestamp() trust.Time {
	return d.pkg.analysis.signatures[d.issuerIndex()].UnverifiedTimestamp()
}

// CheckSeals implements credential.SealedDocument.
func (d *sealedDocument) CheckSeals(sealTrust credential.SealTrust) (findings []credential.SealFinding) {
	trustOpts := sealcheck.NewTrustOptions(sealTrust)
	issuerIndex := d.issuerIndex()
	report, err := d.pkg.verify(
		trustOpts,
		issuerIndex,
		func(i int) bool { return i == issuerIndex || slices.Contains(d.coveredSigIndexes, i) },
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

	pkgAnalysis := d.pkg.analysis
	for _, i := range d.coveredSigIndexes {
		s := &report.Signatures[i]
		// The issuer signed the extended document.
		isExtendedByIssuer := s.wasOnlyAppendedTo() && pkgAnalysis.signatures[issuerIndex].coversAll
		if code := s.AdditionalSignatureFinding(); code != "" && !isExtendedByIssuer {
			addFinding(code, "signature "+quoteTruncated(s.ID))
		}
	}

	// Anybody can edit the signature list to drop a revoked co-signer.
	for file := range pkgAnalysis.signatures[issuerIndex].xml.references.coveredFiles {
		if !pkgAnalysis.structuralFiles[file] && strings.EqualFold(path.Base(file), "Signature.xml") {
			addFinding(credential.OtherSignatureOpen,
				"the list of signatures is missing a signature that the issuer's signature covers")
			break
		}
	}

	if !pkgAnalysis.coversClaims(pkgAnalysis.signatures[issuerIndex]) {
		addFinding(credential.ContentNotCovered, "the metadata")
	}

	return append(findings, report.Signatures[issuerIndex].Findings()...)
}

// CacheSharedParts implements credential.SealedDocument. It offers the cache the files that the
// issuer signed, the seal and both certificates.
func (d *sealedDocument) CacheSharedParts() {
	sig := d.pkg.analysis.signatures[d.issuerIndex()]
	for i := range d.pkg.entries {
		if e := &d.pkg.entries[i]; e.isHashed && (sig.xml.references.coveredFiles[e.path] || e.path == sig.sealFile) {
			sharedCache.observeFile(e, d.holderID)
		}
	}

	sharedCache.observeCertificate(sig.signedValue.Signer, d.holderID)
	sharedCache.observeCertificate(sig.signedValue.Maker, d.holderID)
}

// Parties implements credential.SealedDocument.
func (d *sealedDocument) Parties(knownCerts []*certs.Certificate) (parties []credential.Party, intact bool) {
	report, err := d.pkg.Verify(sealcheck.EmptyTrustOptions())
	if err != nil {
		return nil, false
	}

	if pkgAnalysis := d.pkg.analysis; !pkgAnalysis.coversClaims(pkgAnalysis.signatures[d.issuerIndex()]) {
		return nil, false
	}

	return sealcheck.Parties(report.sealcheckSignatures(), d.issuerIndex(), knownCerts)
}
