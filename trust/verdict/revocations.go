package verdict

import (
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// This file reads the statements about a certificate for judgeKeyUse (rule V13).

var certificateFindings = signingFindings{
	revokedBefore:          CertificateRevoked,
	revokedLaterProven:     CertificateRevokedLater,
	revokedLaterUnproven:   CertificateRevokedUnproven,
	suspendedBefore:        CertificateSuspended,
	suspendedLaterProven:   CertificateSuspendedLater,
	suspendedLaterUnproven: CertificateSuspendedLater,
	retiredBefore:          CertificateRevoked,
	retiredLater:           CertificateRevokedLater,
	suspendedPastGrace:     CertificateSuspendedPastGrace,
	otherStatus:            CertificateStatusOther,
}

var sameKeyFindings = signingFindings{
	revokedBefore:          KeyInDoubt,
	revokedLaterProven:     CertificateRevokedLater,
	revokedLaterUnproven:   KeyInDoubt,
	suspendedBefore:        KeyInDoubt,
	suspendedLaterProven:   KeyInDoubt,
	suspendedLaterUnproven: KeyInDoubt,
	retiredBefore:          KeyInDoubt,
	retiredLater:           CertificateRevokedLater,
	suspendedPastGrace:     KeyInDoubt,
	otherStatus:            KeyInDoubt,
}

// certificateStates yields the states of cert, with their events, according to the national list,
// use.authorities and the CRLs. Each source is folded separately, so that no source can correct or
// lift another's events. As in the log, a possible compromise in the national list applies to any
// requested time.
func (j *judgement) certificateStates(
	v *Verdict,
	use *keyUse,
	cert *certs.Certificate,
) iter.Seq2[[]statuslog.Entry, statuslog.State] {
	return func(yield func([]statuslog.Entry, statuslog.State) bool) {
		nationalRevocation, isListed := j.view.National.Revocation(cert)
		if isListed && (nationalRevocation.Since <= j.validAt || nationalRevocation.Reason.MayBeCompromise()) {
			// The entry comes from a root's CRL, so it is judged as the event that an import would log.
			event := statuslog.Event{
				Status:           revocation.StatusOf(nationalRevocation.Reason),
				SourceStatusCode: nationalRevocation.Reason.String(),
			}
			entries := []statuslog.Entry{{Authority: statuslog.CRLAuthority, Event: event}}
			if !yield(entries, statuslog.State{Status: event.Status, Since: nationalRevocation.Since}) {
				return
			}
		}

		subject := statuslog.CertificateSubject(cert.Issuer(), cert.SerialDER)
		for i := range len(use.authorities) + 1 {
			authority := statuslog.CRLAuthority
			if i < len(use.authorities) {
				authority = use.authorities[i]
			}

			entries, state := j.readCertificateState(v, use, subject, authority)
			if len(entries) > 0 && !yield(entries, state) {
				return
			}
		}
	}
}

// readCertificateState returns one authority's events about a certificate, and their state. It adds
// a finding to v if the events cannot be read.
func (j *judgement) readCertificateState(
	v *Verdict,
	use *keyUse,
	subject trust.Subject,
	authority string,
) ([]statuslog.Entry, statuslog.State) {
	if !use.isLogOpen {
		return nil, statuslog.State{}
	}

	entries, err := use.log.Events(authority, statuslog.KindCertificate, subject)
	if err != nil {
		v.reportOnce(StatusUnavailable, "")
	}

	if len(entries) == 0 {
		return nil, statuslog.State{}
	}

	return entries, j.foldSignerState(entries, use.log.Now)
}

// otherAuthoritiesWithEvents returns the authorities, other than use.authorities, that list cert
// and may have events about it. There may be thousands, so a single lookup filters out the
// authorities without events.
func otherAuthoritiesWithEvents(use *keyUse, cert registry.ListedCertificate) (authorities []string) {
	hasNoOtherAuthority := len(cert.Authorities) == 1 && slices.Contains(use.authorities, cert.Authorities[0])
	if !use.isLogOpen || hasNoOtherAuthority {
		return nil
	}

	entries, err := use.log.Events("",
		statuslog.KindCertificate, statuslog.CertificateSubject(cert.Issuer(), cert.SerialDER))
	if err != nil {
		authorities = slices.Clone(cert.Authorities) // any of them may have events
	}

	for i := range entries {
		if _, listsCert := slices.BinarySearch(cert.Authorities, entries[i].Authority); listsCert {
			authorities = append(authorities, entries[i].Authority)
		}
	}

	slices.Sort(authorities)
	return slices.DeleteFunc(slices.Compact(authorities), func(authority string) bool {
		return slices.Contains(use.authorities, authority)
	})
}
