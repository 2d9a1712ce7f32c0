package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A pathCertificate is one certificate of the signer's path, with its subject in the status log.
type pathCertificate struct {
	at      int // index in the path; 0 is the signer
	subject trust.Subject
	cert    *certs.Certificate
	issuer  *certs.Certificate // nil at the end of the path
}

// judgeCertificates checks the status of every certificate in the path except a national root, which the national list governs.
func (j *judgement) judgeCertificates(v *Verdict, s *signer, f *statusFacts) {
	for at, c := range s.path {
		b := pathCertificate{at: at, cert: c, subject: statuslog.CertificateSubject(c.Issuer(), c.SerialDER)}
		if at+1 < len(s.path) {
			b.issuer = s.path[at+1]
		}
		if at > s.carried && b.issuer == nil {
			return // the national root
		}
		if state := nationalState(j.view.National, c, j.validAt); state.Status != 0 {
			detail := func(status string) string {
				return fmt.Sprintf("certificate %d of the path: %s, says the national list", at+1, status)
			}
			j.judgeSigning(v, s, f, j.issuersSigning(&certificateCodes, detail), nil, state)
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
		use := j.issuersSigning(&certificateCodes, func(status string) string { return fmt.Sprintf("certificate %d of the path: %s", b.at+1, status) })
		state := j.signingState(entries, f.log.Now)
		j.judgeSigning(v, s, f, use, entries, state)
		v.keySuspect = v.keySuspect || b.at == 0 && mayBeStolen(state.Status)
	}
	if b.issuer == nil {
		return
	}
	// A listed CRL must have arrived, and each further one must arrive in time. Without any, only the authority's events count.
	log := j.certificateLog(s)
	partition := s.province.PartitionOf(b.cert)
	newest, err := log.log.CRLOf(partition, b.cert.Issuer())
	if err != nil {
		v.report(StatusUnavailable, "")
		return
	}
	if newest == nil {
		if partition != nil {
			v.report(CRLNotLoaded, fmt.Sprintf("certificate %d of the path: no CRL of its CA has arrived", b.at+1))
		}
		return
	}
	detail := fmt.Sprintf("certificate %d of the path: the last CRL of its CA was valid until %s", b.at+1, newest.Expires)
	switch stale, lapsed := log.crlAge(newest, b.cert.NotAfter); {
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

var certificateCodes = signingCodes{
	stolenBefore: CertificateRevoked, stolenLaterProven: CertificateRevokedLater, stolenLaterUnproven: CertificateRevokedUnproven,
	suspendedBefore: CertificateSuspended, suspendedLaterProven: CertificateSuspendedLater, suspendedLaterUnproven: CertificateSuspendedLater,
	endedBefore: CertificateRevoked, endedLater: CertificateRevokedLater,
	suspendedPastGrace: CertificateSuspendedPastGrace, other: CertificateStatusOther,
}
