package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A pathCertificate is one certificate of the signer's path, with its subject in the status log.
type pathCertificate struct {
	at       int // index in the path; 0 is the signer
	subject  trust.Subject
	notAfter trust.Time
	issuer   *certs.Certificate // nil at the end of the path
	national bool               // the status being judged is from the national list
}

// judgeCertificates checks the status of every certificate in the path except a national root, which the national list governs.
func (j *judgement) judgeCertificates(v *Verdict, s *signer, f *statusFacts) {
	subjects := s.province.PathSubjects(s.anchor)
	for at, c := range s.path {
		b := pathCertificate{at: at, notAfter: c.NotAfter}
		if at+1 < len(s.path) {
			b.issuer = s.path[at+1]
		}
		i := at - s.carried
		switch {
		case i > 0 && b.issuer == nil:
			return // the national root
		case i < 0 || s.renewed:
			b.subject = statuslog.CertificateSubject(c.Issuer(), c.SerialDER)
		default:
			b.subject = subjects[i]
		}
		if state := nationalState(j.view.National, c, j.validAt); state.Status != 0 {
			j.judgeCertificateState(v, s, f, &pathCertificate{at: at, national: true}, state)
		}
		j.judgeCertificate(v, s, f, &b)
	}
}

// judgeCertificate applies the CRLs and the events of the anchor's own authority. No other authority can affect the credential.
func (j *judgement) judgeCertificate(v *Verdict, s *signer, f *statusFacts, b *pathCertificate) {
	for _, authority := range [...]string{s.anchor.Authority, statuslog.CRLAuthority} {
		entries, err := f.log.Events(authority, statuslog.KindCertificate, b.subject)
		if err != nil {
			v.report(statusErrorCode(err), "")
			return
		}
		if len(entries) == 0 {
			continue
		}
		state := statuslog.Fold(entries, j.validAt)
		now := statuslog.Fold(entries, j.in.Now)
		if (now.Status == statuslog.StatusRevoked || now.Status == statuslog.StatusInDoubt) && (state.Status == 0 || state.Status == statuslog.StatusValid) {
			state = now // a thief of the key can backdate signatures, so this applies to any requested time
		}
		j.judgeCertificateState(v, s, f, b, state)
	}
	if b.issuer == nil {
		return
	}
	// Once a CRL of a CA has been imported, each further one must arrive in time. Without any, only the authority's events count.
	log := j.certificateLog(s)
	newest, err := log.newestCRL(b.issuer.Subject())
	if err != nil {
		v.report(StatusUnavailable, "")
		return
	}
	if newest == nil {
		return
	}
	detail := fmt.Sprintf("certificate %d of the path: the last CRL of its CA was valid until %s", b.at+1, newest.Expires)
	switch stale, lapsed := log.crlAge(newest, b.notAfter); {
	case lapsed:
		v.report(CRLPastGrace, detail)
	case stale:
		v.report(CRLStale, detail)
	}
}

func (j *judgement) certificateLog(s *signer) certificateLog {
	l := certificateLog{province: s.province, national: j.view.National, now: j.in.Now, validAt: j.validAt}
	l.log, l.incomplete = j.log(s.anchor.Province)
	return l
}

// judgeCertificateState judges the status of a certificate. A revocation spares earlier signatures, but the signer states the signing
// time. That time is trusted only if the status rules out key theft, or if a time stamp or an earlier issuance in the log confirms it.
func (j *judgement) judgeCertificateState(v *Verdict, s *signer, f *statusFacts, b *pathCertificate, state statuslog.State) {
	detail := fmt.Sprintf("certificate %d of the path: %s", b.at+1, fmt.Sprintf("%s since %s", state.Status, state.Since))
	if b.national {
		detail = fmt.Sprintf("certificate %d of the path: %s since %s, says the national list", b.at+1, state.Status, state.Since)
	}
	issued := j.cred.Issued
	if j.proved { // by a time stamp
		issued = j.issued
	}
	later := !issued.IsZero() && issued < state.Since
	switch {
	case state.Status == 0 || state.Status == statuslog.StatusValid:
	case state.Status == statuslog.StatusInDoubt:
		v.report(StatusInDoubt, detail)
	case state.Status == statuslog.StatusSuspended && j.pastGrace(s):
		v.report(CertificateSuspendedPastGrace, detail)
	case state.Status == statuslog.StatusSuspended && later:
		v.report(CertificateSuspendedLater, detail)
	case state.Status == statuslog.StatusSuspended:
		v.report(CertificateSuspended, detail)
	case !state.Status.Final():
		v.report(CertificateStatusOther, detail)
	case !later:
		v.report(CertificateRevoked, detail)
	case state.Status != statuslog.StatusRevoked:
		v.report(CertificateRevokedLater, detail)
	case j.proved:
		v.report(CertificateRevokedLater, detail+"; a time stamp proves that the signature is older")
	case j.registered(s.anchor, f, func(e statuslog.Entry) bool { return e.Recorded < state.Since }):
		v.report(CertificateRevokedLater, detail+"; the log has an earlier issuance of this content")
	default:
		v.report(CertificateRevokedUnproven, detail)
	}
}
