package verdict

import (
	"errors"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// JudgeStandalone judges a credential by its content alone, for a user who has the credential but
// no trust list. cred and readErr are the results of formats.ReadAs.
//
// It is equivalent to Judge under a national list without provinces or roots. Every signer is then
// unlisted, so the result is never Valid. It is Invalid if the credential contradicts its own
// signature or seal, or if its own dates rule it out. A step that needs a list is Skipped. RSA
// causes no finding, because only a real national list can say whether it is granted.
//
// Unlike Judge, it discloses on request what an unlisted signer has signed. A counter must not use
// it, because a page that is shown there would be taken to come from a listed issuer.
//
// Most programs should call package sealedfile instead, which reduces the verdict to one outcome.
func JudgeStandalone(cred *credential.Credential, readErr error, input Input) *Verdict {
	if readErr != nil {
		return judgeStandaloneReadError(readErr, input)
	}

	emptyList := &national.Document{List: national.List{Policy: national.DefaultPolicy()}}
	input.isStandalone = true
	v := Judge(registry.NewView(registry.View{National: emptyList}), nil, cred, input)

	// The issuer may well be enrolled, so the message must not deny it. The code stays the same.
	for i, r := range v.Reasons {
		if r.Finding == IssuerNotEnrolled {
			v.Reasons[i] = NoListAsked.Reason()
		}
	}

	if check := &v.Checks[StepSignature-1]; check.Code == issuerNotEnrolled.Code {
		check.Detail = ""
	}

	return v
}

// judgeStatedDates applies the rules of steps 3, 6 and 7 that compare the credential's own dates. A
// node applies them only to a listed issuer, because reading the tags of a stranger's file is costly.
func (j *unlistedJudgement) judgeStatedDates() {
	v := j.verdict
	if signer := j.signerCert; signer != nil && !j.hasTimestampWithin(signer.NotBefore, signer.NotAfter) {
		j.judgeCertificatePeriod(signer, j.issuedAt)
	}

	if original := j.cred.Original; original != nil {
		j.judgeCertificatePeriod(original.Signer, original.IssuedAt)
	}

	j.judgePresentationLifetime(v)
	j.judgePeriod(v, licenceOf(j.cred, new(list.Anchor)))
	j.judgeDates(v)
}

// judgeCertificatePeriod never fails the credential. A node judges a listed key by its listed
// certificates, and one of those may have been in force.
func (j *unlistedJudgement) judgeCertificatePeriod(signer *certs.Certificate, signedAt trust.Time) {
	use := &keyUse{signingContext: signingContext{signedAt: signedAt}, path: []*certs.Certificate{signer}}
	trialVerdict := newVerdict(j.input)
	j.judgeValidityPeriod(trialVerdict, use, signer, 0)
	for _, r := range trialVerdict.Reasons {
		finding := r.Finding
		if finding == CertificateNotInForce {
			finding = RenewalNotChecked
		}

		j.verdict.reportOnce(finding, r.Detail)
	}
}

// judgeStandaloneReadError is like JudgeReadError, without the patterns of the trust lists. Only
// those patterns distinguish a province's own code from other text, so any single line may be such
// a code.
func judgeStandaloneReadError(err error, input Input) *Verdict {
	v := JudgeReadError(nil, err, input)
	code, isForeign := errors.AsType[credential.ForeignCodeError](err)
	if !isForeign || len(code.Text()) < pattern.MinCodeBytes || strings.Contains(code.Text(), "\n") {
		return v
	}

	// A number was more likely copied from a licence, so it keeps the advice for numbers.
	if !v.HasFinding(OnlyANumber) {
		v = newVerdict(input)
		v.Basis = ""
	}

	v.report(CodeMayNeedHome, "")
	return v.conclude()
}

// SignedPartMatchesSignature reports whether the signer is unlisted, and its signature verifies under
// the certificate that the credential carries, with an algorithm that is not weak.
//
// The file may nevertheless be forged: the result is also true for a copied seal, and for a PDF whose
// page was replaced in a later revision. To ask whether a file is intact, use package sealedfile.
func (v *Verdict) SignedPartMatchesSignature() bool {
	return v.Claimed != nil && v.Claimed.Signed && !v.isContentInDoubt()
}
