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
	found   bool            // at least one exists
	covered map[string]bool // by the intact ones
}

func (l *laterSignatures) add(j *verification) {
	l.found = true
	if !j.intact() {
		return
	}

	for _, file := range j.Covered {
		l.covered[file] = true
	}
}

// setReferences copies the result of the reference check into the report.
func (j *verification) setReferences() {
	r := &j.xml.references
	withRSA := j.Signer != nil && j.Signer.Can(certs.RS256) // so SHA-2 counts only under the grant of RSA
	if r.method != digests.SM3 && !(r.method.Accepted() && withRSA) {
		j.Record(
			sealcheck.StepReferences,
			sealcheck.Unknown,
			sealcheck.CodeCheckMethod,
			"check method "+quote(j.xml.info.checkMethod)+", want SM3",
		)
		return
	}

	j.Missing = r.missing
	for i := range j.p.entries {
		switch file := j.p.entries[i].path; {
		case r.altered[file]:
			j.Altered = append(j.Altered, file)
		case r.covered[file]:
			j.Covered = append(j.Covered, file)
		}
	}
}

// hashed reports whether the reference digests were compared.
func (j *verification) hashed() bool { return j.readable && !j.Has(sealcheck.CodeCheckMethod) }

// checkReferences classifies digest mismatches. A later signature changes the signature list and
// possibly the entry file, which breaks an earlier signature over the whole document. That case is
// reported separately from tampering. It still does not pass, because the entry file contains the
// metadata.
func (j *verification) checkReferences(later *laterSignatures, lists map[string]bool) {
	if !j.hashed() {
		return
	}

	references := len(j.xml.info.references)
	switch {
	case references == 0:
		j.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeNoReferences,
			"the signature references nothing",
		)
	case j.Missing > 0:
		j.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeReferenceMissing,
			fmt.Sprintf("%d of %d referenced files are missing", j.Missing, references),
		)
	case len(j.Altered) == 0:
		j.Pass(sealcheck.StepReferences)
	case later.found &&
		!slices.ContainsFunc(j.Altered, func(file string) bool { return file != entryFile && !lists[file] }):
		j.Record(
			sealcheck.StepReferences,
			sealcheck.Unknown,
			sealcheck.CodeAppended,
			"a later signature changed the list of signatures or the entry file, which this one covers",
		)
	default:
		j.Record(
			sealcheck.StepReferences,
			sealcheck.Failed,
			sealcheck.CodeAltered,
			fmt.Sprintf("%d of %d files differ from the signed ones", len(j.Altered), references),
		)
	}
}

// intact reports whether the signature verifies and all referenced files are unchanged.
func (j *verification) intact() bool {
	signed, checked := j.Step(sealcheck.StepSignature)
	referenced, compared := j.Step(sealcheck.StepReferences)
	content, _ := j.Step(sealcheck.StepContent)
	return checked &&
		compared &&
		signed == sealcheck.Passed &&
		referenced == sealcheck.Passed &&
		content == sealcheck.Passed
}

// checkCoverage finds the files that the signature does not reference.
func (j *verification) checkCoverage(later *laterSignatures, unshown func(file string) bool) {
	if !j.hashed() {
		return
	}

	appended := true
	for i := range j.p.entries {
		file := j.p.entries[i].path
		if r := &j.xml.references; r.covered[file] || r.altered[file] {
			continue
		}

		if unshown(file) {
			j.Unshown = append(j.Unshown, file)
			continue
		}

		j.Uncovered = append(j.Uncovered, file)
		appended = appended && later.covered[file]
	}

	switch {
	case len(j.Uncovered) == 0:
		j.Pass(sealcheck.StepCoverage)
	case appended:
		j.Record(
			sealcheck.StepCoverage,
			sealcheck.Unknown,
			sealcheck.CodeAppended,
			fmt.Sprintf("%d files were added with later signatures", len(j.Uncovered)),
		)
	default:
		j.Record(
			sealcheck.StepCoverage,
			sealcheck.Unknown,
			sealcheck.CodePartiallyCovered,
			fmt.Sprintf("%d files are not covered by any reference", len(j.Uncovered)),
		)
	}
}
