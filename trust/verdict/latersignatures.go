package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
)

// This file implements the rule for the later signatures of a sealed file, OFD or PDF
// (docs/formats/signed-values.md).

// uncoveredContentFindings lists the findings against one of the issuer's signatures that a later
// signature removes by covering more of the file.
var uncoveredContentFindings = []Finding{
	ContentNotCovered, ContentAppended, OtherSignatureOpen, OtherSignatureCRLUnavailable,
}

// judgeSignatures returns cred as covered by its issuer's last signature, and the verdict on that
// revision.
//
// The issuer is the authority that signed first. A later signature is the issuer's if its key is
// listed for that authority, and a verdict under it adds no finding to the verdict under the
// previous signature. Any other signature covers nothing and is only noted, because anybody can add
// one. The findings against the issuer's first signature remain.
//
// A bare file has a range for each signature, and several authorities may list one key. Only a
// statement about a range says which of them has signed. So two signatures are compared for the
// range of the later signature, and the first statement decides the issuer for all signatures that
// follow.
func judgeSignatures(
	view *registry.View,
	statusReader registry.StatusReader,
	cred *credential.Credential,
	input Input,
) (*credential.Credential, *Verdict) {
	firstVerdict := judgeOneSignature(view, statusReader, cred, input)
	if cred == nil || len(cred.LaterSigners) == 0 || firstVerdict.Credential == nil {
		return cred, firstVerdict
	}

	// rejudgeForRange returns v, the verdict on revision, as it would be if that revision's
	// signature had the range, the tags and the signed identifier of laterRevision.
	rejudgeForRange := func(laterRevision *credential.Credential, revision credential.Credential, v *Verdict) *Verdict {
		input := input
		input.isIdentifierSignedLater = hasUnsignedIdentifier(&revision) && !hasUnsignedIdentifier(laterRevision)
		hasSameRange := revision.File == laterRevision.File && revision.Tags == laterRevision.Tags
		if hasSameRange && !input.isIdentifierSignedLater {
			return v
		}

		revision.File = laterRevision.File
		revision.Tags = laterRevision.Tags
		return judgeOneSignature(view, statusReader, &revision, input)
	}

	j := judgement{view: view, statusReader: statusReader, input: input, validAt: input.validAt()}
	firstStatedVerdict := verdictIfStated(cred, firstVerdict)
	lastRevision := cred
	lastVerdict := firstVerdict
	ignoredCount := len(cred.LaterSigners)
	awaitingCRLCount := 0
	var problems []string
	var pending *pendingSignature
	cred.WithLastIssuerSignature(func(nextRevision *credential.Credential) bool {
		if nextRevision.Signer.KeyID() != cred.Signer.KeyID() && !j.shareAuthority(cred, nextRevision) {
			return false
		}

		v := judgeOneSignature(view, statusReader, nextRevision, input)
		mayBeOtherIssuer := firstStatedVerdict != nil && !sameSoleIssuer(firstStatedVerdict, v)
		firstStatedVerdict = cmp.Or(firstStatedVerdict, verdictIfStated(nextRevision, v))
		newReasons := v.problemsNotIn(rejudgeForRange(nextRevision, *lastRevision, lastVerdict))
		if isCRLTheOnlyProblem(newReasons) && !mayBeOtherIssuer {
			awaitingCRLCount++
			pending = &pendingSignature{
				verdict:   v,
				endsPDF:   hasTrailingBytes(lastRevision) && !hasTrailingBytes(nextRevision),
				crlDetail: newReasons[0].Detail,
			}
		}

		if len(newReasons) > 0 {
			problems = append(problems, string(newReasons[0].Finding))
			return false
		}

		if mayBeOtherIssuer {
			return false
		}

		v.copyCRLNote(lastVerdict)
		pending = nil
		lastRevision = nextRevision
		lastVerdict = v
		ignoredCount--
		return true
	})

	lastVerdict.mergeProblems(rejudgeForRange(lastRevision, *cred, firstVerdict).Reasons, "the first signature: %s",
		uncoveredContentFindings...)
	if pending != nil {
		lastVerdict.reportPendingSignature(pending)
	}

	if ignoredCount > 0 {
		detail := fmt.Sprintf("%d of %d later signatures", ignoredCount, len(cred.LaterSigners))
		if len(problems) > 0 {
			detail = fmt.Sprintf("%d of %d later signatures; under a key of the issuer: %s",
				ignoredCount, len(cred.LaterSigners), strings.Join(slices.Compact(problems), ", "))
		}

		lastVerdict.report(LaterSignature, detail)
		lastVerdict.laterSignaturesAwaitCRL = awaitingCRLCount == ignoredCount
	}

	lastSigner := cred.LaterSigners[len(cred.LaterSigners)-1]
	if lastVerdict.Claimed != nil && lastSigner != nil && lastSigner.KeyID() != cred.Signer.KeyID() {
		lastVerdict.Claimed.LastSigner = sanitizeText(lastSigner.DisplayName())
	}

	return lastRevision, lastVerdict.conclude()
}

