package ofd

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// laterSignatures summarizes the signatures that follow the current one in the lists.
type laterSignatures struct {
	hasAny       bool
	coveredFiles map[string]bool // only intact signatures count
}

func (l *laterSignatures) add(sig *signatureState) {
	l.hasAny = true
	if !sig.isValidAndUnaltered() {
		return
	}

	for _, file := range sig.CoveredFiles {
		l.coveredFiles[file] = true
	}
}

// recordReferenceResults copies the result of the reference check into the report. A digest that
// is not accepted can show that a file was altered, but covers nothing.
func (s *signatureState) recordReferenceResults() {
	refs := &s.xml.references

	// An SM2 signer must use SM3, so SHA-2 counts only where RSA is granted.
	mayUseSHA2 := s.Signer != nil && s.Signer.SM2Key() == nil
	isAccepted := refs.digestAlgorithm == digests.SM3 || (refs.digestAlgorithm.IsAccepted() && mayUseSHA2)
	if !isAccepted {
		code := sealcheck.CodeCheckMethodUnsupported
		if len(refs.coveredFiles) > 0 && !refs.digestAlgorithm.IsAccepted() {
			code = sealcheck.CodeCheckMethodWeak
		}

		s.Record(sealcheck.StepReferences, sealcheck.Unknown, code,
			"check method "+quoteTruncated(s.xml.info.checkMethod)+", expected SM3")
	}

	if !s.hasComparedDigests() {
		return
	}

	s.MissingCount = refs.missingCount
	for i := range s.pkg.entries {
		switch file := s.pkg.entries[i].path; {
		case refs.alteredFiles[file]:
			s.AlteredFiles = append(s.AlteredFiles, file)
		case refs.coveredFiles[file] && isAccepted:
			s.CoveredFiles = append(s.CoveredFiles, file)
		}
	}
}

// hasAcceptedDigests reports whether the references were compared under an accepted algorithm.
func (s *signatureState) hasAcceptedDigests() bool {
	return s.isReadable && !s.HasUnacceptedCheckMethod()
}

// hasComparedDigests reports whether a mismatch of a reference is evidence of a change. Under an
// algorithm that is not accepted, another reference must match to show that it was understood.
func (s *signatureState) hasComparedDigests() bool {
	return s.hasAcceptedDigests() || (s.isReadable && len(s.xml.references.coveredFiles) > 0)
}

// checkReferences classifies digest mismatches. A later signature changes the signature list and
// possibly the entry file, which breaks an earlier signature over the whole document. That case is
// reported separately from tampering. It still does not pass, because the entry file contains the
// metadata.
func (s *signatureState) checkReferences(later *laterSignatures, signatureListFiles map[string]bool) {
	if !s.hasComparedDigests() {
		return
	}

	referenceCount := len(s.xml.info.references)
	switch {
	case referenceCount == 0:
		s.Record(sealcheck.StepReferences, sealcheck.Failed, sealcheck.CodeNoReferences,
			"the signature does not reference any files")
	case s.MissingCount > 0:
		s.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeReferenceMissing,
			fmt.Sprintf("%d of %d referenced files are missing", s.MissingCount, referenceCount),
		)
	case len(s.AlteredFiles) == 0:
		s.RecordPass(sealcheck.StepReferences)
	case later.hasAny &&
		!slices.ContainsFunc(s.AlteredFiles, func(file string) bool {
			return file != entryFile && !signatureListFiles[file]
		}):
		s.Record(sealcheck.StepReferences, sealcheck.Unknown, sealcheck.CodeAppendedAfterSigning,
			"a later signature changed the list of signatures or the entry file, which this signature covers")
	default:
		s.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeAltered,
			fmt.Sprintf("%d of %d files differ from their signed versions", len(s.AlteredFiles), referenceCount),
		)
	}
}

// isValidAndUnaltered reports whether the signature verifies and all referenced files are
// unchanged.
func (s *signatureState) isValidAndUnaltered() bool {
	signatureOutcome, signatureChecked := s.StepOutcome(sealcheck.StepSignature)
	referencesOutcome, referencesChecked := s.StepOutcome(sealcheck.StepReferences)
	contentOutcome, _ := s.StepOutcome(sealcheck.StepContent)
	return signatureChecked &&
		referencesChecked &&
		signatureOutcome == sealcheck.Passed &&
		referencesOutcome == sealcheck.Passed &&
		contentOutcome == sealcheck.Passed
}

// checkCoverage finds the files that the signature does not reference.
func (s *signatureState) checkCoverage(later *laterSignatures, isUndisplayed func(file string) bool) {
	if !s.hasComparedDigests() {
		return
	}

	allCoveredLater := true
	for i := range s.pkg.entries {
		file := s.pkg.entries[i].path
		if r := &s.xml.references; r.coveredFiles[file] || r.alteredFiles[file] {
			continue
		}

		if isUndisplayed(file) {
			s.UndisplayedFiles = append(s.UndisplayedFiles, file)
			continue
		}

		s.UncoveredFiles = append(s.UncoveredFiles, file)
		allCoveredLater = allCoveredLater && later.coveredFiles[file]
	}

	switch {
	case len(s.UncoveredFiles) == 0:
		s.RecordPass(sealcheck.StepCoverage)
	case allCoveredLater:
		s.Record(
			sealcheck.StepCoverage,
			sealcheck.Unknown,
			sealcheck.CodeAppendedAfterSigning,
			fmt.Sprintf("%d files were added with later signatures", len(s.UncoveredFiles)),
		)
	default:
		s.Record(
			sealcheck.StepCoverage,
			sealcheck.Unknown,
			sealcheck.CodePartiallyCovered,
			fmt.Sprintf("%d files are not covered by any reference", len(s.UncoveredFiles)),
		)
	}
}
