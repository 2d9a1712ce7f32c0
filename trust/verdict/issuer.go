package verdict

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// judgeChain is step 3: every certificate of the path was in force at the time of issue, and the signer's may sign credentials. The
// path's signatures were verified when the anchor was evaluated or, for carried certificates, by signerSearch.
func (j *judgement) judgeChain(v *Verdict, s *signer) {
	v.pass(StepChain)
	if j.issueAssumed {
		v.report(IssueTimeAbsent, "")
	}
	err := s.path[0].CanSign(certs.SignDocuments)
	if err == nil {
		err = certs.CheckPath(s.path, certs.PathOptions{Use: certs.SignDocuments})
	}
	usage := errors.Is(err, certs.ErrKeyUsage) || errors.Is(err, certs.ErrExtendedUsage)
	switch {
	case err == nil:
	case usage && s.carried == 0 && s.anchor.SingleSigner():
		// The lists name this very certificate as an issuer's. Real authorities seal with a web server's.
		v.report(CertificateUsageUnusual, err.Error())
	default:
		v.report(CertificateMayNotSign, err.Error())
	}
	if bad, ok := certs.AllInForce(s.path, j.issued); !ok {
		v.report(CertificateNotInForce, fmt.Sprintf("certificate %d of the path runs from %s to %s, issue %s",
			slices.Index(s.path, bad)+1, bad.NotBefore, bad.NotAfter, j.issued))
	}
}

// judgeStanding is step 4: the status of the anchor and its province at the time of issue, and any key compromise.
func (j *judgement) judgeStanding(v *Verdict, s *signer, status *statusFacts) {
	v.pass(StepStanding)
	j.judgeAnchorStanding(v, s.anchor)
	j.judgeProvinceStanding(v, s.province.Entry)
	j.judgeOwnTime(v, s)
	if !s.anchor.CompromisedSince.IsZero() {
		j.judgeCompromise(v, s.anchor, status)
	}
}

// judgeOwnTime also checks the stated time of issue if a time stamp proves a later one. A stamp is only an upper bound, and must not
// validate a credential issued before the grant or during a suspension.
func (j *judgement) judgeOwnTime(v *Verdict, s *signer) {
	if !j.proved || j.cred.Issued.IsZero() || j.cred.Issued >= j.issued {
		return
	}
	own := *j
	own.issued = j.cred.Issued
	if then, _, _ := s.anchor.StatusAt(own.issued); then != list.Granted {
		own.judgeAnchorStanding(v, s.anchor)
	}
	if then, _, _ := s.province.Entry.StatusAt(own.issued); then == national.Suspended || then == national.Withdrawn {
		own.judgeProvinceStanding(v, s.province.Entry)
	}
}

func (j *judgement) judgeAnchorStanding(v *Verdict, a *list.Anchored) {
	then, since, _ := a.StatusAt(j.issued)
	switch then {
	case list.Granted:
		switch now, since, _ := a.StatusAt(j.in.Now); now {
		case list.Withdrawn:
			v.report(AnchorWithdrawnLater, sinceText(since, j.issued))
		case list.Suspended:
			v.report(AnchorSuspendedLater, sinceText(since, j.issued))
		}
	case list.Suspended:
		v.report(AnchorSuspended, sinceText(since, j.issued))
		// A later withdrawal does not change this finding.
	case list.Withdrawn:
		v.report(AnchorWithdrawn, sinceText(since, j.issued))
	default:
		v.report(AnchorNotYetGranted, fmt.Sprintf("issue %s", j.issued))
	}
}

// judgeProvinceStanding applies the suspension or withdrawal of a province to all its anchors. For a credential issued before the
// province joined, only the anchor matters, because grants may predate membership.
//
// No stated time of issue makes a credential valid while its province is not admitted. A thief of its keys can state any time, and its
// revocations no longer reach other provinces.
func (j *judgement) judgeProvinceStanding(v *Verdict, p *national.Province) {
	then, since, _ := p.StatusAt(j.issued)
	switch then {
	case national.Suspended:
		v.report(ProvinceSuspended, sinceText(since, j.issued))
	case national.Withdrawn:
		v.report(ProvinceWithdrawn, sinceText(since, j.issued))
	default:
		now, since, _ := p.StatusAt(j.in.Now)
		if p.Status != national.Admitted { // nodes disconnect the province at once, even if this clock is behind
			now, since = p.Status, p.Since
		}
		switch now {
		case national.Withdrawn:
			v.report(ProvinceWithdrawnLater, sinceText(since, j.issued))
		case national.Suspended:
			v.report(ProvinceSuspendedLater, sinceText(since, j.issued))
		}
	}
}

