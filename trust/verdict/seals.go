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
	for _, f := range j.c.Sealed.CheckSeals(j.sealTrust(s)) {
		v.find(Code(f.Code), f.Detail)
	}
}

// stamped returns the judgement to assess s by: where a time stamp proves when the issuer's signature existed, that is
// the moment that decides steps 3 to 6, whatever the signer wrote.
func (j *judgement) stamped(s *signer) *judgement {
	if j.c.Sealed == nil {
		return j
	}
	at := j.c.Sealed.Stamped(func() credential.SealTrust { return j.sealTrust(s) })
	if at == 0 {
		return j
	}
	own := *j
	own.issued, own.proved, own.issueAssumed = at, true, false
	return &own
}

// sealTrust is what a sealed document is judged by. Seals are made under the anchors of the issuer's province with that
// role, granted at the time of issue; other signatures in the document under those of its issuers.
func (j *judgement) sealTrust(s *signer) credential.SealTrust {
	t := credential.SealTrust{Now: j.q.Now, Skew: j.skew, Checks: s.province.Checks()}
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
	t.MaySign, t.MayMake = spokenFor(issuers), spokenFor(makers)
	log := j.certificateLog(s)
	t.Revoked = func(c *certs.Certificate) (trust.Time, error) {
		var speakers []string
		for _, a := range granted {
			for i, listed := range a.Path {
				if listed.Issuer() == c.Issuer() && bytes.Equal(listed.SerialDER, c.SerialDER) {
					speakers = append(speakers, speakersOf(s.province, a, a.Path, i)...)
				}
			}
		}
		if speakers == nil {
			speakers = authorities // carried: below an anchor of one of these
		}
		return log.revoked(c, speakers)
	}
	t.TimeStampers = log.timeStampers
	return t
}

// spokenFor returns whether one of the anchors speaks for a certificate.
func spokenFor(anchors []*list.Anchored) func(*certs.Certificate) bool {
	return func(c *certs.Certificate) bool {
		return slices.ContainsFunc(anchors, func(a *list.Anchored) bool { return a.SpeaksFor(c) })
	}
}
