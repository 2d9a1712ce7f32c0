package verdict

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/list"
)

// judgeSeals is step 6 for a sealed document.
func (j *judgement) judgeSeals(v *Verdict, s *signer) {
	v.pass(StepFormat)
	for _, f := range j.cred.Sealed.CheckSeals(j.sealTrust(s)) {
		v.report(Code(f.Code), f.Detail)
	}
}

// stamped returns the judgement to use for s. A trusted time stamp replaces the stated time of issue in steps 3 to 6.
func (j *judgement) stamped(s *signer) *judgement {
	if j.cred.Sealed == nil {
		return j
	}
	at := j.cred.Sealed.Stamped(func() credential.SealTrust { return j.sealTrust(s) })
	if at == 0 {
		return j
	}
	own := *j
	own.issued, own.proved, own.issueAssumed = at, true, false
	return &own
}

// sealTrust returns the anchors of the issuer's province that were granted at the time of issue: seal makers for a document's seals,
// and issuers for its other signatures.
func (j *judgement) sealTrust(s *signer) credential.SealTrust {
	t := credential.SealTrust{Now: j.in.Now, Skew: j.skew, Checks: s.province.Checks()}
	var authorities []string
	var granted, issuers, makers []*list.Anchored
	for _, a := range s.province.List.Evaluated().Anchors {
		if then, _, _ := a.StatusAt(j.issued); then != list.Granted || !a.CompromisedSince.IsZero() && j.issued >= a.CompromisedSince {
			continue
		}
		if a.HasRole(list.RoleIssuer) {
			t.Issuers, issuers = append(t.Issuers, a.Certificate), append(issuers, a)
			authorities = append(authorities, a.Authority)
		}
		if a.HasRole(list.RoleSealMaker) {
			t.Makers, makers = append(t.Makers, a.Certificate), append(makers, a)
			authorities = append(authorities, a.Authority)
		}
		granted = append(granted, a)
	}
	t.MaySign, t.MayMake = coveredBy(issuers), coveredBy(makers)
	log := j.certificateLog(s)
	t.Revoked = func(c *certs.Certificate) (trust.Time, error) {
		var responsible []string
		for _, a := range granted {
			for i, listed := range a.Path {
				if listed.Issuer() == c.Issuer() && bytes.Equal(listed.SerialDER, c.SerialDER) {
					responsible = append(responsible, responsibleFor(s.province, a, a.Path, i)...)
				}
			}
		}
		if responsible == nil {
			responsible = authorities // a carried certificate, under an anchor of one of these
		}
		return log.revoked(c, responsible)
	}
	t.TimeStampers = log.timeStampers
	return t
}

// coveredBy returns a function that reports whether one of the anchors vouches for a certificate.
func coveredBy(anchors []*list.Anchored) func(*certs.Certificate) bool {
	return func(c *certs.Certificate) bool {
		return slices.ContainsFunc(anchors, func(a *list.Anchored) bool { return a.SpeaksFor(c) })
	}
}
