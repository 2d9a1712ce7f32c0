package ofd

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential/ofd/eseal"
)

// An Outcome is how a check ended.
type Outcome int

// The outcomes, the worst last.
const (
	Passed  Outcome = iota
	Unknown         // could not be decided
	Failed
)

// String returns the outcome in lower case.
func (o Outcome) String() string {
	return [...]string{"passed", "unknown", "failed"}[o]
}

// A Step is one of the checks of a signature, in the order of GM/T 0031-2014, 6.2.3, with those that OFD adds.
type Step string

// The steps.
const (
	StepStructure  Step = "structure"   // a: the signature and its seal have a known form
	StepSignature  Step = "signature"   // b: the value verifies under the signer's certificate
	StepSigner     Step = "signer"      // c: the signer's certificate chains to what is trusted, and may sign
	StepTime       Step = "time"        // d: it was in force at the signing time
	StepRevocation Step = "revocation"  // d: it was not revoked before
	StepContent    Step = "content"     // e: the signature is one of this Signature.xml
	StepReferences Step = "references"  // e: each file that is referenced is the one that was signed
	StepCoverage   Step = "coverage"    // the references leave nothing out that is shown
	StepSealMaker  Step = "seal-maker"  // f: the maker's signature, and the maker's certificate
	StepSealTime   Step = "seal-time"   // f: the signing time lies in the seal's validity
	StepSealSigner Step = "seal-signer" // 6.2.2 c: the signer stands in the seal's list
	StepSealFile   Step = "seal-file"   // the seal file beside the signature is the seal in it
	StepTimeStamp  Step = "time-stamp"  // d: a time stamp over the signature value, where it has one
	StepBase       Step = "base"        // the signature that this one builds on is good
)

// A Code says in one of a closed set of words what was found.
type Code string

// The codes.
const (
	CodeMalformed            Code = "malformed"
	CodeUnsupported          Code = "unsupported"
	CodeSignatureInvalid     Code = "signature-invalid"
	CodeAlgorithm            Code = "algorithm-unsupported"
	CodeSignerUnknown        Code = "signer-unknown"        // the signature brings no certificate, and none that is given fits
	CodeCertificate          Code = "certificate-malformed" // a certificate cannot be read
	CodeNotAnchored          Code = "not-anchored"
	CodeNotListed            Code = "not-listed" // it chains to what is trusted, and is not among those that count
	CodeNoAnchors            Code = "no-anchors" // nothing is given to chain to
	CodeMayNotSign           Code = "may-not-sign"
	CodeNotInForce           Code = "not-in-force"
	CodeTimeAbsent           Code = "time-absent"
	CodeTimeFuture           Code = "time-future"
	CodeRevokedBefore        Code = "revoked-before-signing"
	CodeRevokedAfter         Code = "revoked-after-signing"
	CodeCompromisedUnproven  Code = "compromised-unproven" // revoked later for a lost key: the signer writes the signing time
	CodeRevocationUnknown    Code = "revocation-unknown"
	CodeContentDiffers       Code = "content-differs"
	CodeCheckMethod          Code = "check-method-unsupported"
	CodeNoReferences         Code = "no-references"
	CodeReferenceMissing     Code = "reference-missing"
	CodeAltered              Code = "altered"
	CodeAppended             Code = "appended-after-signing"
	CodePartiallyCovered     Code = "partially-covered"
	CodeMakerInvalid         Code = "maker-signature-invalid"
	CodeSealNotInForce       Code = "seal-not-in-force"
	CodeSealExpiredSince     Code = "seal-expired-since"
	CodeCertificateEnded     Code = "certificate-expired-since"
	CodeSignerNotListed      Code = "signer-not-in-seal"
	CodeSignerListUnreadable Code = "signer-list-unreadable"
	CodeSealDiffers          Code = "seal-file-differs"
	CodeSealMissing          Code = "seal-file-missing"
	CodeStamped              Code = "stamped"
	CodeStampNotCounted      Code = "stamp-not-counted" // it cannot be read, or nobody who is trusted made it
	CodeStampInvalid         Code = "stamp-invalid"     // it is one of something else, or its signature does not verify
	CodeBaseNotGood          Code = "base-not-good"
)

// A Check is one finding about one step. A step can have several; the worst counts. A passed check has a code where
// there is something to say.
type Check struct {
	Step    Step
	Outcome Outcome
	Code    Code
	Detail  string // one English clause; no personal data, no text of the file
}

// A Signature is the report on one signature.
type Signature struct {
	ID   string
	Type string // "Seal" or "Sign"
	Form string // "v1", "v4", "v5", "message" (GB/T 35275), "bare"; "" where it could not be read
	File string // the path of its Signature.xml

	Signer      *certs.Certificate // nil where there is none, or it cannot be read
	Seal        *eseal.Seal        // nil where the form has none
	SigningTime trust.Time         // of a time stamp that counts, else as the signer states it; 0: nowhere
	TimeSource  string             // "time-stamp", "signature", "xml", or ""
	Stamped     trust.Time         // the moment of a time stamp that counts; SigningTime is that then; 0: none

	Checks    []Check
	Covered   []string // paths whose references match
	Altered   []string // paths whose references do not match
	Missing   int      // references to nothing
	Uncovered []string // paths of what is shown that no matching reference covers
	Unshown   []string // the like of signature files and OFD.xml: not covered, and shown by nothing
	Defects   []string

	sealed *eseal.Signature // nil in other forms

	// What the verifier of a verdict needs: the exact bytes signed, and the value as r ‖ s.
	Message, Value []byte
}

// Outcome returns the worst outcome of the signature's checks.
func (s *Signature) Outcome() Outcome {
	worst := Passed
	for i := range s.Checks {
		worst = max(worst, s.Checks[i].Outcome)
	}
	return worst
}

// appendedTo reports whether nothing is to be said against the signature but that its document was added to.
func (s *Signature) appendedTo() bool {
	return s.Outcome() == Unknown && !slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Outcome != Passed && c.Code != CodeAppended })
}

// Step returns the worst outcome of one step, and whether the step was checked at all.
func (s *Signature) Step(step Step) (worst Outcome, checked bool) {
	for i := range s.Checks {
		if s.Checks[i].Step == step {
			worst, checked = max(worst, s.Checks[i].Outcome), true
		}
	}
	return worst, checked
}

// Has reports whether a check ended with this code.
func (s *Signature) Has(code Code) bool {
	return slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Code == code })
}

func (s *Signature) record(step Step, o Outcome, code Code, detail string) {
	s.Checks = append(s.Checks, Check{step, o, code, detail})
}

func (s *Signature) pass(step Step) { s.record(step, Passed, "", "") }

func (s *Signature) defect(text string) { s.Defects = append(s.Defects, text) }

// A Report is what Verify found in a package.
type Report struct {
	Signatures []Signature // in the order of the lists
	Metadata   *Metadata   // nil where there is none

	// MetadataCovered says that a signature whose checks all passed covers the file that the metadata is in.
	MetadataCovered bool
	Unsupported     string // what in the package is not read here; "" for nothing
}

// Outcome returns the worst outcome of all signatures. A package without any, or with something that is not supported,
// is not decided.
func (r *Report) Outcome() Outcome {
	worst := Passed
	if len(r.Signatures) == 0 || r.Unsupported != "" {
		worst = Unknown
	}
	for i := range r.Signatures {
		worst = max(worst, r.Signatures[i].Outcome())
	}
	return worst
}
