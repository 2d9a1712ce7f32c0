package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/registry/list"
)

// A signature may verify under several anchors: a CA renews a certificate and keeps its key, or one
// platform signs for many authorities.

// judgeUnderSigners returns the verdict for a signature that verifies under several anchors.
// signers is the subset of allSigners that the search prefers. If the remaining results differ, the
// issuer is undecided. Otherwise the verdict has the findings under all signers, because a later
// signature may remove the findings under the first.
func (j *judgement) judgeUnderSigners(signers, allSigners []signer) *Verdict {
	signers = j.preferGranted(signers)
	verdicts := judgeUnderEachSigner(signers, j.judgeUnderSigner)
	// A bare file names no authority, so every authority's statement about it counts.
	if j.cred.IsFileWithoutIdentifier() {
		otherSigners := slices.DeleteFunc(slices.Clone(allSigners), func(s signer) bool {
			return !s.anchor.HasRole(list.RoleIssuer) || slices.ContainsFunc(signers, s.sameAuthority)
		})

		otherVerdicts := slices.DeleteFunc(judgeUnderEachSigner(otherSigners, j.judgeUnderSigner), hasNoFileStatus)
		verdicts = append(verdicts, otherVerdicts...)
	}

	verdicts = dropSilentVerdicts(verdicts)

	firstVerdict := verdicts[0]
	resultsAgree := true
	hasSingleIssuer := true
	var summary strings.Builder
	for i, v := range verdicts {
		resultsAgree = resultsAgree && v.Result == firstVerdict.Result
		hasSingleIssuer = hasSingleIssuer && sameIssuer(v, firstVerdict)
		if i > 0 {
			summary.WriteString("; ")
		}

		fmt.Fprintf(&summary, "%s/%s: %s", v.Issuer.Province, v.Issuer.Anchor, v.Result)
	}

	if !resultsAgree {
		v := newVerdict(j.input)
		v.Credential = describeCredential(j.cred)
		v.Evidence.NationalList = firstVerdict.Evidence.NationalList
		v.markPassed(StepStructure)
		v.reportCRLDisagreement(verdicts)
		v.report(IssuersDisagree, summary.String())
		if hasNoFileStatus(firstVerdict) {
			v.report(FileStatusNotStated, "") // for judgeSignatures; retractFileStatusNotStated removes it
		}

		if issuer := firstVerdict.Issuer; hasSingleIssuer {
			v.ApparentIssuer = &ApparentIssuer{Province: issuer.Province, Authority: issuer.Authority}
		}

		return v.conclude()
	}

	for _, v := range verdicts[1:] {
		firstVerdict.mergeProblems(v.Reasons, "under another anchor with the same key: %s", silentFindings...)
		firstVerdict.hasPositiveCoverage = firstVerdict.hasPositiveCoverage || v.hasPositiveCoverage
	}

	if !hasSingleIssuer {
		firstVerdict.report(SeveralIssuers, summary.String())
	}

	return firstVerdict.conclude()
}

// sameIssuer reports whether both verdicts name an issuer, and it is the same authority.
func sameIssuer(a, b *Verdict) bool {
	return a.Issuer != nil &&
		b.Issuer != nil &&
		a.Issuer.Province == b.Issuer.Province &&
		a.Issuer.Authority == b.Issuer.Authority
}

func (s signer) sameAuthority(other signer) bool {
	return s.province == other.province && s.anchor.Authority == other.anchor.Authority
}

// canIssue reports whether the anchor has the role, the type and the format that the credential
// needs.
func (j *judgement) canIssue(anchor *list.AcceptedAnchor) bool {
	return j.hasRequiredRole(anchor) && j.isTypeGranted(anchor) && anchor.AllowsFormat(j.requiredFormat())
}

// preferGranted keeps the signers whose anchors may issue this credential, if there are any.
func (j *judgement) preferGranted(signers []signer) (grantedSigners []signer) {
	for _, s := range signers {
		if j.canIssue(s.anchor) && (j.cred.Authority == "" || j.cred.Authority == s.anchor.Authority) {
			grantedSigners = append(grantedSigners, s)
		}
	}

	if len(grantedSigners) > 0 {
		return grantedSigners
	}

	relevantSigners := slices.DeleteFunc(slices.Clone(signers), j.isListedForOtherAuthority)
	if len(relevantSigners) > 0 {
		return relevantSigners
	}

	return signers
}

// hasNoFileStatus reports whether the authority of a verdict on a bare file has neither affirmed
// the file nor stated a status against it.
func hasNoFileStatus(v *Verdict) bool { return v.HasFinding(FileStatusNotStated) }

