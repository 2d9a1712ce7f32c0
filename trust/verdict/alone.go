package verdict

import (
	"errors"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// JudgeAlone returns what a credential shows by itself, for somebody who has it at hand and has no
// trust list. c and readErr are the results of formats.ReadAs.
//
// It is Judge under a national list without provinces or roots. Every signer is then unlisted, so
// the result is never Valid, and it is Invalid only if the credential contradicts its own signature.
// RSA is not objected to, because only a real national list can say whether it is granted.
//
// Unlike Judge, it discloses on request what an unlisted signer has signed. A counter must not use
// it, because a page that is shown there passes for a listed issuer's.
func JudgeAlone(c *credential.Credential, readErr error, in Input) *Verdict {
	if readErr != nil {
		return unreadableAlone(readErr, in)
	}

	empty := &national.Document{List: national.List{Policy: national.DefaultPolicy()}}
	in.alone = true
	v := Judge(registry.NewView(registry.View{National: empty}), nil, c, in)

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

// unreadableAlone is Unreadable without the patterns of the trust lists. Only they tell a province's
// own code from other text, so any single line may be one.
func unreadableAlone(err error, in Input) *Verdict {
	v := Unreadable(nil, err, in)
	code, isForeign := errors.AsType[credential.ForeignCodeError](err)
	if !isForeign || len(code.Text()) < pattern.MinCodeBytes || strings.Contains(code.Text(), "\n") {
		return v
	}

	// A number was more likely copied from a licence, so it keeps the advice for that.
	if !v.Has(OnlyANumber) {
		v = newVerdict(in)
		v.Basis = ""
	}

	v.report(CodeMayNeedHome, "")
	return v.conclude()
}

// MatchesOwnSignature reports whether the signer is unlisted, and its signature verifies over the
// content under the certificate that the credential carries. That says nothing about who signed.
// Bytes after the signed revision of a PDF are not considered: see ChangedAfterSealing.
func (v *Verdict) MatchesOwnSignature() bool {
	return v.Claimed != nil && v.Claimed.Signed && !v.contentInDoubt()
}
