package verdict_test

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// certify returns a certificate with the default validity, modified by change.
func certify(
	name string,
	of *sm2sig.PrivateKey,
	by *certs.Certificate,
	byKey *sm2sig.PrivateKey,
	change func(*certs.Template),
) *certs.Certificate {
	t := certs.Template{CommonName: name, OrganizationCode: police, NotBefore: begin, NotAfter: end, PathLen: -1}
	change(&t)
	if by == nil {
		return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, of))))
	}

	return must(certs.Parse(must(certs.Issue(rand.Reader, t, of.Public(), by, byKey))))
}

func authorityOf(from, until trust.Time, pathLen int) func(*certs.Template) {
	return func(t *certs.Template) {
		t.IsCA = true
		t.PathLen = pathLen
		t.NotBefore = from
		t.NotAfter = until
		t.OrganizationCode = ""
	}
}

// purposeRow is a row whose signer is listed under a CA and has a certificate with the given purposes.
func purposeRow(name string, want verdict.Result, reasons codes, purposes ...string) row {
	return row{name, func(w *world) {
		k := keys()
		w.carry(
			certify("server", k.leafKey, k.ca, k.caKey, func(t *certs.Template) { t.ExtendedKeyUsage = purposes }).Raw,
		)
	}, want, reasons}
}

var pathRows = []row{
	purposeRow("certificate of a web server", verdict.Indeterminate, codes{verdict.CertificateMayNotSign},
		"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"),
	purposeRow("certificate for OCSP", verdict.Indeterminate, codes{verdict.CertificateMayNotSign},
		"1.3.6.1.5.5.7.3.9"),
	purposeRow("certificate for timestamps",
		verdict.Indeterminate, codes{verdict.CertificateMayNotSign}, certs.Timestamping),
	purposeRow("certificate for mail and logging in", verdict.Valid, nil, "1.3.6.1.5.5.7.3.2", "1.3.6.1.5.5.7.3.4"),

	{"a carried CA more than the national root allows", func(w *world) {
		k := keys()
		root := certify("narrow root", k.foreignCAKey, nil, nil, authorityOf(begin, end, 1))
		ca := certify("CA", k.caKey, root, k.foreignCAKey, authorityOf(begin, end, -1))
		w.national.Roots = append(w.national.Roots, root.Raw)
		w.anchor(shanghai, "ca").Certificate = ca.Raw
		sub := certify("sub CA", k.subCAKey, ca, k.caKey, authorityOf(begin, end, -1))
		w.carry(certify("leaf", k.leafKey, sub, k.subCAKey, func(*certs.Template) {}).Raw, sub.Raw)
	}, verdict.Indeterminate, inDoubt},

	{"the CA has renewed its certificate", renewedCA(issued-day, issued-2*day), verdict.Valid, nil},
	{
		"the CA's certificates leave a gap at the time of issue",
		renewedCA(issued-day, issued+day),
		verdict.Valid,
		codes{verdict.CACertifiedLater},
	},
}

// renewedCA has the police's certificate under a CA with two certificates for its key: one until a
// moment, one from a moment on.
func renewedCA(until, from trust.Time) func(*world) {
	return func(w *world) {
		k := keys()
		first := certify("renewing CA", k.caKey, k.root, k.rootKey, authorityOf(begin, until, -1))
		second := certify("renewing CA", k.caKey, k.root, k.rootKey, authorityOf(from, end, -1))
		w.police().Certificate = certify("police", k.policeKey, first, k.caKey, func(*certs.Template) {}).Raw
		w.lists[shanghai].Anchors = append(
			[]list.Anchor{anchor("a-first", police, first.Raw), anchor("a-second", police, second.Raw)},
			w.lists[shanghai].Anchors...,
		)
	}
}
