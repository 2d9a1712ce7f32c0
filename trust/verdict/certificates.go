package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A behind is one certificate that the signature rests on, and what the status log knows it by.
type behind struct {
	at       int // in the path, the signer's first
	subject  trust.Subject
	notAfter trust.Time
	issuer   *certs.Certificate // nil: it stands for itself
	speakers []string           // the authorities whose word about it counts
}

// judgeCertificates looks up every certificate that the signature rests on, national roots aside: those stand and
// fall with the national list.
func (j *judgement) judgeCertificates(v *Verdict, s *signer, f *statusFacts) {
	subjects := s.province.PathSubjects(s.anchor)
	for at, c := range s.path {
		b := behind{at: at, notAfter: c.NotAfter}
		if at+1 < len(s.path) {
			b.issuer = s.path[at+1]
		}
		i := at - s.carried
		switch {
		case i > 0 && b.issuer == nil:
			return // the national root
		case i < 0 || s.other:
			b.subject = statuslog.CertificateSubject(c.Issuer(), c.SerialDER)
		default:
			b.subject = subjects[i]
		}
		b.speakers = speakersOf(s.province, s.anchor, s.path, at)
		j.judgeCertificate(v, s, f, &b)
	}
}

// responsibleFor returns the authorities whose events about path[i] count: the anchor's own, and those that list the issuing CA.
func speakersOf(p *registry.Province, a *list.Anchored, path []*certs.Certificate, i int) []string {
	all := []string{a.Authority}
	if i+1 == len(path) {
		return all
	}
	for _, authority := range p.Speakers(path[i+1]) {
		if authority != a.Authority {
			all = append(all, authority)
		}
	}
	return all
}

func (j *judgement) judgeCertificate(v *Verdict, s *signer, f *statusFacts, b *behind) {
	for _, authority := range b.speakers {
		entries, err := j.s.Events(s.anchor.Province, authority, statuslog.KindCertificate, b.subject)
		if err != nil {
			v.find(StatusUnavailable, "")
			return
		}
		if len(entries) == 0 {
			continue
		}
		state := statuslog.Fold(entries, j.validAt)
		if now := statuslog.Fold(entries, j.q.Now); now.Status == statuslog.StatusRevoked && (state.Status == 0 || state.Status == statuslog.StatusValid) {
			state = now // who has the key since then writes whatever date is asked about
		}
		j.judgeCertificateState(v, s, f, b, state)
	}
	if b.issuer == nil {
		return
	}
	// Once a CRL of a CA has been imported, each further one must arrive in time. Without any, only the authority's events count.
	log := j.certificateLog(s)
	newest, err := log.newestCRL(b.issuer.Subject(), b.speakers)
	if err != nil {
		v.find(StatusUnavailable, "")
		return
	}
	if newest == nil {
		return
	}
	detail := fmt.Sprintf("certificate %d of the path: the last CRL of its CA was good until %s", b.at+1, newest.Expires)
	switch stale, lapsed := log.crlAge(newest, b.notAfter); {
	case lapsed:
		v.find(CRLPastGrace, detail)
	case stale:
		v.find(CRLStale, detail)
	}
}

func (j *judgement) certificateLog(s *signer) certificateLog {
	return certificateLog{status: j.s, province: s.province, policy: &j.v.National.Policy, now: j.q.Now, validAt: j.validAt, budget: j.q.Budget}
}

// judgeCertificateState judges a word about a certificate. One that was ended after the signing leaves what it signed
// before, but the time of signing is the signer's own word: only where the reason excludes that somebody else had the
// key, or where the log knew the credential before, is it believed.
func (j *judgement) judgeCertificateState(v *Verdict, s *signer, f *statusFacts, b *behind, state statuslog.State) {
	detail := fmt.Sprintf("certificate %d of the path: %s since %s", b.at+1, state.Status, state.Since)
	issued := j.c.Issued
	if j.proved { // a time stamp says when
		issued = j.issued
	}
	later := !issued.IsZero() && issued < state.Since
	switch {
	case state.Status == 0 || state.Status == statuslog.StatusValid:
	case state.Status == statuslog.StatusSuspended && j.pastGrace(s):
		v.find(CertificateSuspendedPastGrace, detail)
	case state.Status == statuslog.StatusSuspended && later:
		v.find(CertificateSuspendedLater, detail)
	case state.Status == statuslog.StatusSuspended:
		v.find(CertificateSuspended, detail)
	case !state.Status.Final():
		v.find(CertificateStatusOther, detail)
	case !later:
		v.find(CertificateRevoked, detail)
	case state.Status != statuslog.StatusRevoked:
		v.find(CertificateRevokedLater, detail)
	case j.proved:
		v.find(CertificateRevokedLater, detail+"; a time stamp proves that the signature is older")
	case f.recordedBefore(state.Since):
		v.find(CertificateRevokedLater, detail+"; the log knew the credential before")
	default:
		v.find(CertificateRevokedUnproven, detail)
	}
}

// recordedBefore reports whether the issuer's authority spoke about the credential before t, by the log's time.
func (f *statusFacts) recordedBefore(t trust.Time) bool {
	return slices.ContainsFunc(f.entries, func(e statuslog.Entry) bool { return e.Recorded < t })
}
