package sealedfile

import (
	"slices"

	"github.com/hutong-project/hutong/trust/verdict"
)

// An Outcome is the overall answer for a file. Accept only [Intact]: the zero value means that no check
// was completed, and later releases may add values.
type Outcome string

// The outcomes. If several apply, a file gets the first of them.
const (
	// NotRead means that the input is unsigned, unreadable or not a credential.
	NotRead Outcome = "not-read"
	// Indeterminate means that the input has no signature that can be checked, for example because
	// another program saved the file again, or because it is the text of a QR code.
	Indeterminate Outcome = "indeterminate"
	// Altered means that signed content was changed, or that the signature is forged.
	Altered Outcome = "altered"
	// Expired means that the only failed check is that of the expiry date in the signed fields.
	Expired Outcome = "expired"
	// Invalid means that the file fails a check of its seal or dates. For example, the signer is not
	// among those whom the seal lists.
	Invalid Outcome = "invalid"
	// Unconfirmed means that some content is not signed, such as a page that was replaced in a later
	// revision of a PDF, or that the signature's algorithm is not supported.
	Unconfirmed Outcome = "unconfirmed"
	// NoChain means that [Options.Roots] do not confirm the first signer.
	NoChain Outcome = "no-chain"
	// SignedAgain means that a later signer with a different key may have changed the content.
	SignedAgain Outcome = "signed-again"
	// Weak means that the signature matches, but is too weak to rule out a forgery.
	Weak Outcome = "weak"
	// Intact means that the first signer's signature covers the whole content, and that no check failed.
	// A check that could not be completed is in [Result.NotChecked].
	Intact Outcome = "intact"
)

// outcomeOf ranks the findings. r is nil if the input has no readable signature.
func outcomeOf(v *verdict.Verdict, r *Report) Outcome {
	switch {
	case r == nil && v.Result == verdict.NotRead:
		return NotRead
	case r == nil && v.Result == verdict.Invalid:
		return Invalid
	case r == nil:
		return Indeterminate
	case r.Integrity == ContentAltered:
		return Altered
	case isOnlyExpired(v):
		return Expired
	case v.Result == verdict.Invalid:
		return Invalid
	case r.Chain != nil && !r.Chain.Confirmed:
		return NoChain
	case r.Integrity == ContentSignedAgain:
		return SignedAgain
	case r.Integrity == ContentWeaklySigned:
		return Weak
	case r.Integrity == ContentUnchanged:
		return Intact
	}

	return Unconfirmed
}

// isOnlyExpired reports whether v is invalid, and only because a stated expiry date has passed.
func isOnlyExpired(v *verdict.Verdict) bool {
	return v.Result == verdict.Invalid && !slices.ContainsFunc(v.Reasons, func(r verdict.Reason) bool {
		return r.Outcome == verdict.Failed && r.Finding != verdict.Expired && r.Finding != verdict.CopyEnded
	})
}

// An Aspect is something that [Check] may be unable to check.
type Aspect string

// The aspects. Only a node can check Revocation, RightToIssue and SealMaker.
const (
	Revocation     Aspect = "revocation"      // of the credential, its seal and its certificates
	RightToIssue   Aspect = "right-to-issue"  // whether the signer may issue such credentials
	SignerIdentity Aspect = "signer-identity" // whether the signer's name is true; see [Options.Roots]
	SealMaker      Aspect = "seal-maker"      // whether an authorized maker created the seal
	ExpiryDate     Aspect = "expiry-date"     // no signed field states it; it may be printed on the page
)

// The aspects that only unusual files have. `hutong verify` prints a warning for each of them.
const (
	// SealOwner means that the seal could not be checked, so it may have been copied from another file.
	SealOwner Aspect = "seal-owner"
	// OtherSignatures means that a co-signer's signature is missing or could not be checked.
	OtherSignatures Aspect = "other-signatures"
	// CertificatePeriod means that the signer's certificate was not in force at the signing time. A node
	// rejects the file, unless it knows a renewal of that certificate.
	CertificatePeriod Aspect = "certificate-period"
	// SurroundingContent means that the sealed file was found inside something else, which is not signed.
	SurroundingContent Aspect = "surrounding-content"
)

func uncheckedAspects(v *verdict.Verdict, r *Report) []Aspect {
	aspects := []Aspect{Revocation, RightToIssue}
	if r == nil {
		return append(aspects, SignerIdentity, SealMaker, ExpiryDate)
	}

	addIf := func(applies bool, aspect Aspect) {
		if applies {
			aspects = append(aspects, aspect)
		}
	}

	addIf(r.Chain == nil, SignerIdentity)
	addIf(v.Claimed != nil && v.Claimed.Seal != "", SealMaker)
	addIf(v.Credential.Expires.IsZero() && !v.Credential.Permanent, ExpiryDate)
	addIf(v.HasSealProblem() && !v.HasFailedSeal(), SealOwner)
	addIf(v.HasFinding(verdict.OtherSignatureOpen), OtherSignatures)
	addIf(r.CertificateNotInForce, CertificatePeriod)
	addIf(v.HasFinding(verdict.PartJudged), SurroundingContent)
	return aspects
}