// silentFindings say that an authority has stated nothing about a file or a licence.
var silentFindings = []Finding{FileStatusNotStated, LicenceNotListed}

// isSilent reports whether the authority of a verdict has stated nothing about the file, about the
// licence, or against a lower version of it.
func isSilent(v *Verdict) bool {
	return slices.ContainsFunc(silentFindings, v.HasFinding) && !v.HasFinding(VersionNotStated)
}

// isStated reports whether a verdict rests on a statement of its authority. A licence without events
// may also pass, if that authority has no positive coverage.
func isStated(v *Verdict) bool { return v.Evidence.Log != nil && v.Evidence.Log.Position != nil }

// dropSilentVerdicts drops the verdicts of the authorities that have stated nothing, provided that
// some authority has made a statement. A revoked certificate may be known in only one province. A
// verdict with an additional finding is therefore never dropped in favour of another province's
// verdict that is valid, or that a later signature could make valid by covering more. Such a verdict
// is placed last.
func dropSilentVerdicts(verdicts []*Verdict) []*Verdict {
	keptVerdicts := slices.DeleteFunc(slices.Clone(verdicts), isSilent)
	if len(keptVerdicts) == 0 {
		return verdicts
	}

	if !slices.ContainsFunc(verdicts, hasNoFileStatus) && !slices.ContainsFunc(keptVerdicts, isStated) {
		return verdicts
	}

	firstVerdict := keptVerdicts[0]
	rulesOutValid := func(r Reason) bool {
		return r.Outcome != Passed && !slices.Contains(uncoveredContentFindings, r.Finding)
	}
	if slices.ContainsFunc(firstVerdict.Reasons, rulesOutValid) {
		return keptVerdicts
	}

	isOtherProblem := func(r Reason) bool { return !slices.Contains(silentFindings, r.Finding) }
	for _, v := range verdicts {
		hasOtherProblem := slices.ContainsFunc(v.problemsNotIn(firstVerdict), isOtherProblem)
		if isSilent(v) && hasOtherProblem && v.Issuer.Province != firstVerdict.Issuer.Province {
			keptVerdicts = append(keptVerdicts, v)
		}
	}

	return keptVerdicts
}

// judgeUnderEachSigner returns the verdicts under the signers, except those that are overridden by
// the verdict under another certificate for the same key. Otherwise a signature would fail under
// the certificate that was not in force.
func judgeUnderEachSigner(signers []signer, judge func(*signer) *Verdict) (result []*Verdict) {
	verdicts := make([]*Verdict, len(signers))
	for i := range signers {
		verdicts[i] = judge(&signers[i])
	}

	for i, v := range verdicts {
		isOverridden := false
		for k, otherVerdict := range verdicts {
			isOverridden = isOverridden || isOverriddenBy(&signers[i], v, &signers[k], otherVerdict)
		}

		if !isOverridden {
			result = append(result, v)
		}
	}

	return result
}

// isOverriddenBy reports whether the verdict under otherSigner replaces the verdict under s. The
// newest certificate that covers the time of issue decides. A compromise shows in both verdicts. A
// suspension of the anchor does not, so a suspended anchor is never overridden.
func isOverriddenBy(s *signer, v *Verdict, otherSigner *signer, otherVerdict *Verdict) bool {
	cert := s.anchor.Certificate
	otherCert := otherSigner.anchor.Certificate
	bothListed := s.carriedCertCount == 0 && otherSigner.carriedCertCount == 0
	isRenewal := bothListed && s.sameAuthority(*otherSigner) && cert.CanonicalKeyID() == otherCert.CanonicalKeyID()
	if !isRenewal || s.anchor.Status == list.Suspended || !coversIssueTime(otherVerdict) {
		return false
	}

	if !list.IsNewer(cert, otherCert) {
		return list.IsNewer(otherCert, cert)
	}

	// s has the newer certificate. Using the older certificate must not hide an adverse status of
	// the newer one.
	hasWorseStatus := v.Outcome(StepStatus).isWorseThan(otherVerdict.Outcome(StepStatus))
	return !coversIssueTime(v) && !hasWorseStatus
}

// coversIssueTime reports whether the anchor's certificates and its grant had begun and not expired
// at the time of issue.
func coversIssueTime(v *Verdict) bool {
	dateFindings := []Finding{CertificateNotInForce, RenewalNotListed, TimeZoneUnclear, AnchorNotYetGranted}
	return !slices.ContainsFunc(dateFindings, v.HasFinding)
}
