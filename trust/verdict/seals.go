package verdict

import (
	"bytes"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// The reasons for which it is not settled whether a certificate was revoked.
var (
	errUnreadable = errors.New("the status log cannot be read")
	errSuspended  = errors.New("the certificate is suspended, or of another status")
	errCRLLapsed  = errors.New("the last CRL of the certificate's CA is past its period of grace")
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

// timeStampers returns the certificates of the province's anchors with that role that were granted and in force at a
// moment, and neither compromised nor revoked since: why a certificate was revoked is not known. A CA's anchor stamps nothing by those below it.
func (j *judgement) timeStampers(s *signer, at trust.Time) (found []*certs.Certificate) {
	for _, a := range s.province.List.Evaluated().Anchors {
		if !a.HasRole(list.RoleTimeStamp) || a.Certificate.CA || !a.CompromisedSince.IsZero() {
			continue // who has its key can write any time
		}
		if then, _, _ := a.StatusAt(at); then != list.Granted {
			continue
		}
		path := a.PathAt(at, false)
		if certs.CheckPath(path, certs.PathOptions{At: at, Use: certs.StampTime}) != nil || a.Certificate.CanSign(certs.StampTime) != nil {
			continue
		}
		good := true
		for i, c := range path {
			if i > 0 && i == len(path)-1 {
				break // the national root
			}
			since, err := j.revoked(s.province, c, speakersOf(s.province, a, path, i))
			good = good && err == nil && since == 0
		}
		if good {
			found = append(found, a.Certificate)
		}
	}
	return found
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
		return j.revoked(s.province, c, speakers)
	}
	t.TimeStampers = func(at trust.Time) []*certs.Certificate { return j.timeStampers(s, at) }
	return t
}

// speakersOf returns who may speak about the i-th certificate of a path of an anchor: the anchor's authority, and that of its CA
// where the list has it.
func speakersOf(p *registry.Province, a *list.Anchored, path []*certs.Certificate, i int) []string {
	speakers := []string{a.Authority}
	if i+1 < len(path) {
		speakers = append(speakers, p.Speakers(path[i+1])...)
	}
	return speakers
}

// spokenFor returns whether one of the anchors speaks for a certificate.
func spokenFor(anchors []*list.Anchored) func(*certs.Certificate) bool {
	return func(c *certs.Certificate) bool {
		return slices.ContainsFunc(anchors, func(a *list.Anchored) bool { return a.SpeaksFor(c) })
	}
}

// revoked returns since when any of these authorities of a province has ended a certificate, by its own word or by a CRL of the
// CA. Where their lists of that CA stopped coming, that it was not ended is not known.
func (j *judgement) revoked(p *registry.Province, c *certs.Certificate, authorities []string) (since trust.Time, err error) {
	if j.s == nil {
		return 0, errors.New("no status logs are configured")
	}
	subject := statuslog.CertificateSubject(c.Issuer(), c.SerialDER)
	authorities = slices.Compact(slices.Sorted(slices.Values(authorities)))
	for _, authority := range authorities {
		if err := j.q.Budget.Take(2, budget.Lookup); err != nil {
			return 0, err
		}
		entries, e := j.s.Events(p.Code, authority, statuslog.KindCertificate, subject)
		if e != nil {
			return 0, errUnreadable
		}
		state := statuslog.Fold(entries, j.validAt)
		if now := statuslog.Fold(entries, j.q.Now); now.Status.Final() && !state.Status.Final() {
			state = now // who has the key since then writes whatever date is asked about
		}
		switch {
		case state.Status == 0 || state.Status == statuslog.StatusValid:
		case !state.Status.Final():
			err = errSuspended
		case since == 0 || state.Since < since:
			since = state.Since
		}
	}
	if since != 0 || err != nil {
		return since, err
	}
	newest, err := j.newestCRL(p, c.Issuer(), authorities)
	if err != nil {
		return 0, errUnreadable
	}
	if newest != nil {
		if _, lapsed := j.crlAge(p, newest, c.NotAfter); lapsed {
			return 0, errCRLLapsed
		}
	}
	return 0, nil
}
