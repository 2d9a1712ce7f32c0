package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// judgeSigner runs steps 3 to 5 for the issuer's signature, and the part of step 8 about its
// certificates and seals.
//
// If a timestamp proves a later time than the stated time, the anchor must be granted at both
// times. A timestamp is only an upper bound, and must not validate a credential that was issued
// before the grant or during a suspension.
func (j *judgement) judgeSigner(v *Verdict, issuer *signer) {
	// A file without a signing time may have been sealed just now. A request about the past must not
	// move its signature to a time before the key expired or was revoked.
	if j.isIssueTimeAssumed && j.cred.SealedDocument != nil && j.validAt < j.input.Now {
		presentJudgement := *j
		presentJudgement.validAt = j.input.Now
		presentJudgement.issuedAt = j.input.Now
		presentJudgement.judgeSignerAtIssue(v, issuer)

		pastVerdict := newVerdict(j.input)
		j.judgeSignerAtIssue(pastVerdict, issuer)
		v.mergeProblems(pastVerdict.Reasons, "at the requested time: %s")
		return
	}

	j.judgeSignerAtIssue(v, issuer)
}

// judgeSignerAtIssue is like judgeSigner, for a signature that was made at j.issuedAt.
func (j *judgement) judgeSignerAtIssue(v *Verdict, issuer *signer) {
	v.markPassed(StepChain)
	v.markPassed(StepStanding)
	if j.isIssueTimeAssumed {
		v.report(IssueTimeAbsent, "")
	}

	use := keyUse{
		signingContext:   j.issuerContext(issuer),
		role:             list.RoleIssuer,
		path:             issuer.path,
		carriedCertCount: issuer.carriedCertCount,
		authorities:      []string{issuer.anchor.Authority},
		grantRequiredAt:  j.issuedAt,
	}
	if j.isTimestamped && j.cred.IssuedAt < j.issuedAt {
		use.statedIssueTime = j.cred.IssuedAt
	}

	use.attachedCert = j.findAttachedCert(issuer.path[0])
	use.excusesDates = j.isRenewedAfterExpiry(issuer, &use)
	use.excusesEnd = j.isRenewedAfterEnd(issuer, &use)
	j.judgeKeyUseUnder(v, issuer.anchor, &use)
	j.judgeProvinceStanding(v, issuer.province.Entry, j.issuedAt)
	status, _, _ := issuer.province.Entry.StatusAt(use.statedIssueTime)
	if status == national.Suspended || status == national.Withdrawn {
		j.judgeProvinceStanding(v, issuer.province.Entry, use.statedIssueTime)
	}

	j.judgeGrant(v, issuer)
	j.judgeSealStatuses(v, issuer, use.signingContext)
}

// judgeProvinceStanding applies the suspension or withdrawal of a province to all its anchors. For
// a credential issued before the province joined, only the anchor matters, because grants may
// predate membership (rule V7).
//
// No stated time of issue makes a credential valid while its province is not admitted. An attacker
// with the province's keys can state any time, and the province's revocations no longer reach other
// provinces.
func (j *judgement) judgeProvinceStanding(v *Verdict, province *national.Province, issuedAt trust.Time) {
	statusAtIssue, changedAt, _ := province.StatusAt(issuedAt)
	switch statusAtIssue {
	case national.Suspended:
		v.report(ProvinceSuspended, describeStatusChange(changedAt, issuedAt))
	case national.Withdrawn:
		v.report(ProvinceWithdrawn, describeStatusChange(changedAt, issuedAt))
	default:
		currentStatus, changedAt, _ := province.StatusAt(j.input.Now)
		if province.Status != national.Admitted { // nodes disconnect the province at once, even if this clock is behind
			currentStatus = province.Status
			changedAt = province.Since
		}

		switch currentStatus {
		case national.Withdrawn:
			v.report(ProvinceWithdrawnLater, describeStatusChange(changedAt, issuedAt))
		case national.Suspended:
			v.report(ProvinceSuspendedLater, describeStatusChange(changedAt, issuedAt))
		}
	}
}

func describeStatusChange(changedAt, issuedAt trust.Time) string {
	return fmt.Sprintf("since %s, issued at %s", changedAt, issuedAt)
}

