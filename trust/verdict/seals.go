package verdict

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// judgeSeals is step 6 for a sealed document.
func (j *judgement) judgeSeals(v *Verdict, issuer *signer) {
	v.markPassed(StepFormat)
	sealTrust := j.sealTrust(issuer)
	sealTrust.JudgeKey = func(k credential.KeyUse) (credential.KeyStatus, string) {
		return j.partyKeyStatus(v, issuer, k)
	}

	for _, f := range j.cred.SealedDocument.CheckSeals(sealTrust) {
		v.report(Finding(f.Code), f.Detail)
	}
}

// judgeNamedSealMakers judges the makers of seals that a copy only names: the seal of its original,
// and the seal of a printout.
func (j *judgement) judgeNamedSealMakers(v *Verdict, issuer *signer) {
	for _, seal := range j.cred.Seals {
		status, detail := j.partyKeyStatus(v, issuer, credential.KeyUse{
			Role:        credential.RoleSealMaker,
			Certificate: seal.Maker,
			UsedAt:      seal.CreatedAt,
		})
		if code := status.MakerFinding(); code != "" {
			v.report(Finding(code), detail)
		}
	}
}

// withTimestamp returns the judgement to use for issuer. A trusted timestamp replaces the stated
// time of issue in steps 3 to 6.
func (j *judgement) withTimestamp(issuer *signer) *judgement {
	if j.cred.SealedDocument == nil {
		return j
	}

	stampedAt := j.cred.SealedDocument.StampedAt(func() credential.SealTrust { return j.sealTrust(issuer) })
	if stampedAt == 0 {
		return j
	}

	clone := *j
	clone.issuedAt = stampedAt
	clone.isTimestamped = true
	clone.isIssueTimeAssumed = false
	return &clone
}

// sealTrust lets the checks of a document ask about its timestamps. The anchors of the issuer's
// province decide. judgeSeals adds JudgeKey for the other keys.
func (j *judgement) sealTrust(issuer *signer) credential.SealTrust {
	return credential.SealTrust{
		Now:            j.input.Now,
		MaxClockSkew:   j.skew,
		SignatureCache: issuer.province.SignatureCache(),
		AllowRSA:       issuer.province.Entry.MayUseAlgorithm(certs.RS256),
		FindTimestamper: func(stampedAt trust.Time, isNamed func(*certs.Certificate) bool) *certs.Certificate {
			return j.findTimestamper(issuer, stampedAt, isNamed)
		},
	}
}

// HasSealProblem reports whether a finding speaks against the issuer's seal or its timestamp, or
// leaves the seal undecided.
func (v *Verdict) HasSealProblem() bool {
	return slices.ContainsFunc(v.Reasons, func(r Reason) bool { return r.isAboutSeal() && r.Outcome != Passed })
}

// HasFailedSeal is like HasSealProblem, but is false for a seal that is only undecided.
func (v *Verdict) HasFailedSeal() bool {
	return slices.ContainsFunc(v.Reasons, func(r Reason) bool { return r.isAboutSeal() && r.Outcome == Failed })
}

func (r Reason) isAboutSeal() bool {
	return strings.HasPrefix(string(r.Finding), "seal-") || r.Finding == TimestampInvalid
}