// judgeCompromise judges a signature by a compromised key. A thief can forge the time of issue but not the status log. Only a time
// stamp, or an issuance at or before the last trusted position, proves that the credential predates the theft.
func (j *judgement) judgeCompromise(v *Verdict, a *list.Anchored, status *statusFacts) {
	detail := sinceText(a.CompromisedSince, j.issued)
	if j.issued >= a.CompromisedSince {
		v.report(KeyCompromised, detail)
		return
	}
	if j.proved {
		v.report(KeyCompromisedStamped, detail)
		return
	}
	if last := a.LastTrustedIndex; last != nil && j.registered(a, status, func(e statuslog.Entry) bool { return e.Ref.Position <= *last }) {
		v.report(KeyCompromisedLater, detail)
		return
	}
	v.report(KeyCompromisedUnproven, detail)
}

// registered reports whether the anchor's authority has logged the issuance of the signed content in an entry that satisfies early.
// Events about a handle or an identifier prove nothing, because a thief can sign other content under them. Nor does an unreadable log.
func (j *judgement) registered(a *list.Anchored, f *statusFacts, early func(statuslog.Entry) bool) bool {
	if f.incomplete != nil {
		return false
	}
	subject := statuslog.IssuanceSubject(j.cred.Message, j.cred.Signature)
	if j.ofOriginal {
		subject = j.cred.Original.Issuance
	}
	entries, err := f.log.Events(a.Authority, statuslog.KindIssuance, subject)
	return err == nil && slices.ContainsFunc(entries, func(e statuslog.Entry) bool {
		return e.Status == statuslog.StatusValid && early(e) // the entry of a statuslog.Overflow has made-up dates
	})
}

func sinceText(since, issued trust.Time) string {
	return fmt.Sprintf("since %s, issue %s", since, issued)
}

// judgeGrant is step 5: role, credential type, format, algorithm, and the authority that the credential names.
func (j *judgement) judgeGrant(v *Verdict, s *signer) {
	a := s.anchor
	v.pass(StepGrant)
	switch {
	case !j.fitsRole(a):
		v.report(RoleNotGranted, "")
	case !j.typeGranted(a):
		v.report(TypeNotGranted, "type "+typeLabel(j.view.National, j.cred.Type))
	}
	if (v.Has(RoleNotGranted) || v.Has(TypeNotGranted)) && j.rulesOut(s.province) && slices.Contains(j.homesOf(a.Authority), a.Province) {
		v.reportIn(StepGrant, IssuerRuledOut, fmt.Sprintf("%s has listed all its issuers of the type %s", a.Province, typeLabel(j.view.National, j.cred.Type)))
	}
	if !a.AllowsFormat(j.neededFormat()) {
		v.report(FormatNotGranted, "format "+quote(j.neededFormat()))
	}
	// The anchor's own key was checked when its list was evaluated, but a carried certificate was not.
	if !s.province.Entry.MayUse(certs.Algorithm(j.cred.Algorithm)) {
		v.reportIn(StepGrant, AlgorithmNotAccepted, "algorithm "+quote(j.cred.Algorithm))
	}
	if j.cred.Authority != "" && j.cred.Authority != a.Authority {
		j.judgeAuthority(v, s)
	} else if j.cred.Handle != nil && j.cred.Identifier != "" && s.province.NamesOtherAuthority(j.cred.Identifier, a.Authority) {
		v.report(AuthorityMismatch, "its identifier names another authority") // whose revocations would miss it
	}
}

// judgeAuthority judges an authority code that differs from the anchor's. It fails if the code is well-formed or belongs to another
// authority in the list. Otherwise it is a typo or an old form, which real credentials have, and is only noted.
func (j *judgement) judgeAuthority(v *Verdict, s *signer) {
	detail := fmt.Sprintf("credential %s, issuer %s", quote(j.cred.Authority), s.anchor.Authority)
	if _, err := identifier.ParseUSCC(j.cred.Authority); err == nil || s.province.HasAuthority(j.cred.Authority) {
		v.report(AuthorityMismatch, detail)
		return
	}
	v.report(AuthorityNonStandard, detail)
}
