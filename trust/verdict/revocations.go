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

// This file reads the statements about a certificate for couldSign (rule V13).

var certificateCodes = signingCodes{
	stolenBefore:           CertificateRevoked,
	stolenLaterProven:      CertificateRevokedLater,
	stolenLaterUnproven:    CertificateRevokedUnproven,
	suspendedBefore:        CertificateSuspended,
	suspendedLaterProven:   CertificateSuspendedLater,
	suspendedLaterUnproven: CertificateSuspendedLater,
	endedBefore:            CertificateRevoked,
	endedLater:             CertificateRevokedLater,
	suspendedPastGrace:     CertificateSuspendedPastGrace,
	other:                  CertificateStatusOther,
}

var sameKeyCodes = signingCodes{
	stolenBefore:           KeyInDoubt,
	stolenLaterProven:      CertificateRevokedLater,
	stolenLaterUnproven:    KeyInDoubt,
	suspendedBefore:        KeyInDoubt,
	suspendedLaterProven:   KeyInDoubt,
	suspendedLaterUnproven: KeyInDoubt,
	endedBefore:            KeyInDoubt,
	endedLater:             CertificateRevokedLater,
	suspendedPastGrace:     KeyInDoubt,
	other:                  KeyInDoubt,
}

// statements yields the states of c, with their events, according to the national list, the
// authorities of use and the CRLs. Each source is folded alone, so that none can correct or lift
// another's. As in the log, a possible theft in the national list applies to any requested time.
func (j *judgement) statements(
	v *Verdict,
	use *keyUse,
	c *certs.Certificate,
) iter.Seq2[[]statuslog.Entry, statuslog.State] {
	return func(yield func([]statuslog.Entry, statuslog.State) bool) {
		r, listed := j.view.National.Revocation(c)
		if listed && (r.Since <= j.validAt || r.Reason.MayBeCompromise()) {
			// The entry comes from a root's CRL, so it is judged as the event that an import would log.
			event := statuslog.Event{Status: revocation.StatusOf(r.Reason), SourceStatusCode: r.Reason.String()}
			entries := []statuslog.Entry{{Authority: statuslog.CRLAuthority, Event: event}}
			if !yield(entries, statuslog.State{Status: event.Status, Since: r.Since}) {
				return
			}
		}

		subject := statuslog.CertificateSubject(c.Issuer(), c.SerialDER)
		for i := range len(use.authorities) + 1 {
			authority := statuslog.CRLAuthority
			if i < len(use.authorities) {
				authority = use.authorities[i]
			}

			entries, state := j.statement(v, use, subject, authority)
			if len(entries) > 0 && !yield(entries, state) {
				return
			}
		}
	}
}

// statement returns one authority's events about a certificate, and their state. It reports in v if
// they cannot be read.
func (j *judgement) statement(
	v *Verdict,
	use *keyUse,
	subject trust.Subject,
	authority string,
) ([]statuslog.Entry, statuslog.State) {
	if !use.logOpen {
		return nil, statuslog.State{}
	}

	entries, err := use.log.Events(authority, statuslog.KindCertificate, subject)
	if err != nil {
		v.once(statusErrorFinding(err), "")
	}

	if len(entries) == 0 {
		return nil, statuslog.State{}
	}

	return entries, j.signingState(entries, use.log.Now)
}

// otherAuthorities returns the authorities beside those of use that list c and may have events
// about it. They may be thousands, so one look-up leaves out those that have none. An
// offline pack cannot answer that look-up.
func otherAuthorities(use *keyUse, c registry.ListedCertificate) (others []string) {
	noOtherListsIt := len(c.Authorities) == 1 && slices.Contains(use.authorities, c.Authorities[0])
	if !use.logOpen || noOtherListsIt {
		return nil
	}

	all, err := use.log.Events("", statuslog.KindCertificate, statuslog.CertificateSubject(c.Issuer(), c.SerialDER))
	if err != nil {
		others = slices.Clone(c.Authorities) // any of them may have events
	}

	for i := range all {
		if _, lists := slices.BinarySearch(c.Authorities, all[i].Authority); lists {
			others = append(others, all[i].Authority)
		}
	}

	slices.Sort(others)
	return slices.DeleteFunc(slices.Compact(others), func(authority string) bool {
		return slices.Contains(use.authorities, authority)
	})
}
