package revocation_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// caWithRespelledName renews the CA's certificate with the same key, and the same name in another
// string type and letter case.
func (w *world) caWithRespelledName() *certs.Certificate {
	w.t.Helper()
	printable := []byte("\x13\x06CRL CA")
	utf8 := []byte("\x0c\x06crl ca")
	if !bytes.Contains(w.ca.RawSubject, printable) {
		w.t.Fatalf("the CA's name is % x, want a PrintableString in it", w.ca.RawSubject)
	}

	ca := *w.ca
	ca.RawSubject = bytes.Replace(w.ca.RawSubject, printable, utf8, 1)
	return &ca
}

// A CRL may encode its issuer in another string type. Its revocations are found under any spelling
// of the name.
func TestCRLWithRespelledIssuerName(t *testing.T) {
	w := newWorld(t)
	template := w.nextTemplate(now-hour, entryForSerial(1, certs.KeyCompromise, now-9*hour))
	der, err := certs.MakeCRL(template, w.caWithRespelledName(), w.key)
	if err != nil {
		t.Fatal(err)
	}

	crl, err := certs.ParseCRL(der)
	if err != nil {
		t.Fatal(err)
	}

	if bytes.Equal(crl.RawIssuer, w.ca.RawSubject) {
		t.Fatal("the CRL spells the name as the certificate does")
	}

	w.importInPages(crl, largePageSize)
	w.assertStatusOfSerial(1, statuslog.StatusRevoked, now-9*hour)
	// Both spellings belong to one series.
	w.importInPages(w.signNextCRL(now, entryForSerial(1, certs.KeyCompromise, now-9*hour)), largePageSize)
}

// A CA with two keys under one name has a separately numbered CRL series for each key. Neither
// series lifts the holds of the other.
func TestCAWithTwoKeys(t *testing.T) {
	w := newWorld(t)
	second := *w
	second.ca, second.key = newCA(t, "CRL CA")
	w.anchors = append(w.anchors, &list.AcceptedAnchor{
		Anchor: list.Anchor{Authority: police},
		Path:   []*certs.Certificate{second.ca},
	})
	second.anchors = w.anchors
	second.lastCRLNumber = 100
	w.importInPages(w.signNextCRL(now-5*hour, entryForSerial(1, certs.CertificateHold, now-9*hour)), largePageSize)
	hold := entryForSerial(2, certs.CertificateHold, now-9*hour)
	second.importInPages(second.signNextCRL(now-4*hour, hold), largePageSize)

	// a lower number, of the other key
	w.importInPages(w.signNextCRL(now-3*hour, entryForSerial(1, certs.CertificateHold, now-9*hour)), largePageSize)
	w.assertStatusOfSerial(1, statuslog.StatusSuspended, now-9*hour)
	w.assertStatusOfSerial(2, statuslog.StatusSuspended, now-9*hour)
	second.importInPages(second.signNextCRL(now-2*hour), largePageSize)
	w.assertStatusOfSerial(1, statuslog.StatusSuspended, now-9*hour)
	w.assertStatusOfSerial(2, statuslog.StatusValid, now-2*hour)
}

// Among a CA's certificates for one key, Check uses the one that was in force when the CRL was issued.
func TestRenewedCA(t *testing.T) {
	w := newWorld(t)
	newCACert := func(from, until trust.Time) *certs.Certificate {
		der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
			CommonName: "CRL CA",
			NotBefore:  from,
			NotAfter:   until,
			IsCA:       true,
			PathLen:    -1,
		}, w.key)
		if err != nil {
			t.Fatal(err)
		}

		c, err := certs.Parse(der)
		if err != nil {
			t.Fatal(err)
		}

		return c
	}

	expired := newCACert(now-100*hour, now-50*hour)
	current := newCACert(now-60*hour, now+100*hour)
	anchor := func(ca *certs.Certificate) *list.AcceptedAnchor {
		return &list.AcceptedAnchor{Anchor: list.Anchor{Authority: police}, Path: []*certs.Certificate{ca}}
	}

	crl := w.signNextCRL(now - hour)
	for name, c := range map[string]struct {
		anchors      []*list.AcceptedAnchor
		wantAccepted bool
	}{
		"ended only":          {[]*list.AcceptedAnchor{anchor(expired)}, false},
		"ended, then renewed": {[]*list.AcceptedAnchor{anchor(expired), anchor(current)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := revocation.Check(crl, &national.Document{}, c.anchors, police, w.log, now, skew)
			if (err == nil) != c.wantAccepted {
				t.Errorf("Check = %v, want it taken: %v", err, c.wantAccepted)
			}
		})
	}
}

