package verdict

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// judgeSeals is step 6 for a sealed document.
func (j *judgement) judgeSeals(v *Verdict, s *signer) {
	v.pass(StepFormat)
	for _, f := range j.cred.Sealed.CheckSeals(j.sealTrust(s)) {
		v.report(Code(f.Code), f.Detail)
	}
	for i, seal := range j.cred.Seals {
		if seal.Additional == nil && v.Has(SealUndecided) {
			j.judgeBarred(v, s, seal.Maker, list.RoleSealMaker, "the maker of the seal")
		} else if seal.Additional != nil && v.Has(OtherSignatureOpen) {
			j.judgeBarred(v, s, seal.Additional.Signer, list.RoleIssuer, fmt.Sprintf("the signer of seal %d", i+1))
		}
	}
}

// judgeBarred reports a party to a document whose anchors were all withdrawn or compromised by the time of issue. To sealTrust it looks
// like one that was never listed. c may be nil.
func (j *judgement) judgeBarred(v *Verdict, s *signer, c *certs.Certificate, role list.Role, who string) {
	var code Code
	for _, a := range s.province.List.Evaluated().Anchors {
		if c == nil || !a.HasRole(role) || !a.SpeaksFor(c) {
			continue
		}
		switch then, _, _ := a.StatusAt(j.issued); {
		case !a.CompromisedSince.IsZero() && j.issued >= a.CompromisedSince:
			code = KeyCompromised
		case then == list.Withdrawn:
			code = cmp.Or(code, AnchorWithdrawn)
		default:
			return
		}
	}
	if code != "" {
		v.report(code, who)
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
	t := credential.SealTrust{Now: j.in.Now, Skew: j.skew, Checks: s.province.Checks(), RSA: s.province.Entry.MayUse(certs.RS256)}
	var issuers, makers []*list.Anchored
	for _, a := range s.province.List.Evaluated().Anchors {
		if then, _, _ := a.StatusAt(j.issued); then != list.Granted || !a.CompromisedSince.IsZero() && j.issued >= a.CompromisedSince {
			continue
		}
		if a.HasRole(list.RoleIssuer) {
			t.Issuers, issuers = append(t.Issuers, a.Certificate), append(issuers, a)
		}
		if a.HasRole(list.RoleSealMaker) {
			t.Makers, makers = append(t.Makers, a.Certificate), append(makers, a)
		}
	}
	t.MaySign, t.MayMake = coveredBy(issuers), coveredBy(makers)
	log := j.certificateLog(s)
	t.Revoked = func(c *certs.Certificate) (trust.Time, error) {
		if owner := ownerOf(c, issuers, makers); owner != "" && owner != s.anchor.Authority {
			return log.revoked(c, s.anchor.Authority, owner)
		}
		return log.revoked(c, s.anchor.Authority)
	}
	t.Revoked = log.withCAs(t.Revoked, j.issued, issuers, makers)
	t.TimeStamper = log.timeStamper
	return t
}

// ownerOf returns the authority that may withdraw c from the documents of others: the only one whose anchors rely on c or, among
// several, the one that c names. It returns "" if there is none, as for a shared CA.
func ownerOf(c *certs.Certificate, groups ...[]*list.Anchored) string {
	owner, shared, named := "", false, c.OrganizationCode()
	isC := func(listed *certs.Certificate) bool {
		return listed.Issuer() == c.Issuer() && bytes.Equal(listed.SerialDER, c.SerialDER)
	}
	for _, anchors := range groups {
		for _, a := range anchors {
			switch {
			case !a.SpeaksFor(c) && !slices.ContainsFunc(a.Path, isC):
			case a.Authority == named && !c.CA:
				return named
			case owner == "":
				owner = a.Authority
			case owner != a.Authority:
				shared = true
			}
		}
	}
	if shared {
		return ""
	}
	return owner
}

// coveredBy returns a function that reports whether one of the anchors vouches for a certificate.
func coveredBy(anchors []*list.Anchored) func(*certs.Certificate) bool {
	return func(c *certs.Certificate) bool {
		return slices.ContainsFunc(anchors, func(a *list.Anchored) bool { return a.SpeaksFor(c) })
	}
}
