package revocation_test

import (
	"crypto/x509/pkix"
	"math/big"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A delta CRL can add revocations and holds, but only a newer complete CRL lifts a hold. The CA
// issues its CRLs on the hour, and they arrive in the order of the steps. A hold is a temporary
// suspension. Each step imports a CRL that lists the police's certificate with the given reason or
// omits it, and checks the certificate's status.
func TestDeltasOnlyAdd(t *testing.T) {
	const (
		complete = false
		delta    = true
		omitted  = certs.Unspecified
	)
	const (
		noStatus = 0
		valid    = statuslog.StatusValid
		onHold   = statuslog.StatusSuspended
		revoked  = statuslog.StatusRevoked
	)
	type step struct {
		delta  bool
		hour   trust.Time
		reason certs.Reason
		want   statuslog.Status
	}
	for name, steps := range map[string][]step{
		"a revocation, and a late complete CRL": {
			{complete, 1, omitted, noStatus},
			{delta, 3, certs.KeyCompromise, revoked},
			{complete, 2, omitted, revoked},
		},
		"a revocation before any complete CRL": {{delta, 2, certs.KeyCompromise, revoked}},
		"a revocation in an outdated delta": {
			{complete, 3, omitted, noStatus},
			{delta, 2, certs.KeyCompromise, revoked},
		},
		"removeFromCRL waits": {
			{complete, 1, certs.CertificateHold, onHold},
			{delta, 2, omitted, onHold},
			{delta, 3, certs.RemoveFromCRL, onHold},
			{complete, 4, omitted, valid},
		},
		"only a newer complete CRL lifts a delta's hold": {
			{delta, 3, certs.CertificateHold, onHold},
			{complete, 2, omitted, onHold},
			{complete, 3, omitted, onHold},
			{complete, 4, omitted, valid},
			{delta, 3, certs.CertificateHold, valid},
		},
		"a hold that is lifted and renewed": {
			{complete, 1, certs.CertificateHold, onHold},
			{delta, 3, certs.CertificateHold, onHold},
			{complete, 2, omitted, valid},
			{delta, 3, certs.CertificateHold, onHold},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			p := w.newProvinceWithPoliceCRL(crl1URL)
			for i, s := range steps {
				issuedAt := now - 10*hour + s.hour*hour
				template := certs.CRLTemplate{
					Number:     big.NewInt(int64(s.hour)),
					ThisUpdate: issuedAt,
					NextUpdate: now + hour,
				}
				if s.delta {
					template.BaseNumber = big.NewInt(1)
				}

				if s.reason != omitted {
					template.Entries = []certs.RevokedEntry{entryForSerial(policeSerial, s.reason, issuedAt-1)}
				}

				checked := trusttest.Must(w.checkFetched(p, w.signCRL(template)))
				if !checked.IsFullyImported() {
					w.importChecked(checked, nil)
				}

				subject := statuslog.CertificateSubject(w.ca.Subject(), serial(policeSerial))
				got := statuslog.Fold(w.log.entries[subject], now).Status
				if got != s.want {
					t.Errorf("status after step %d = %s, want %s", i, got, s.want)
				}
			}
		})
	}
}

// Importing a delta CRL logs one event under a subject for delta CRLs, separate from that of
// complete CRLs. An older delta CRL is then refused.
func TestDeltasHaveTheirOwnOrder(t *testing.T) {
	const pageSize = 1

	w := newWorld(t)
	older := w.nextTemplate(now - 2*hour)
	newer := w.nextTemplate(now - hour)
	older.BaseNumber = big.NewInt(1)
	newer.BaseNumber = big.NewInt(1)
	events := w.importInPages(w.signCRL(newer), pageSize).Events
	if len(events) != 1 || events[0].Subject != statuslog.DeltaCRLSubject(statuslog.CRLSubject(w.ca, nil)) {
		t.Errorf("events of a delta CRL = %+v, want one that does not count as a complete CRL", events)
	}

	if _, err := w.checkCRL(w.signCRL(older)); err == nil {
		t.Error("Check accepts an older delta CRL")
	}
}

// A delta CRL that builds on complete CRL 2 arrives while only CRL 1 is imported. Its revocation is
// logged, but not the event that records the delta CRL as current. After CRL 2 is imported, an
// empty delta CRL does get that event.
func TestDeltaIsCurrentOnlyWithItsBase(t *testing.T) {
	w := newWorld(t)
	p := w.newProvinceWithPoliceCRL(crl1URL)
	importAndCountEvents := func(number int64, base *big.Int, entries ...certs.RevokedEntry) int {
		crl := w.signCRL(certs.CRLTemplate{
			Number:     big.NewInt(number),
			BaseNumber: base,
			ThisUpdate: now - trust.Time(5-number)*hour,
			NextUpdate: now + hour,
			Entries:    entries,
		})
		return len(w.importChecked(w.checkFetched(p, crl)).Events)
	}

	importAndCountEvents(1, nil)
	theft := entryForSerial(policeSerial, certs.KeyCompromise, now-3*hour)
	if got := importAndCountEvents(3, big.NewInt(2), theft); got != 1 {
		t.Errorf("a delta without its base gives %d events, want only its revocation", got)
	}

	importAndCountEvents(2, nil)
	if got := importAndCountEvents(4, big.NewInt(2)); got != 1 {
		t.Errorf("a delta with its base gives %d events, want its own", got)
	}
}

// The log must show that a CA publishes delta CRLs even before the first delta CRL arrives.
func TestCompleteCRLAnnouncesDeltas(t *testing.T) {
	w := newWorld(t)
	marker := statuslog.FreshestCRLMarkerSubject(statuslog.CRLSubject(w.ca, nil))
	w.importInPages(w.signNextCRL(now-2*hour), smallPageSize)
	if got := len(w.log.entries[marker]); got != 0 {
		t.Errorf("a CRL without freshestCRL logs %d markers, want 0", got)
	}

	freshestCRL := pkix.Extension{Id: []int{2, 5, 29, 46}, Value: []byte{0x30, 0}}
	template := w.nextTemplate(now - hour)
	template.ExtraExtensions = []pkix.Extension{freshestCRL}
	w.importInPages(w.signCRL(template), smallPageSize)
	if got := len(w.log.entries[marker]); got != 1 {
		t.Errorf("a CRL with freshestCRL logs %d markers, want 1", got)
	}
}
