package sealcheck

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// An Outcome is the result of a check.
type Outcome int

// Outcomes, from best to worst.
const (
	Passed  Outcome = iota
	Unknown         // could not be decided
	Failed
)

// String returns the outcome in lower case.
func (o Outcome) String() string {
	return [...]string{"passed", "unknown", "failed"}[o]
}

// A Step is a check on a signature. Steps follow GM/T 0031-2014, 6.2.3, with additions that the
// formats record.
type Step string

// Steps. The letters refer to the items of 6.2.3.
const (
	StepStructure  Step = "structure"   // a: the signature and its seal have a known form
	StepSignature  Step = "signature"   // b: the value verifies under the signer's certificate
	StepSigner     Step = "signer"      // c, d: the signer's key could sign at the signing time
	StepTime       Step = "time"        // d: the signing time is known and has passed
	StepContent    Step = "content"     // e: the signature covers these bytes
	StepReferences Step = "references"  // e: all referenced files are unchanged
	StepCoverage   Step = "coverage"    // the references cover all displayed files
	StepSealMaker  Step = "seal-maker"  // f: the maker's signature, and the maker's certificate
	StepSealTime   Step = "seal-time"   // f: the seal was in force at the signing time
	StepSealSigner Step = "seal-signer" // 6.2.2 c: the seal lists the signer
	StepSealFile   Step = "seal-file"   // the seal file equals the embedded seal
	StepTimestamp  Step = "time-stamp"  // d: the optional timestamp over the signature value
	StepBase       Step = "base"        // the signature that this one builds on is good
)

// A Code identifies a finding.
type Code string

// Finding codes.
const (
	CodeMalformed            Code = "malformed"
	CodeUnsupported          Code = "unsupported"
	CodeSignatureInvalid     Code = "signature-invalid"
	CodeAlgorithmUnsupported Code = "algorithm-unsupported"
	// The signature has no embedded certificate, and none of TrustOptions.CandidateSigners matches.
	CodeSignerUnknown Code = "signer-unknown"
	// A certificate cannot be read.
	CodeCertificateMalformed Code = "certificate-malformed"
	// For this code and the next four, see credential.KeyStatus.
	CodeKeyUnusual             Code = "key-unusual"
	CodeKeyCRLUnavailable      Code = "key-crl-unavailable"
	CodeKeyUndecided           Code = "key-undecided"
	CodeKeyLapsed              Code = "key-lapsed"
	CodeKeyBarred              Code = "key-barred"
	CodeTimeAbsent             Code = "time-absent"
	CodeTimeFuture             Code = "time-future"
	CodeContentDiffers         Code = "content-differs"
	CodeCheckMethodUnsupported Code = "check-method-unsupported"
	CodeCheckMethodWeak        Code = "check-method-weak"
	CodeNoReferences           Code = "no-references"
	CodeReferenceMissing       Code = "reference-missing"
	CodeAltered                Code = "altered"
	CodeAppendedAfterSigning   Code = "appended-after-signing"
	CodePartiallyCovered       Code = "partially-covered"
	CodeMakerSignatureInvalid  Code = "maker-signature-invalid"
	CodeSealNotInForce         Code = "seal-not-in-force"
	// the seal was not in force, by at most credential.TimeZoneSkew
	CodeTimeZoneUnclear      Code = "time-zone-unclear"
	CodeSealExpiredSince     Code = "seal-expired-since"
	CodeSignerNotListed      Code = "signer-not-in-seal"
	CodeSignerListUnreadable Code = "signer-list-unreadable"
	CodeSealFileDiffers      Code = "seal-file-differs"
	CodeSealFileMissing      Code = "seal-file-missing"
	CodeStamped              Code = "stamped"
	CodeStampNotCounted      Code = "stamp-not-counted" // malformed, or from an untrusted authority
	CodeStampInvalid         Code = "stamp-invalid"     // wrong imprint or invalid signature
	CodeBaseNotGood          Code = "base-not-good"
)

// A Check is a finding about a step. If a step has several, the worst applies. A passed check may
// have an informational code.
type Check struct {
	Step    Step
	Outcome Outcome
	Code    Code
	Detail  string // one English clause; no personal data, no text of the file
}

// A Signature is the report on one signature.
type Signature struct {
	Form string // "v1", "v4", "v5", "message" (GB/T 35275) or "bare"; "" if malformed

	Signer      *certs.Certificate // nil if absent or malformed
	Seal        *eseal.Seal        // nil if the form has no seal
	SigningTime trust.Time         // from a trusted timestamp, otherwise as claimed by the signer; 0 if unknown
	TimeSource  string             // "time-stamp", "signature", "document", or ""
	StampedAt   trust.Time         // time of a trusted timestamp; 0 if none

	Checks  []Check
	Defects []string

	// Examination is set if the algorithm is never accepted. StepSignature is then Unknown.
	Examination credential.Examination

	ParsedValue *Value // nil if the value is malformed; the only check then says why
	signedData  eseal.SignedData

	// Message is the exact signed bytes, and Value is the signature: r ‖ s for SM2, otherwise as
	// encoded. Message is nil if a PDF's range is signed directly.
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

// StepOutcome returns the worst outcome of one step, and whether the step was checked at all.
func (s *Signature) StepOutcome(step Step) (worst Outcome, checked bool) {
	for i := range s.Checks {
		if s.Checks[i].Step == step {
			worst = max(worst, s.Checks[i].Outcome)
			checked = true
		}
	}

	return worst, checked
}

// HasCode reports whether any check has this code.
func (s *Signature) HasCode(code Code) bool {
	return slices.ContainsFunc(s.Checks, func(c Check) bool { return c.Code == code })
}

// IsWaitingForCRL reports whether a CRL for one of the signature's keys is unavailable, and nothing
// else is wrong except that the document may have been extended after signing.
func (s *Signature) IsWaitingForCRL() bool {
	isOtherProblem := func(c Check) bool {
		return c.Outcome != Passed && c.Code != CodeKeyCRLUnavailable && c.Code != CodeAppendedAfterSigning
	}

	return s.HasCode(CodeKeyCRLUnavailable) && !slices.ContainsFunc(s.Checks, isOtherProblem)
}

// HasUnacceptedCheckMethod reports whether the references use a digest that cannot cover a file.
func (s *Signature) HasUnacceptedCheckMethod() bool {
	return s.HasCode(CodeCheckMethodUnsupported) || s.HasCode(CodeCheckMethodWeak)
}

// Record adds a finding.
func (s *Signature) Record(step Step, outcome Outcome, code Code, detail string) {
	s.Checks = append(s.Checks, Check{step, outcome, code, detail})
}

// RecordPass records that a step passed.
func (s *Signature) RecordPass(step Step) { s.Record(step, Passed, "", "") }

// RecordDefect records a tolerated deviation.
func (s *Signature) RecordDefect(text string) { s.Defects = append(s.Defects, text) }
