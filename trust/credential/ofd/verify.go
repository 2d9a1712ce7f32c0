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
func (p *Package) Verify(t sealcheck.Trust) (*Report, error) {
	return p.verify(t, -1, func(int) bool { return true })
}

// verify is Verify for a caller that has verified the value of the signature with index proved, and
// checks its signer itself. It skips the value of each signature that is not wanted. Such a
// signature covers nothing, and its report is incomplete.
func (p *Package) verify(t sealcheck.Trust, proved int, wanted func(index int) bool) (*Report, error) {
	read, err := p.read()
	if err != nil {
		return nil, err
	}

	r := &Report{Metadata: read.metadata, Unsupported: read.unsupported}
	all := make([]*verification, len(read.signatures))
	for i, j := range read.signatures {
		own := *j
		own.Checks = slices.Clip(j.Checks) // so that appending copies them
		if wanted(i) {
			own.Signature.Signature = *j.Verify(t, i == proved)
		}

		all[i] = &own
	}

	// Iterate backwards, because later signatures show which files were appended.
	later := &laterSignatures{covered: make(map[string]bool)}
	for _, j := range slices.Backward(all) {
		if err := p.budget.Charge(len(p.entries), budget.Element); err != nil {
			return nil, err // discard the findings: a step may have stopped early when the budget was exhausted
		}

		j.checkReferences(later, read.lists)
		j.checkCoverage(later, read.unshown)
		later.add(j)
	}

	checkBases(all)
	for _, j := range all {
		r.Signatures = append(r.Signatures, j.Signature)
		if r.Metadata != nil && j.Outcome() == sealcheck.Passed && slices.Contains(j.Covered, r.Metadata.File) {
			r.MetadataCovered = true
		}
	}

	return r, nil
}

// A verification is the working state for one signature.
type verification struct {
	Signature
	p      *Package
	listed listEntry

	xml       *signatureXML
	value     *signedValue
	files     []string // the signature's own files that are well-formed
	valueFile string   // that of the signed value
	sealFile  string   // the seal file among them, or ""
	readable  bool
	whole     bool // see contents.coversAll
}

// read performs steps a and e: it parses the signature and compares it with its Signature.xml.
func (j *verification) read(of *parts) {
	j.ID = j.listed.id
	j.Type = j.listed.kind
	j.File = j.listed.file
	if j.xml = j.p.signatureXML(of, j.File); j.xml.err != nil {
		j.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed, j.xml.err.Error())
		return
	}

	file, found := j.p.Resolve(j.File, j.xml.info.value)
	if !found {
		j.Record(
			sealcheck.StepStructure,
			sealcheck.Failed,
			sealcheck.CodeMalformed,
			"the SignedValue is not in the package",
		)
		return
	}

	if j.value = j.p.signedValue(of, file); j.value.err != nil {
		j.Record(sealcheck.StepStructure, sealcheck.Failed, sealcheck.CodeMalformed, j.value.err.Error())
		return
	}

	j.files = append(j.files, j.File, file)
	j.valueFile = file
	j.readable = true
	content := eseal.NewContent(j.p.budget, j.xml.data)
	content.SetSM3(j.xml.digest)
	j.Signature.Signature = j.value.Over(content, j.xml.info.time)
	if j.Seal != nil {
		j.readSealFile()
		if file, _ := j.p.Resolve("/", j.value.SealSignature.Property); file != j.File {
			j.Defect("propertyInfo does not name the Signature.xml")
		}
	}

	if (j.Seal == nil) == (j.Type == "Seal") {
		j.Defect("the list says type " + quote(j.Type) + ", the signature has form " + j.Form)
	}
}

func (j *verification) readSealFile() {
	if j.xml.info.seal == "" {
		return
	}

	file, found := j.p.Resolve(j.File, j.xml.info.seal)
	if !found {
		j.Record(
			sealcheck.StepSealFile,
			sealcheck.Passed,
			sealcheck.CodeSealMissing,
			"the seal file is not in the package; the embedded seal is used",
		)
		return
	}

	data, _ := j.p.File(file)
	if !bytes.Equal(data, j.Seal.Raw) {
		j.Record(
			sealcheck.StepSealFile,
			sealcheck.Failed,
			sealcheck.CodeSealDiffers,
			"the seal file differs from the embedded seal",
		)
		return
	}

	j.files = append(j.files, file)
	j.sealFile = file
	j.p.digest(file)
	j.Pass(sealcheck.StepSealFile)
}

// checkBases propagates the outcome of a base signature (OFD 2.0, Relative) to the signatures that
// build on it. Additions after the base are acceptable if the later signature is intact and covers
// them.
func checkBases(all []*verification) {
	for _, j := range all {
		if j.listed.relative == "" {
			continue
		}

		outcome := sealcheck.Failed
		for _, base := range all {
			if base != j && base.ID == j.listed.relative {
				outcome = base.Outcome()
				covering, checked := j.Step(sealcheck.StepCoverage)
				if checked && covering == sealcheck.Passed && j.intact() && base.appendedTo() {
					outcome = sealcheck.Passed
				}
			}
		}

		if outcome == sealcheck.Passed {
			j.Pass(sealcheck.StepBase)
			continue
		}

		j.Record(
			sealcheck.StepBase,
			outcome,
			sealcheck.CodeBaseNotGood,
			"the signature that this one builds on did not pass",
		)
	}
}

// quote truncates and quotes untrusted text for a message.
func quote(s string) string { return fmt.Sprintf("%.32q", s) }
