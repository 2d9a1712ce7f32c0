package ofd

import (
	"fmt"
	"slices"
)

// later is what the signatures say that follow one in the lists: those that verify, with all that they reference unchanged.
type laterSignatures struct {
	found   bool // there is one
	covered map[string]bool
}

// add adds a signature, if it is one of those.
func (l *laterSignatures) add(j *verification) {
	if !j.intact() {
		return
	}
	l.found = true
	for _, file := range j.Covered {
		l.covered[file] = true
	}
}

// takeReferences takes over what the Signature.xml's references lead to.
func (j *verification) setReferences() {
	r := &j.xml.references
	if !r.compared {
		// With a key that no one has (HMAC), broken (MD5, SHA-1), or not stated: nothing can be said.
		j.record(StepReferences, Unknown, CodeCheckMethod, "check method "+quote(j.xml.info.checkMethod)+", want SM3")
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

// hashed reports whether the references could be compared at all.
func (j *verification) hashed() bool { return j.readable && !j.Has(CodeCheckMethod) }

// judgeReferences says what the mismatches mean. A later signature changes the list of signatures, and may change the
// entry file; whoever signs "the whole document" breaks by that. It is told from an alteration of the document, but not
// passed: the entry file also holds the metadata.
func (j *verification) checkReferences(later *laterSignatures, lists map[string]bool) {
	if !j.hashed() {
		return
	}
	references := len(j.xml.info.references)
	switch {
	case references == 0:
		j.record(StepReferences, Failed, CodeNoReferences, "the signature references nothing")
	case j.Missing > 0:
		j.record(StepReferences, Failed, CodeReferenceMissing, fmt.Sprintf("%d references of %d lead to nothing", j.Missing, references))
	case len(j.Altered) == 0:
		j.pass(StepReferences)
	case later.found && !slices.ContainsFunc(j.Altered, func(file string) bool { return file != entryFile && !lists[file] }):
		j.record(StepReferences, Unknown, CodeAppended, "a later signature changed the list of signatures or the entry file, which this one covers")
	default:
		j.record(StepReferences, Failed, CodeAltered, fmt.Sprintf("%d files of %d are not those that were signed", len(j.Altered), references))
	}
}

// stands reports whether the signature verifies and all that it references is unchanged.
func (j *verification) intact() bool {
	signed, checked := j.Step(StepSignature)
	referenced, compared := j.Step(StepReferences)
	content, _ := j.Step(StepContent)
	return checked && compared && signed == Passed && referenced == Passed && content == Passed
}

// judgeCoverage finds what no reference covers.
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
		j.pass(StepCoverage)
	case appended:
		j.record(StepCoverage, Unknown, CodeAppended, fmt.Sprintf("%d files came with later signatures", len(j.Uncovered)))
	default:
		j.record(StepCoverage, Unknown, CodePartiallyCovered, fmt.Sprintf("%d files are covered by no reference", len(j.Uncovered)))
	}
}