// judgeGrant is step 5: role, credential type, format, algorithm, and the authority that the
// credential names (rule V9).
func (j *judgement) judgeGrant(v *Verdict, issuer *signer) {
	anchor := issuer.anchor
	v.markPassed(StepGrant)
	switch {
	case !j.hasRequiredRole(anchor):
		v.report(RoleNotGranted, "")
	case !j.isTypeGranted(anchor):
		v.report(TypeNotGranted, "type "+typeLabel(j.view.National, j.cred.Type))
	}

	// The enrolment may just be incomplete, unless the authority's home has listed all issuers.
	isGrantMissing := v.HasFinding(RoleNotGranted) || v.HasFinding(TypeNotGranted)
	if isGrantMissing && j.hasListedAllIssuers(issuer.province) &&
		slices.Contains(j.homeProvincesOf(anchor.Authority), anchor.Province) {
		v.reportInStep(
			StepGrant,
			IssuerRuledOut,
			fmt.Sprintf("%s has listed all its issuers of the type %s",
				anchor.Province, typeLabel(j.view.National, j.cred.Type)),
		)
	}

	if !anchor.AllowsFormat(j.requiredFormat()) {
		v.report(FormatNotGranted, "format "+quoteUntrusted(j.requiredFormat()))
	}

	// The anchor's own key was checked when its list was evaluated, but a carried certificate was not.
	if !issuer.province.Entry.MayUseAlgorithm(certs.Algorithm(j.cred.Algorithm)) {
		v.reportInStep(StepGrant, AlgorithmNotAccepted, "algorithm "+quoteUntrusted(j.cred.Algorithm))
	}

	if j.cred.Authority != "" && j.cred.Authority != anchor.Authority {
		finding := AuthorityNonStandard
		if j.namesOtherAuthority(*issuer) {
			finding = AuthorityMismatch
		}

		v.report(finding, fmt.Sprintf("credential %s, issuer %s", quoteUntrusted(j.cred.Authority), anchor.Authority))
		return
	}

	hasHandleAndIdentifier := j.cred.Handle != nil && j.cred.Identifier != ""
	if hasHandleAndIdentifier && issuer.province.NamesOtherAuthority(j.cred.Identifier, anchor.Authority) {
		// That authority's revocations would miss the credential.
		v.report(AuthorityMismatch, "the credential's identifier names a different authority")
	}
}

// namesOtherAuthority reports whether the credential states an authority other than the anchor's.
func (j *judgement) namesOtherAuthority(s signer) bool {
	return j.cred.Authority != s.anchor.Authority && j.namesRecognisedAuthority(s.province)
}

// namesRecognisedAuthority reports whether the credential's authority is well-formed or in p's
// list. Any other code is a typo or an old form, which real credentials have.
func (j *judgement) namesRecognisedAuthority(p *registry.Province) bool {
	if j.cred.Authority == "" {
		return false
	}

	_, err := identifier.ParseUSCC(j.cred.Authority)
	return err == nil || p.HasAuthority(j.cred.Authority)
}

const listedForOthersDetail = "the signer is listed only for other authorities"

// isListedForOtherAuthority reports whether s belongs to a different authority, and so says nothing
// about the credential. A platform's certificate signs for many authorities, and some may be
// missing from the trust list. Only a credential that names the anchor contradicts itself.
func (j *judgement) isListedForOtherAuthority(s signer) bool {
	return j.cred.Anchor == "" && j.namesOtherAuthority(s)
}

// judgeIssueTime is the part of step 7 that requires the signature to exist at the requested time.
func (j *judgement) judgeIssueTime(v *Verdict) {
	secondsAhead := j.cred.IssuedAt - (j.validAt + j.skew)
	if secondsAhead <= 0 {
		return
	}

	finding := NotYetValid
	if j.mayHaveWrongTimeZone() && secondsAhead <= credential.TimeZoneSkew {
		finding = TimeZoneUnclear
	}

	v.reportOnce(finding, fmt.Sprintf("valid from %s, requested time %s", j.cred.IssuedAt, j.validAt))
}

// mayHaveWrongTimeZone reports whether the times of signing come from a sealed document, whose
// software may mislabel the time zone. A code has Unix times.
func (j *judgement) mayHaveWrongTimeZone() bool {
	return !j.isIssueTimeAssumed && (j.cred.SealedDocument != nil || j.isJudgingOriginal)
}
