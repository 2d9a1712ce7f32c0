package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/registry/list"
)

// A signature may verify under several anchors: a CA renews a certificate and keeps its key, or one
// platform signs for many authorities.

// amongSigners returns the verdict for such a signature. signers are those of all that the search
// prefers. If the results that remain differ, the issuer is undecided. Otherwise the verdict has
// the findings under all of them, because a later signature may remove those under the first.
func (j *judgement) amongSigners(signers, all []signer) *Verdict {
	signers = j.preferGranting(signers)
	verdicts := underEach(signers, j.assess)
	if j.cred.IsBareFile() { // it names no authority, so no authority's statement about it may be passed over
		others := slices.DeleteFunc(slices.Clone(all), func(s signer) bool {
			return !s.anchor.HasRole(list.RoleIssuer) || slices.ContainsFunc(signers, s.sameAuthority)
		})

		statedByOthers := slices.DeleteFunc(underEach(others, j.assess), statesNothing)
		verdicts = withoutSilent(append(verdicts, statedByOthers...))
	}

	first := verdicts[0]
	agree := true
	oneIssuer := true
	var summary strings.Builder
	for i, v := range verdicts {
		agree = agree && v.Result == first.Result
		oneIssuer = oneIssuer && sameIssuer(v, first)
		if i > 0 {
			summary.WriteString("; ")
		}

		fmt.Fprintf(&summary, "%s/%s: %s", v.Issuer.Province, v.Issuer.Anchor, v.Result)
	}

	if !agree {
		v := newVerdict(j.in)
		v.Credential = describe(j.cred)
		v.Evidence.NationalList = first.Evidence.NationalList
		v.pass(StepStructure)
		v.report(IssuersDisagree, summary.String())
		if statesNothing(first) {
			v.report(FileStatusNotStated, "") // for judgeSignatures; dropGenuine removes it
		}

		return v.conclude()
	}

	for _, v := range verdicts[1:] {
		first.addFindings(v.Reasons, "under another anchor with the same key: %s", FileStatusNotStated)
	}

	if !oneIssuer {
		first.report(SeveralIssuers, summary.String())
	}

	return first.conclude()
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

// grants reports whether a has the role, the type and the format that the credential needs.
func (j *judgement) grants(a *list.AcceptedAnchor) bool {
	return j.fitsRole(a) && j.typeGranted(a) && a.AllowsFormat(j.neededFormat())
}

// preferGranting keeps the signers whose anchors may issue this credential, if there are any.
func (j *judgement) preferGranting(signers []signer) (granted []signer) {
	for _, s := range signers {
		if j.grants(s.anchor) && (j.cred.Authority == "" || j.cred.Authority == s.anchor.Authority) {
			granted = append(granted, s)
		}
	}

	if len(granted) > 0 {
		return granted
	}

	if relevant := slices.DeleteFunc(slices.Clone(signers), j.listedForOthers); len(relevant) > 0 {
		return relevant
	}

	return signers
}

// statesNothing reports whether the authority of a verdict on a bare file has neither affirmed the
// file nor stated a status against it.
func statesNothing(v *Verdict) bool { return v.Has(FileStatusNotStated) }

// withoutSilent drops the verdicts of the authorities that have stated nothing about a bare file,
// if another has. A revoked certificate may be known in only one province. So a verdict with a
// further finding never yields to one of another province that is valid, or that a later signature
// could make valid by covering more. Such a verdict comes last.
func withoutSilent(verdicts []*Verdict) []*Verdict {
	kept := slices.DeleteFunc(slices.Clone(verdicts), statesNothing)
	if len(kept) == 0 {
		return verdicts
	}

	first := kept[0]
	rulesOutValid := func(r Reason) bool { return r.Outcome != Passed && !slices.Contains(aboutCoverage, r.Finding) }
	if slices.ContainsFunc(first.Reasons, rulesOutValid) {
		return kept
	}

	isObjection := func(r Reason) bool { return r.Finding != FileStatusNotStated }
	for _, v := range verdicts {
		objects := slices.ContainsFunc(v.findingsBeyond(first), isObjection)
		if statesNothing(v) && objects && v.Issuer.Province != first.Issuer.Province {
			kept = append(kept, v)
		}
	}

	return kept
}

// underEach returns the verdicts under the signers, without those that yield to another certificate
// of the same key. Otherwise a signature would fail under the certificate that was not in force.
func underEach(signers []signer, assess func(*signer) *Verdict) (kept []*Verdict) {
	verdicts := make([]*Verdict, len(signers))
	for i := range signers {
		verdicts[i] = assess(&signers[i])
	}

	for i, v := range verdicts {
		yields := false
		for k, other := range verdicts {
			yields = yields || yieldsTo(&signers[i], v, &signers[k], other)
		}

		if !yields {
			kept = append(kept, v)
		}
	}

	return kept
}

// yieldsTo reports whether the verdict under other replaces the verdict under s. The newest
// certificate that covers the time of issue decides. A theft shows in both verdicts. A suspension
// of the anchor does not, so such an anchor never yields.
func yieldsTo(s *signer, v *Verdict, other *signer, underOther *Verdict) bool {
	a := s.anchor.Certificate
	b := other.anchor.Certificate
	bothListed := s.carried == 0 && other.carried == 0
	isRenewal := bothListed && s.sameAuthority(*other) && a.CanonicalKeyID() == b.CanonicalKeyID() && a.NotAfter != b.NotAfter
	if !isRenewal || s.anchor.Status == list.Suspended || !coversIssue(underOther) {
		return false
	}

	if a.NotAfter < b.NotAfter {
		return true
	}

	// s has the newer certificate. Yielding to the older one must not hide a status against it.
	hasWorseStatus := v.Outcome(StepStatus).worseThan(underOther.Outcome(StepStatus))
	return !coversIssue(v) && !hasWorseStatus
}

// coversIssue reports whether the anchor's certificates and its grant had begun and not expired at
// the time of issue.
func coversIssue(v *Verdict) bool {
	return !v.Has(CertificateNotInForce) && !v.Has(TimeZoneUnclear) && !v.Has(AnchorNotYetGranted)
}
