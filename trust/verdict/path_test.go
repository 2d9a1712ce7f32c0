package verdict_test

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// issueCert returns a certificate with the default validity, modified by change.
func issueCert(
	name string,
	key *sm2sig.PrivateKey,
	issuer *certs.Certificate,
	issuerKey *sm2sig.PrivateKey,
	change func(*certs.Template),
) *certs.Certificate {
	t := certs.Template{
		CommonName:       name,
		OrganizationCode: police,
		NotBefore:        certStart,
		NotAfter:         certEnd,
		PathLen:          -1,
	}
	change(&t)
	if issuer == nil {
		return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, key))))
	}

	return must(certs.Parse(must(certs.Issue(rand.Reader, t, key.Public(), issuer, issuerKey))))
}

func asCA(from, until trust.Time, pathLen int) func(*certs.Template) {
	return func(t *certs.Template) {
		t.IsCA = true
		t.PathLen = pathLen
		t.NotBefore = from
		t.NotAfter = until
		t.OrganizationCode = ""
	}
}

// purposeRow is a row whose signer is listed under a CA and has a certificate with the given purposes.
func purposeRow(name string, want verdict.Result, reasons findingList, purposes ...string) verdictCase {
	return verdictCase{name, func(w *world) {
		k := keys()
		w.useCodeWithChain(
			issueCert("server", k.leafKey, k.ca, k.caKey, func(t *certs.Template) {
				t.ExtendedKeyUsage = purposes
			}).Raw,
		)
	}, want, reasons}
}

var pathRows = []verdictCase{
	purposeRow("certificate of a web server", verdict.Indeterminate, findingList{verdict.CertificateMayNotSign},
		"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"),
	purposeRow("certificate for OCSP", verdict.Indeterminate, findingList{verdict.CertificateMayNotSign},
		"1.3.6.1.5.5.7.3.9"),
	purposeRow("certificate for timestamps",
		verdict.Indeterminate, findingList{verdict.CertificateMayNotSign}, certs.Timestamping),
	purposeRow("certificate for mail and logging in", verdict.Valid, nil, "1.3.6.1.5.5.7.3.2", "1.3.6.1.5.5.7.3.4"),

	{"a carried CA more than the national root allows", func(w *world) {
		k := keys()
		root := issueCert("narrow root", k.foreignCAKey, nil, nil, asCA(certStart, certEnd, 1))
		ca := issueCert("CA", k.caKey, root, k.foreignCAKey, asCA(certStart, certEnd, -1))
		w.national.Roots = append(w.national.Roots, root.Raw)
		w.anchor(shanghai, "ca").Certificate = ca.Raw
		sub := issueCert("sub CA", k.subCAKey, ca, k.caKey, asCA(certStart, certEnd, -1))
		w.useCodeWithChain(issueCert("leaf", k.leafKey, sub, k.subCAKey, func(*certs.Template) {}).Raw, sub.Raw)
	}, verdict.Indeterminate, inDoubt},

	{"the CA has renewed its certificate", withRenewedCA(issuedAt-day, issuedAt-2*day), verdict.Valid, nil},
	{
		"the CA's certificates leave a gap at the time of issue",
		withRenewedCA(issuedAt-day, issuedAt+day),
		verdict.Valid,
		findingList{verdict.CACertifiedLater},
	},
}

// withRenewedCA puts the police's certificate under a CA that has two certificates for its key. The
// first expires at until, and the second starts at from.
func withRenewedCA(until, from trust.Time) func(*world) {
	return func(w *world) {
		k := keys()
		first := issueCert("renewing CA", k.caKey, k.root, k.rootKey, asCA(certStart, until, -1))
		second := issueCert("renewing CA", k.caKey, k.root, k.rootKey, asCA(from, certEnd, -1))
		w.policeAnchor().Certificate = issueCert("police", k.policeKey, first, k.caKey, func(*certs.Template) {}).Raw
		w.lists[shanghai].Anchors = append(
			[]list.Anchor{newAnchor("a-first", police, first.Raw), newAnchor("a-second", police, second.Raw)},
			w.lists[shanghai].Anchors...,
		)
	}
}
