package ofd

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// Verify checks each signature and reads the metadata. Problems with a signature appear in the report. The error is a budget error, or
// a trust.Refusal if the entry file or a signature list cannot be parsed.
func (p *Package) Verify(t Trust) (*Report, error) {
	t.budget = p.budget
	read, err := p.read()
	if err != nil {
		return nil, err
	}
	r := &Report{Metadata: read.metadata, Unsupported: read.unsupported}
	all := make([]*verification, len(read.signatures))
	for i, j := range read.signatures {
		own := *j // its slices are clipped, so appending copies them
		own.run(&t, t.proved == i+1)
		all[i] = &own
	}
	// Iterate backwards, because later signatures show which files were appended.
	later := &laterSignatures{covered: make(map[string]bool)}
	for _, j := range slices.Backward(all) {
		if err := p.budget.Take(len(p.entries), budget.Element); err != nil {
			return nil, err // discard the findings: a step may have stopped early when the budget was exhausted
		}
		j.checkReferences(later, read.lists)
		j.checkCoverage(later, read.unshown)
		later.add(j)
	}
	checkBases(all)
	for _, j := range all {
		r.Signatures = append(r.Signatures, j.Signature)
		if r.Metadata != nil && j.Outcome() == Passed && slices.Contains(j.Covered, r.Metadata.File) {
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
}

// read performs step a: it parses the signature.
func (j *verification) read(of *parts) {
	j.ID, j.Type, j.File = j.listed.id, j.listed.kind, j.listed.file
	if j.xml = j.p.signatureXML(of, j.File); j.xml.err != nil {
		j.record(StepStructure, Failed, CodeMalformed, j.xml.err.Error())
		return
	}
	file, found := j.p.Resolve(j.File, j.xml.info.value)
	if !found {
		j.record(StepStructure, Failed, CodeMalformed, "the SignedValue is not in the package")
		return
	}
	if j.value = j.p.signedValue(of, file); j.value.err != nil {
		j.record(StepStructure, Failed, CodeMalformed, j.value.err.Error())
		return
	}
	j.files, j.valueFile = append(j.files, j.File, file), file
	j.readable = true
	for _, d := range j.value.Defects() {
		j.defect(string(d))
	}
	j.SigningTime, j.TimeSource = j.xml.info.time, "xml"
	switch v := j.value; {
	case v.Sealed != nil:
		j.Form, j.Seal, j.sealed = fmt.Sprintf("v%d", v.Sealed.Version), v.Sealed.Seal, v.Sealed
		j.setTime(v.Sealed.Time)
		for _, d := range slices.Concat(j.Seal.Defects, j.Seal.MakerDefects()) {
			j.defect("seal: " + string(d))
		}
		j.readSealFile()
	case v.Message != nil:
		j.Form = "message"
		j.setTime(v.Message.Time)
	default:
		j.Form = "bare"
	}
	if j.SigningTime == 0 {
		j.TimeSource = ""
	}
	if (j.Seal == nil) == (j.Type == "Seal") {
		j.defect("the list says type " + quote(j.Type) + ", the signature has form " + j.Form)
	}
	j.pass(StepStructure)
	j.readExtensions()
}

// readExtensions reports every critical extension as unsupported, because this package implements none.
func (j *verification) readExtensions() {
	if j.Seal == nil {
		return
	}
	for _, x := range slices.Concat(j.Seal.Extensions, j.value.Sealed.Extensions) {
		if x.Critical {
			j.record(StepStructure, Unknown, CodeUnsupported, "critical extension "+quote(x.ID))
		}
	}
}

// eightHours is the error of a China time that is mislabelled as UTC.
const (
	eightHours = trust.Time(8 * 3600)
	timeSlack  = trust.Time(5 * 60) // the two times of a signature are not written simultaneously
)

// setTime prefers the time in the signed value to the time in the XML. It reports a defect unless they differ by about 0 or 8 hours.
func (j *verification) setTime(own trust.Time) {
	if own == 0 {
		return
	}
	j.SigningTime, j.TimeSource = own, "signature"
	if j.xml.info.time == 0 {
		return
	}
	difference := j.xml.info.time - own
	for _, allowed := range []trust.Time{0, eightHours, -eightHours} {
		if difference-allowed <= timeSlack && allowed-difference <= timeSlack {
			return
		}
	}
	j.defect("SignatureDateTime and the signed time differ")
}

func (j *verification) readSealFile() {
	if j.xml.info.seal == "" {
		return
	}
	file, found := j.p.Resolve(j.File, j.xml.info.seal)
	if !found {
		j.record(StepSealFile, Passed, CodeSealMissing, "the seal file is not in the package; the embedded seal is used")
		return
	}
	data, _ := j.p.File(file)
	if !bytes.Equal(data, j.Seal.Raw) {
		j.record(StepSealFile, Failed, CodeSealDiffers, "the seal file differs from the embedded seal")
		return
	}
	j.files, j.sealFile = append(j.files, file), file
	j.p.digest(file)
	j.pass(StepSealFile)
}

// run performs the parts of steps b to f that depend on trust. If proved is set, the caller has verified the signature value and
// performs steps c and d itself.
func (j *verification) run(t *Trust, proved bool) {
	if !j.readable || t.budget.Err() != nil {
		return
	}
	j.checkStamp(t)
	if j.Signer == nil {
		j.findSigner(t)
	}
	if j.Signer != nil {
		verify := j.value.Verify
		if proved {
			verify = j.value.CheckAlgorithm
		} else if t.budget.Verify(len(j.Message)) != nil {
			return
		}
		switch err := verify(j.Signer, j.xml.data); err {
		case nil:
			j.pass(StepSignature)
		case eseal.ErrAlgorithm:
			j.record(StepSignature, Unknown, CodeAlgorithm, err.Error())
		default:
			j.record(StepSignature, Failed, CodeSignatureInvalid, err.Error())
		}
		if !proved { // otherwise the verdict checks the signer
			t.checkSigner(&j.Signature)
		}
	}
	if j.Seal != nil {
		j.checkSeal(t)
	}
}

// checkContent performs step e: it checks that the signature covers this Signature.xml.
func (j *verification) checkContent() {
	switch v := j.value; {
	case v.Sealed != nil:
		if !bytes.Equal(v.Sealed.DataHash, j.xml.digest[:]) {
			j.record(StepContent, Failed, CodeContentDiffers, "dataHash is not the SM3 of the Signature.xml")
			return
		}
		if file, _ := j.p.Resolve("/", v.Sealed.Property); file != j.File {
			j.defect("propertyInfo does not name the Signature.xml")
		}
	case v.Message != nil:
		if j.p.budget.Take(len(j.xml.data)+len(v.Message.Content), budget.Byte) != nil {
			return
		}
		if err := v.Message.CheckContent(j.xml.data); err != nil {
			j.record(StepContent, Failed, CodeContentDiffers, err.Error())
			return
		}
	}
	j.pass(StepContent) // a bare signature covers the XML directly, which step b checks
}

// setCertificates records the embedded signer and maker certificates and their defects.
func (j *verification) setCertificates() {
	if j.value.signer != nil {
		j.setSigner(j.value.signer)
	}
	if j.value.maker != nil {
		j.certificateDefects("maker: ", j.value.maker)
		if datedBefore(j.Seal, j.value.maker.Certificate) {
			j.defect("seal: dated before its maker's certificate begins")
		}
	}
}

func (j *verification) setSigner(c *certificate) {
	j.Signer = c.Certificate
	j.certificateDefects("signer: ", c)
	if m := j.value.Message; m != nil && !m.NamesExactly(c.Certificate) {
		j.defect(string(eseal.IssuerRewritten))
	}
}

func (j *verification) certificateDefects(whose string, c *certificate) {
	for _, d := range c.defects {
		j.defect(whose + d)
	}
}

// findSigner searches t.Signers for the signer of a signature without an embedded certificate.
func (j *verification) findSigner(t *Trust) {
	if j.value.unreadable {
		j.record(StepSigner, Failed, CodeCertificate, "the signer's certificate cannot be read")
		return
	}
	for i, c := range t.Signers {
		if i == maxSigners {
			break
		}
		if j.value.Message != nil && !j.value.Message.IsSigner(c) {
			continue
		}
		if t.budget.Verify(len(j.Message)) != nil {
			return
		}
		if j.value.Verify(c, j.xml.data) == nil {
			j.setSigner(newCertificate(c))
			return
		}
	}
	j.record(StepSigner, Unknown, CodeSignerUnknown, "the signature has no certificate, and no given certificate matches")
}

// checkSeal performs step f and 6.2.2 c.
func (j *verification) checkSeal(t *Trust) {
	maker := j.value.maker
	if t.budget.Verify(2*len(j.Seal.Raw)) != nil { // hashed for the cache key and again for the signature
		return
	}
	if maker == nil {
		j.record(StepSealMaker, Failed, CodeCertificate, "the certificate of the seal's maker cannot be read")
	} else {
		var err error
		t.Checks.Seal(sha256.Sum256(j.Seal.Raw), maker.Certificate, func() bool {
			err = j.Seal.VerifyMaker(maker.Certificate)
			return err == nil
		})
		switch err {
		case nil:
			j.pass(StepSealMaker)
		case eseal.ErrAlgorithm:
			j.record(StepSealMaker, Unknown, CodeAlgorithm, err.Error())
		default:
			j.record(StepSealMaker, Failed, CodeMakerInvalid, "the seal's own signature does not verify")
		}
		t.checkMaker(&j.Signature, maker.Certificate)
	}
	switch at := j.SigningTime; {
	case at == 0:
		j.record(StepSealTime, Unknown, CodeTimeAbsent, "neither the signature nor its XML states a time")
	case at < j.Seal.From || at > j.Seal.Until:
		j.record(StepSealTime, Failed, CodeSealNotInForce, fmt.Sprintf("the seal is valid from %s to %s, signed %s", j.Seal.From, j.Seal.Until, at))
	case t.Now > j.Seal.Until:
		j.record(StepSealTime, Passed, CodeSealExpiredSince, fmt.Sprintf("the seal expired %s, signed %s", j.Seal.Until, at))
	default:
		j.pass(StepSealTime)
	}
	switch allowed, known := j.Seal.Allows(j.value.Sealed.Signer); {
	case allowed:
		j.pass(StepSealSigner)
	case !known:
		j.record(StepSealSigner, Unknown, CodeSignerListUnreadable, "the seal lists its signers by digests other than SM3")
	default:
		j.record(StepSealSigner, Failed, CodeSignerNotListed, "the seal does not list the signer's certificate")
	}
}

// checkBases propagates the outcome of a base signature (OFD 2.0, Relative) to the signatures that build on it. Additions after the
// base are acceptable if the later signature is intact and covers them.
func checkBases(all []*verification) {
	for _, j := range all {
		if j.listed.relative == "" {
			continue
		}
		outcome := Failed
		for _, base := range all {
			if base != j && base.ID == j.listed.relative {
				outcome = base.Outcome()
				if covering, checked := j.Step(StepCoverage); checked && covering == Passed && j.intact() && base.appendedTo() {
					outcome = Passed
				}
			}
		}
		if outcome == Passed {
			j.pass(StepBase)
			continue
		}
		j.record(StepBase, outcome, CodeBaseNotGood, "the signature that this one builds on did not pass")
	}
}

// quote truncates and quotes untrusted text for a message.
func quote(s string) string { return fmt.Sprintf("%.32q", s) }
