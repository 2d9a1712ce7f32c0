package verdict

import (
	"cmp"
	"fmt"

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
	if c == nil {
		return
	}
	var code Code
	for a := range s.province.List.Select(list.Covering(c)...).Marked(role.Mark()).Anchors() {
		if !a.SpeaksFor(c) {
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
	issuers, makers := trustedAt(s, j.issued, list.RoleIssuer.Mark()), trustedAt(s, j.issued, list.RoleSealMaker.Mark())
	both := trustedAt(s, j.issued, issuers.roles|makers.roles)
	t.Issuers, t.Makers, t.MaySign, t.MayMake = issuers.around, makers.around, issuers.cover, makers.cover
	log := j.certificateLog(s)
	t.Revoked = func(c *certs.Certificate) (trust.Time, error) {
		if owner := both.ownerOf(c); owner != "" && owner != s.anchor.Authority {
			return log.revoked(c, s.anchor.Authority, owner)
		}
		return log.revoked(c, s.anchor.Authority)
	}
	t.Revoked = log.withCAs(t.Revoked, j.issued, issuers, makers)
	t.TimeStamper = log.timeStamper
	return t
}
