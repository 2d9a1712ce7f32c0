package ofd

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// laterSignatures summarizes the signatures that follow the current one in the lists.
type laterSignatures struct {
	hasAny       bool
	coveredFiles map[string]bool // only intact signatures count
}

func (l *laterSignatures) add(sig *verification) {
	l.hasAny = true
	if !sig.isIntact() {
		return
	}

	for _, file := range sig.CoveredFiles {
		l.coveredFiles[file] = true
	}
}

// setReferences copies the result of the reference check into the report.
func (v *verification) setReferences() {
	refs := &v.xml.references
	// SHA-2 is thus accepted only where RSA is granted.
	signerUsesRSA := v.Signer != nil && v.Signer.CanVerify(certs.RS256)
	if refs.method != digests.SM3 && !(refs.method.IsAccepted() && signerUsesRSA) {
		v.Record(
			sealcheck.StepReferences,
			sealcheck.Unknown,
			sealcheck.CodeCheckMethod,
			"check method "+quote(v.xml.info.checkMethod)+", expected SM3",
		)
		return
	}

	v.MissingCount = refs.missingCount
	for i := range v.pkg.entries {
		switch file := v.pkg.entries[i].path; {
		case refs.altered[file]:
			v.AlteredFiles = append(v.AlteredFiles, file)
		case refs.covered[file]:
			v.CoveredFiles = append(v.CoveredFiles, file)
		}
	}
}

// hasComparedDigests reports whether the reference digests were compared.
func (v *verification) hasComparedDigests() bool {
	return v.isReadable && !v.HasCode(sealcheck.CodeCheckMethod)
}

// checkReferences classifies digest mismatches. A later signature changes the signature list and
// possibly the entry file, which breaks an earlier signature over the whole document. That case is
// reported separately from tampering. It still does not pass, because the entry file contains the
// metadata.
func (v *verification) checkReferences(later *laterSignatures, signatureLists map[string]bool) {
	if !v.hasComparedDigests() {
		return
	}

	referenceCount := len(v.xml.info.references)
	switch {
	case referenceCount == 0:
		v.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeNoReferences,
			"the signature does not reference any files",
		)
	case v.MissingCount > 0:
		v.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeReferenceMissing,
			fmt.Sprintf("%d of %d referenced files are missing", v.MissingCount, referenceCount),
		)
	case len(v.AlteredFiles) == 0:
		v.RecordPass(sealcheck.StepReferences)
	case later.hasAny &&
		!slices.ContainsFunc(v.AlteredFiles, func(file string) bool { return file != entryFile && !signatureLists[file] }):
		v.Record(
			sealcheck.StepReferences,
			sealcheck.Unknown,
			sealcheck.CodeAppended,
			"a later signature changed the list of signatures or the entry file, which this signature covers",
		)
	default:
		v.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeAltered,
			fmt.Sprintf("%d of %d files differ from their signed versions", len(v.AlteredFiles), referenceCount),
		)
	}
}

// isIntact reports whether the signature verifies and all referenced files are unchanged.
func (v *verification) isIntact() bool {
	signatureOutcome, signatureChecked := v.StepOutcome(sealcheck.StepSignature)
	referencesOutcome, referencesChecked := v.StepOutcome(sealcheck.StepReferences)
	contentOutcome, _ := v.StepOutcome(sealcheck.StepContent)
	return signatureChecked &&
		referencesChecked &&
		signatureOutcome == sealcheck.Passed &&
		referencesOutcome == sealcheck.Passed &&
		contentOutcome == sealcheck.Passed
}

// checkCoverage finds the files that the signature does not reference.
func (v *verification) checkCoverage(later *laterSignatures, isUndisplayed func(file string) bool) {
	if !v.hasComparedDigests() {
		return
	}

	allCoveredLater := true
	for i := range v.pkg.entries {
		file := v.pkg.entries[i].path
		if r := &v.xml.references; r.covered[file] || r.altered[file] {
			continue
		}

		if isUndisplayed(file) {
			v.UndisplayedFiles = append(v.UndisplayedFiles, file)
			continue
		}

		v.UncoveredFiles = append(v.UncoveredFiles, file)
		allCoveredLater = allCoveredLater && later.coveredFiles[file]
	}

	switch {
	case len(v.UncoveredFiles) == 0:
		v.RecordPass(sealcheck.StepCoverage)
	case allCoveredLater:
		v.Record(
			sealcheck.StepCoverage,
			sealcheck.Unknown,
			sealcheck.CodeAppended,
			fmt.Sprintf("%d files were added with later signatures", len(v.UncoveredFiles)),
		)
	default:
		v.Record(
			sealcheck.StepCoverage,
			sealcheck.Unknown,
			sealcheck.CodePartiallyCovered,
			fmt.Sprintf("%d files are not covered by any reference", len(v.UncoveredFiles)),
		)
	}
}
