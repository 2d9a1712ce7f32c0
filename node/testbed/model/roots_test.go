package model_test

import (
	"cmp"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// rootCRL has the coordinator list the CA of a province, make its entry worse, or lift its hold. A
// final entry ends all new licences of the province, so holds are more frequent.
func (w *world) rootCRL() bool {
	a := w.usedAnchor(func(*anchor) bool { return true })
	if a == nil {
		return false
	}

	p := a.authority.home
	time.Sleep(time.Second) // CRLs differ in their dates
	var entries []national.Revocation
	for _, crl := range w.National().RevokedCertificates {
		entries = append(entries, crl.Entries...)
	}

	next := national.Revocation{
		Serial: national.SerialOf(p.CA.Certificate.SerialDER),
		Since:  now() - trust.Time(w.drawNumber("hours ago", 2)*hour),
	}
	switch i := slices.IndexFunc(entries, func(r national.Revocation) bool { return r.Serial == next.Serial }); {
	case i < 0:
		next.Reason = pick(w, "reason", []certs.Reason{
			certs.CertificateHold,
			certs.CertificateHold,
			certs.CessationOfOperation,
			certs.Unspecified,
			certs.KeyCompromise,
		})
		entries = append(entries, next)
	case entries[i].Reason == certs.CertificateHold:
		next.Reason = certs.RemoveFromCRL
		next.Since = now()
		entries = slices.Delete(entries, i, i+1)
	case entries[i].Reason == certs.CessationOfOperation, entries[i].Reason == certs.Unspecified:
		next.Reason = certs.KeyCompromise
		entries[i] = entries[i].Merge(next)
	default:
		return false
	}

	slices.SortFunc(entries, func(a, b national.Revocation) int { return cmp.Compare(a.Serial, b.Serial) })
	w.NextNational(func(l *national.List) {
		l.NextUpdate = l.Issued + year
		l.RevokedCertificates = []national.RootCRL{{
			Issuer:     w.Root.Certificate.RawSubject,
			Series:     trust.Digest{1},
			ThisUpdate: now(),
			Entries:    entries,
		}}
	})

	f := w.stateFact(p, model.RootCRL, p.name(), crlStatuses[next.Reason], next.Since)
	f.NoReason = next.Reason == certs.Unspecified
	w.notef("the root states of the CA of %s (%s)", describe(f), next.Reason)
	w.announceNationalList()
	w.affected = p
	return true
}
