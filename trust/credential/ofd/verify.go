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
func (p *Package) Verify(t sealcheck.TrustOptions) (*Report, error) {
	return p.verify(t, -1, func(int) bool { return true })
}

// verify is like Verify, but for a caller that has already verified the value of the signature at
// verifiedIndex, and that checks its signer itself. It skips the value of each signature for which
// shouldVerify is false. Such a signature covers nothing, and its report is incomplete.
func (p *Package) verify(
	t sealcheck.TrustOptions,
	verifiedIndex int,
	shouldVerify func(index int) bool,
) (*Report, error) {
	pkgContents, err := p.loadContents()
	if err != nil {
		return nil, err
	}

	report := &Report{Metadata: pkgContents.metadata, UnsupportedFeature: pkgContents.unsupportedFeature}
	verifications := make([]*verification, len(pkgContents.signatures))
	for i, sig := range pkgContents.signatures {
		clone := *sig
		clone.Checks = slices.Clip(sig.Checks) // so that appending copies them
		if shouldVerify(i) {
			clone.Signature.Signature = *sig.Verify(t, i == verifiedIndex)
		}

		verifications[i] = &clone
	}

	// Iterate backwards, because later signatures show which files were appended.
	later := &laterSignatures{coveredFiles: make(map[string]bool)}
	for _, v := range slices.Backward(verifications) {
		if err := p.budget.Charge(len(p.entries), budget.CostPerElement); err != nil {
			return nil, err // discard the findings: a step may have stopped early when the budget was exhausted
		}

		v.checkReferences(later, pkgContents.signatureLists)
		v.checkCoverage(later, pkgContents.isUndisplayed)
		later.add(v)
	}

	checkBaseSignatures(verifications)
	for _, v := range verifications {
		report.Signatures = append(report.Signatures, v.Signature)
		if report.Metadata != nil && v.Outcome() == sealcheck.Passed &&
			slices.Contains(v.CoveredFiles, report.Metadata.File) {
			report.MetadataCovered = true
		}
	}

	return report, nil
}

// A verification is the working state for one signature.
type verification struct {
	Signature
	pkg   *Package
	entry listEntry

	xml        *signatureXML
	value      *signedValue
	files      []string // the signature's own files that are well-formed
	valueFile  string   // the file that holds the signed value
	sealFile   string   // the seal file if it is in files, or ""
	isReadable bool
	coversAll  bool // see contents.coversAll
}

// parse performs steps a and e: it parses the signature and compares it with its Signature.xml.
func (v *verification) parse(parsedFiles *signatureFiles) {
	v.ID = v.entry.id
	v.Type = v.entry.kind
	v.File = v.entry.file
	if v.xml = v.pkg.loadSignatureXML(parsedFiles, v.File); v.xml.err != nil {
		v.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed, v.xml.err.Error())
		return
	}

	file, found := v.pkg.Resolve(v.File, v.xml.info.valueRef)
	if !found {
		v.Record(
			sealcheck.StepStructure,
			sealcheck.Failed,
			sealcheck.CodeMalformed,
			"the SignedValue is missing from the package",
		)
		return
	}

	if v.value = v.pkg.loadSignedValue(parsedFiles, file); v.value.err != nil {
		v.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed, v.value.err.Error())
		return
	}

	v.files = append(v.files, v.File, file)
	v.valueFile = file
	v.isReadable = true
	content := eseal.NewContent(v.pkg.budget, v.xml.data)
	content.SetSM3(v.xml.digest)
	v.Signature.Signature = v.value.SignatureOver(content, v.xml.info.signingTime)
	if v.Seal != nil {
		v.readSealFile()
		if file, _ := v.pkg.Resolve("/", v.value.SealSignature.Property); file != v.File {
			v.RecordDefect("propertyInfo does not name the Signature.xml")
		}
	}

	if (v.Seal == nil) == (v.Type == "Seal") {
		v.RecordDefect("the list says type " + quote(v.Type) + ", the signature has form " + v.Form)
	}
}

func (v *verification) readSealFile() {
	if v.xml.info.sealRef == "" {
		return
	}

	file, found := v.pkg.Resolve(v.File, v.xml.info.sealRef)
	if !found {
		v.Record(
			sealcheck.StepSealFile,
			sealcheck.Passed,
			sealcheck.CodeSealMissing,
			"the seal file is missing from the package; the embedded seal is used",
		)
		return
	}

	data, _ := v.pkg.File(file)
	if !bytes.Equal(data, v.Seal.Raw) {
		v.Record(
			sealcheck.StepSealFile,
			sealcheck.Failed,
			sealcheck.CodeSealDiffers,
			"the seal file differs from the embedded seal",
		)
		return
	}

	v.files = append(v.files, file)
	v.sealFile = file
	v.pkg.fileDigest(file)
	v.RecordPass(sealcheck.StepSealFile)
}

// checkBaseSignatures propagates the outcome of a base signature (OFD 2.0, Relative) to the
// signatures that build on it. Additions after the base are acceptable if the later signature is
// intact and covers them.
func checkBaseSignatures(verifications []*verification) {
	for _, v := range verifications {
		if v.entry.relativeID == "" {
			continue
		}

		outcome := sealcheck.Failed
		for _, base := range verifications {
			if base != v && base.ID == v.entry.relativeID {
				outcome = base.Outcome()
				coverageOutcome, checked := v.StepOutcome(sealcheck.StepCoverage)
				if checked && coverageOutcome == sealcheck.Passed && v.isIntact() && base.wasOnlyAppendedTo() {
					outcome = sealcheck.Passed
				}
			}
		}

		if outcome == sealcheck.Passed {
			v.RecordPass(sealcheck.StepBase)
			continue
		}

		v.Record(
			sealcheck.StepBase,
			outcome,
			sealcheck.CodeBaseNotGood,
			"the signature that this signature builds on did not pass its checks",
		)
	}
}

// quote truncates and quotes untrusted text for a message.
func quote(s string) string { return fmt.Sprintf("%.32q", s) }