// The log revokes one of two certificates of the CA's key. Only a compromise stops its CRLs.
func TestRecertifiedCA(t *testing.T) {
	for _, reason := range []certs.Reason{certs.Superseded, certs.Unspecified, certs.CACompromise} {
		for revoked := range 2 {
			t.Run(fmt.Sprintf("%s, certificate %d", reason, revoked), func(t *testing.T) {
				w := newWorld(t)
				template := certs.Template{CommonName: "CRL CA", IsCA: true, NotBefore: now - 9*hour, NotAfter: now}
				renewal := trusttest.Must(
					certs.Parse(trusttest.Must(certs.CreateSelfSigned(rand.Reader, template, w.key))),
				)
				both := []*certs.Certificate{w.ca, renewal}
				l := list.List{Anchors: []list.Anchor{{Authority: police, Certificate: w.ca.Raw}}}
				entry := &national.Province{Algorithms: []string{"SM2"}}
				anchors := list.Evaluate(&list.Document{List: l}, entry, both).Anchors
				w.log.append(statuslog.Event{
					Kind:             statuslog.KindCertificate,
					Subject:          statuslog.CertificateSubject(both[revoked].Issuer(), both[revoked].SerialDER),
					Status:           revocation.StatusOf(reason),
					SourceStatusCode: reason.String(),
					Effective:        now - 2*hour,
				})

				crl := w.signNextCRL(now - hour)
				_, err := revocation.Check(crl, &national.Document{}, anchors, police, w.log, now, skew)
				if want := reason != certs.CACompromise; (err == nil) != want {
					t.Errorf("Check() = %v, want success: %v", err, want)
				}
			})
		}
	}
}

// A stolen key can backdate CRLs, so all CRLs of a revoked CA are rejected.
func TestRevokedSigner(t *testing.T) {
	w := newWorld(t)
	subject := statuslog.CertificateSubject(w.ca.Issuer(), w.ca.SerialDER)
	logCAStatus := func(s statuslog.Status) {
		w.log.append(statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   subject,
			Status:    s,
			Effective: now - 2*hour,
		})
	}

	before := w.signNextCRL(now - 3*hour)
	after := w.signNextCRL(now - hour)
	logCAStatus(statuslog.StatusSuperseded)
	if _, err := w.checkCRL(before); err != nil {
		t.Errorf("made before the certificate was superseded: Check = %v, want it taken", err)
	}

	if _, err := w.checkCRL(after); err == nil {
		t.Error("made after the certificate was superseded: it is taken")
	}

	w.log = newFakeLog()
	logCAStatus(statuslog.StatusRevoked)
	if _, err := w.checkCRL(before); err == nil {
		t.Error("signed with a key that was revoked since: it is taken")
	}
}

// An authority that declares a CA revoked stops its own imports, but not those of others.
func TestAuthorityCannotBlockTheImportsOfAnother(t *testing.T) {
	w := newWorld(t)
	w.anchors[0].Path = w.anchors[1].Path // the other authority shares the police's CA
	subject := statuslog.CertificateSubject(w.ca.Issuer(), w.ca.SerialDER)
	w.log.appendAs(otherAuthority, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   subject,
		Status:    statuslog.StatusRevoked,
		Effective: now - 2*hour,
	})
	crl := w.signNextCRL(now)
	for authority, accepted := range map[string]bool{police: true, otherAuthority: false} {
		t.Run("imported by "+authority, func(t *testing.T) {
			_, err := revocation.Check(crl, &national.Document{}, w.anchors, authority, w.log, now, skew)
			if (err == nil) != accepted {
				t.Errorf("Check(as %s) = %v, want it accepted: %v", authority, err, accepted)
			}
		})
	}
}

// The owner of a subordinate CA creates a CA with the name of another authority's CA. Its CRL would
// name the same certificates. The CAs of all worlds have the same name, and anchor 0 belongs to
// otherAuthority.
func TestNamesakeOfAHigherCA(t *testing.T) {
	w := newWorld(t)
	namesake := newWorld(t)
	between, _ := newCA(t, "Subordinate CA")
	w.anchors[0].Path = []*certs.Certificate{namesake.ca, between, w.ca}
	forged := namesake.signNextCRL(now, entryForSerial(1, certs.KeyCompromise, now-hour))
	_, err := revocation.Check(forged, &national.Document{}, w.anchors, otherAuthority, w.log, now, skew)
	if r, refused := trust.AsRefusal(err); !refused || r.Code != trust.UnknownAuthority {
		t.Errorf("Check(the namesake's CRL) = %v, want %s", err, trust.UnknownAuthority)
	}

	if _, err := w.checkCRL(w.signNextCRL(now)); err != nil {
		t.Errorf("Check(the real CA's CRL) = %v, want nil", err)
	}

	w.anchors[0].Path = []*certs.Certificate{namesake.ca, w.ca}
	_, err = revocation.Check(forged, &national.Document{}, w.anchors, otherAuthority, w.log, now, skew)
	if err != nil {
		t.Errorf("Check(a CRL under a new key that the CA has certified itself) = %v, want nil", err)
	}
}

// A single signer makes its own certificate, and so can give it the name of a CA and the key usage
// cRLSign.
func TestSingleSignerCannotSignCRLs(t *testing.T) {
	w := newWorld(t)
	impostor := newWorld(t)
	der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: w.ca.CommonName(),
		NotBefore:  w.ca.NotBefore,
		NotAfter:   w.ca.NotAfter,
		KeyUsage:   certs.DigitalSignature | certs.CRLSign,
	}, impostor.key)
	if err != nil {
		t.Fatal(err)
	}

	signerCert, err := certs.Parse(der)
	if err != nil {
		t.Fatal(err)
	}

	w.anchors[0].Path = []*certs.Certificate{signerCert}
	crl := impostor.signNextCRL(now, entryForSerial(1, certs.KeyCompromise, now-hour))
	for _, authority := range []string{otherAuthority, statuslog.CRLAuthority} {
		if _, err := revocation.Check(crl, &national.Document{}, w.anchors, authority, w.log, now, skew); err == nil {
			t.Errorf("Check(the single signer's CRL) for %s = nil, want a refusal", authority)
		}
	}
}
