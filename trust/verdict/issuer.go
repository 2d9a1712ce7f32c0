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
// If a time stamp proves a later time than the stated one, both need a grant. A stamp is only an upper
// bound, and must not validate a credential that was issued before the grant or during a suspension.
func (j *judgement) judgeSigner(v *Verdict, s *signer) {
	// A file without a signing time may have been sealed just now. A request about the past must not
	// move its signature to a time before the key expired or was revoked.
	if j.issueAssumed && j.cred.SealedDocument != nil && j.validAt < j.in.Now {
		present := *j
		present.validAt = j.in.Now
		present.issued = j.in.Now
		present.judgeSignerAtIssue(v, s)

		past := newVerdict(j.in)
		j.judgeSignerAtIssue(past, s)
		v.addFindings(past.Reasons, "at the requested time: %s")
		return
	}

	j.judgeSignerAtIssue(v, s)
}

// judgeSignerAtIssue is judgeSigner for a signature that was made at j.issued.
func (j *judgement) judgeSignerAtIssue(v *Verdict, s *signer) {
	v.pass(StepChain)
	v.pass(StepStanding)
	if j.issueAssumed {
		v.report(IssueTimeAbsent, "")
	}

	use := keyUse{
		signing:     j.issuersSigning(s),
		role:        list.RoleIssuer,
		path:        s.path,
		carried:     s.carried,
		authorities: []string{s.anchor.Authority},
		granted:     j.issued,
	}
	if j.proved && j.cred.IssuedAt < j.issued {
		use.stated = j.cred.IssuedAt
	}

	j.couldSignUnder(v, s.anchor, &use)
	j.judgeProvinceStanding(v, s.province.Entry, j.issued)
	if then, _, _ := s.province.Entry.StatusAt(use.stated); then == national.Suspended || then == national.Withdrawn {
		j.judgeProvinceStanding(v, s.province.Entry, use.stated)
	}

	j.judgeGrant(v, s)
	j.judgeSealStatuses(v, s, use.signing)
}

// judgeProvinceStanding applies the suspension or withdrawal of a province to all its anchors. For
// a credential issued before the province joined, only the anchor matters, because grants may
// predate membership (rule V7).
//
// No stated time of issue makes a credential valid while its province is not admitted. A thief of
// its keys can state any time, and its revocations no longer reach other provinces.
func (j *judgement) judgeProvinceStanding(v *Verdict, p *national.Province, at trust.Time) {
	then, since, _ := p.StatusAt(at)
	switch then {
	case national.Suspended:
		v.report(ProvinceSuspended, sinceText(since, at))
	case national.Withdrawn:
		v.report(ProvinceWithdrawn, sinceText(since, at))
	default:
		now, since, _ := p.StatusAt(j.in.Now)
		if p.Status != national.Admitted { // nodes disconnect the province at once, even if this clock is behind
			now = p.Status
			since = p.Since
		}

		switch now {
		case national.Withdrawn:
			v.report(ProvinceWithdrawnLater, sinceText(since, at))
		case national.Suspended:
			v.report(ProvinceSuspendedLater, sinceText(since, at))
		}
	}
}

func sinceText(since, issued trust.Time) string {
	return fmt.Sprintf("since %s, issue %s", since, issued)
}

// judgeGrant is step 5: role, credential type, format, algorithm, and the authority that the
// credential names (rule V9).
func (j *judgement) judgeGrant(v *Verdict, s *signer) {
	a := s.anchor
	v.pass(StepGrant)
	switch {
	case !j.fitsRole(a):
		v.report(RoleNotGranted, "")
	case !j.typeGranted(a):
		v.report(TypeNotGranted, "type "+typeLabel(j.view.National, j.cred.Type))
	}

	// The enrolment may just be incomplete, unless the authority's home has listed all issuers.
	lacksGrant := v.Has(RoleNotGranted) || v.Has(TypeNotGranted)
	if lacksGrant && j.rulesOut(s.province) && slices.Contains(j.homesOf(a.Authority), a.Province) {
		v.reportIn(
			StepGrant,
			IssuerRuledOut,
			fmt.Sprintf("%s has listed all its issuers of the type %s",
				a.Province, typeLabel(j.view.National, j.cred.Type)),
		)
	}

	if !a.AllowsFormat(j.neededFormat()) {
		v.report(FormatNotGranted, "format "+quote(j.neededFormat()))
	}

	// The anchor's own key was checked when its list was evaluated, but a carried certificate was not.
	if !s.province.Entry.MayUseAlgorithm(certs.Algorithm(j.cred.Algorithm)) {
		v.reportIn(StepGrant, AlgorithmNotAccepted, "algorithm "+quote(j.cred.Algorithm))
	}

	if j.cred.Authority != "" && j.cred.Authority != a.Authority {
		code := AuthorityNonStandard
		if j.namesOtherAuthority(*s) {
			code = AuthorityMismatch
		}

		v.report(code, fmt.Sprintf("credential %s, issuer %s", quote(j.cred.Authority), a.Authority))
		return
	}

	hasBothNames := j.cred.Handle != nil && j.cred.Identifier != ""
	if hasBothNames && s.province.NamesOtherAuthority(j.cred.Identifier, a.Authority) {
		v.report(AuthorityMismatch, "its identifier names another authority") // whose revocations would miss it
	}
}

// namesOtherAuthority reports whether the credential states another authority than the anchor's.
func (j *judgement) namesOtherAuthority(s signer) bool {
	return j.cred.Authority != s.anchor.Authority && j.statesAuthority(s.province)
}

// statesAuthority reports whether the credential's authority is well-formed or in p's list. Any
// other code is a typo or an old form, which real credentials have.
func (j *judgement) statesAuthority(p *registry.Province) bool {
	if j.cred.Authority == "" {
		return false
	}

	_, err := identifier.ParseUSCC(j.cred.Authority)
	return err == nil || p.HasAuthority(j.cred.Authority)
}

const onlyForOthers = "its signer is listed only for other authorities"

// listedForOthers reports whether s says nothing about the credential, because it belongs to
// another authority. A platform's certificate signs for many authorities, and the list may lack
// one. Only a credential that names the anchor contradicts itself.
func (j *judgement) listedForOthers(s signer) bool {
	return j.cred.Anchor == "" && j.namesOtherAuthority(s)
}

// judgeIssueTime is the part of step 7 that requires the signature to exist at the requested time.
func (j *judgement) judgeIssueTime(v *Verdict) {
	ahead := j.cred.IssuedAt - (j.validAt + j.skew)
	if ahead <= 0 {
		return
	}

	code := NotYetValid
	if j.hasZonedTimes() && ahead <= credential.TimeZoneSkew {
		code = TimeZoneUnclear
	}

	v.once(code, fmt.Sprintf("from %s, requested time %s", j.cred.IssuedAt, j.validAt))
}

// hasZonedTimes reports whether the times of signing come from a sealed document, whose software
// may mislabel the time zone. A code has Unix times.
func (j *judgement) hasZonedTimes() bool {
	return !j.issueAssumed && (j.cred.SealedDocument != nil || j.ofOriginal)
}