// sameSoleIssuer reports whether both verdicts name the same issuer, and neither has a second
// issuer.
func sameSoleIssuer(a, b *Verdict) bool {
	return sameIssuer(a, b) && !a.HasFinding(SeveralIssuers) && !b.HasFinding(SeveralIssuers)
}

// verdictIfStated returns v, the verdict on c, if c is a bare file and an authority that lists its
// key has stated something about it. Otherwise it returns nil.
func verdictIfStated(c *credential.Credential, v *Verdict) *Verdict {
	keyIsListed := v.Issuer != nil || v.HasFinding(IssuersDisagree)
	if c.IsFileWithoutIdentifier() && keyIsListed && !hasNoFileStatus(v) {
		return v
	}

	return nil
}

// findListedSigners returns the anchors that cover the signer of c. When it chooses among a
// platform's authorities, it includes the authorities of extraSigners. It does not verify any
// signature in the file.
func (j *judgement) findListedSigners(c *credential.Credential, extraSigners []signer) []signer {
	signerJudgement := *j
	signerJudgement.cred = c
	signerJudgement.initTimes()

	search := signerJudgement.newSignerSearch(c)
	search.assumeSignatureValid = true
	search.chooseAuthorities = func(p *registry.Province, candidates registry.AnchorSearch) []string {
		authorities := signerJudgement.chooseAuthorities(p, candidates)
		if len(authorities) == 0 {
			return nil // try all authorities
		}

		for _, s := range extraSigners {
			authorities = append(authorities, s.anchor.Authority)
		}

		return authorities
	}

	signers, _, _ := search.findSigners()
	return signers
}

// shareAuthority reports whether one province lists the signers of both a and b for one authority.
// Either key may be a platform's, so each is also looked up under the authorities of the other.
func (j *judgement) shareAuthority(a, b *credential.Credential) bool {
	signersOfB := j.findListedSigners(b, j.findListedSigners(a, nil))
	signersOfA := j.findListedSigners(a, signersOfB)
	return slices.ContainsFunc(
		signersOfA,
		func(s signer) bool { return slices.ContainsFunc(signersOfB, s.sameAuthority) },
	)
}

// problemsNotIn returns the reasons of v that did not pass and whose findings other does not have.
func (v *Verdict) problemsNotIn(other *Verdict) []Reason {
	return slices.DeleteFunc(slices.Clone(v.Reasons), func(r Reason) bool {
		return r.Outcome == Passed || other.HasFinding(r.Finding)
	})
}

// mergeProblems reports the findings in reasons that did not pass, unless v already has them or
// they are listed in except. format must contain one %s, for the detail.
func (v *Verdict) mergeProblems(reasons []Reason, format string, except ...Finding) {
	for _, r := range reasons {
		if r.Outcome != Passed && !v.HasFinding(r.Finding) && !slices.Contains(except, r.Finding) {
			v.reportInStep(r.Step, r.Finding, fmt.Sprintf(format, r.Detail))
		}
	}
}
