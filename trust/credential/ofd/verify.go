package ofd

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// Verify checks each signature and reads the metadata. Problems with a signature appear in the
// report. The error is a budget error, or a trust.Refusal if the entry file or a signature list
// cannot be parsed.
func (p *Package) Verify(trustOpts sealcheck.TrustOptions) (*Report, error) {
	return p.verify(trustOpts, -1, func(int) bool { return true })
}

// verify is like Verify, but for a caller that has already verified the value of the signature at
// verifiedIndex, and that checks its signer itself. It skips the value of each signature for which
// shouldVerify is false. Such a signature covers nothing, and its report is incomplete.
func (p *Package) verify(
	trustOpts sealcheck.TrustOptions,
	verifiedIndex int,
	shouldVerify func(index int) bool,
) (*Report, error) {
	pkgAnalysis, err := p.loadAnalysis()
	if err != nil {
		return nil, err
	}

	report := &Report{Metadata: pkgAnalysis.metadata, UnsupportedFeature: pkgAnalysis.unsupportedFeature}
	signatures := make([]*signatureState, len(pkgAnalysis.signatures))
	for i, sig := range pkgAnalysis.signatures {
		clone := *sig
		clone.Checks = slices.Clip(sig.Checks) // so that appending copies them
		if shouldVerify(i) {
			clone.Signature.Signature = *sig.Verify(trustOpts, i == verifiedIndex)
		}

		signatures[i] = &clone
	}

	// Iterate backwards, because later signatures show which files were appended.
	later := &laterSignatures{coveredFiles: make(map[string]bool)}
	for _, v := range slices.Backward(signatures) {
		if err := p.budget.Charge(len(p.entries), budget.CostPerElement); err != nil {
			return nil, err // discard the findings: a step may have stopped early when the budget was exhausted
		}

		v.checkReferences(later, pkgAnalysis.signatureListFiles)
		v.checkCoverage(later, pkgAnalysis.isUndisplayed)
		later.add(v)
	}

	checkBaseSignatures(signatures)
	for _, v := range signatures {
		report.Signatures = append(report.Signatures, v.Signature)
		if report.Metadata != nil && v.Outcome() == sealcheck.Passed &&
			slices.Contains(v.CoveredFiles, report.Metadata.File) {
			report.MetadataCovered = true
		}
	}

	return report, nil
}

// A signatureState is the working state for one signature.
type signatureState struct {
	Signature
	pkg       *Package
	listEntry signatureListEntry

	xml             *signatureXML
	signedValue     *signedValue
	structuralFiles []string // the signature's own files that are well-formed
	signedValueFile string
	sealFile        string // the seal file if it is in structuralFiles, or ""
	isReadable      bool
	coversAll       bool // see analysis.coversAll
}

// parse performs steps a and e of GM/T 0031-2014, 6.2.3: it parses the signature and compares it
// with its Signature.xml.
func (s *signatureState) parse(parsedFiles *signatureFileCache) {
	s.ID = s.listEntry.id
	s.Type = s.listEntry.kind
	s.File = s.listEntry.file
	if s.xml = s.pkg.loadSignatureXML(parsedFiles, s.File); s.xml.err != nil {
		s.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed, s.xml.err.Error())
		return
	}

	file, found := s.pkg.Resolve(s.File, s.xml.info.signedValueRef)
	if !found {
		s.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed,
			"the SignedValue is missing from the package")
		return
	}

	if s.signedValue = s.pkg.loadSignedValue(parsedFiles, file); s.signedValue.err != nil {
		s.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed, s.signedValue.err.Error())
		return
	}

	s.structuralFiles = append(s.structuralFiles, s.File, file)
	s.signedValueFile = file
	s.isReadable = true
	content := eseal.NewContent(s.pkg.budget, s.xml.data)
	content.SetSM3(s.xml.digest)
	s.Signature.Signature = s.signedValue.SignatureOver(content, s.xml.info.signingTime)
	if s.Seal != nil {
		s.checkSealFile()
		if file, _ := s.pkg.Resolve("/", s.signedValue.SealSignature.Property); file != s.File {
			s.RecordDefect("propertyInfo does not name the Signature.xml")
		}
	}

	if (s.Seal == nil) == (s.Type == "Seal") {
		s.RecordDefect("the list says type " + quoteTruncated(s.Type) + ", the signature has form " + s.Form)
	}
}

func (s *signatureState) checkSealFile() {
	if s.xml.info.sealRef == "" {
		return
	}

	file, found := s.pkg.Resolve(s.File, s.xml.info.sealRef)
	if !found {
		s.Record(sealcheck.StepSealFile, sealcheck.Passed, sealcheck.CodeSealFileMissing,
			"the seal file is missing from the package; the embedded seal is used")
		return
	}

	data, _ := s.pkg.File(file)
	if !bytes.Equal(data, s.Seal.Raw) {
		s.Record(sealcheck.StepSealFile, sealcheck.Failed, sealcheck.CodeSealFileDiffers,
			"the seal file differs from the embedded seal")
		return
	}

	s.structuralFiles = append(s.structuralFiles, file)
	s.sealFile = file
	s.pkg.fileDigest(file)
	s.RecordPass(sealcheck.StepSealFile)
}

// checkBaseSignatures propagates the outcome of a base signature (OFD 2.0, Relative) to the
// signatures that build on it. Additions after the base are acceptable if the later signature is
// intact and covers them.
func checkBaseSignatures(signatures []*signatureState) {
	for _, v := range signatures {
		if v.listEntry.baseSignatureID == "" {
			continue
		}

		outcome := sealcheck.Failed
		isWaitingForCRL := false
		for _, base := range signatures {
			if base != v && base.ID == v.listEntry.baseSignatureID {
				outcome = base.Outcome()
				isWaitingForCRL = base.IsWaitingForCRL()
				coverageOutcome, checked := v.StepOutcome(sealcheck.StepCoverage)
				if checked && coverageOutcome == sealcheck.Passed && v.isValidAndUnaltered() &&
					base.wasOnlyAppendedTo() {
					outcome = sealcheck.Passed
				}
			}
		}

		if outcome == sealcheck.Passed {
			v.RecordPass(sealcheck.StepBase)
			continue
		}

		code := sealcheck.CodeBaseNotGood
		if isWaitingForCRL {
			code = sealcheck.CodeKeyCRLUnavailable
		}

		v.Record(sealcheck.StepBase, outcome, code,
			"the signature that this signature builds on did not pass its checks")
	}
}

// quoteTruncated truncates and quotes untrusted text for a message.
func quoteTruncated(s string) string { return fmt.Sprintf("%.32q", s) }
