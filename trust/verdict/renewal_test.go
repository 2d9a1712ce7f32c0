package verdict_test

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// listRenewedPoliceCert lists another certificate for the key of the police, and makes the
// credential name no anchor, as a sealed file does.
func listRenewedPoliceCert(w *world, from, until trust.Time) *list.Anchor {
	k := keys()
	a := listPoliceCertAgain(w, "twice", police)
	a.Certificate = must(certs.Issue(
		rand.Reader,
		certs.Template{CommonName: "police", NotBefore: from, NotAfter: until},
		k.policeKey.Public(),
		k.root,
		k.rootKey,
	))
	a.Since = from
	w.cred.Anchor = ""
	return a
}

func logCertStatus(w *world, der []byte, s statuslog.Status, at trust.Time) {
	w.logEvent(shanghai, police, 0, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   certificateSubject(der),
		Status:    s,
		Effective: at,
	})
}

// sealUnderRenewal seals a file under a current certificate, and lists only an expired certificate
// for the same key.
func sealUnderRenewal(w *world) {
	w.useSealedOFD(defaultOFD)
	w.policeAnchor().Certificate = newPoliceCert(certStart, issuedAt-day)
}

// listedPoliceSigner returns the police's key with the certificate that its anchor has now.
func (w *world) listedPoliceSigner() ofdtest.Identity {
	return ofdtest.Identity{Certificate: mustParseCert(w.policeAnchor().Certificate), Key: keys().policeKey}
}

func listRenewal(w *world) { w.listSigner(police, policeSigner()) }

// sealAfterReplacement is like sealUnderRenewal, but the listed certificate is superseded instead of
// expired.
func sealAfterReplacement(w *world) {
	w.useSealedOFD(defaultOFD)
	w.policeAnchor().Certificate = newPoliceCert(certStart, certEnd-day)
	logCertStatus(w, w.policeAnchor().Certificate, statuslog.StatusSuperseded, issuedAt-day)
}

// newCACertUntil returns an additional certificate with the name and the key of the test CA.
func newCACertUntil(until trust.Time) []byte {
	k := keys()
	return issueCert("test CA", k.caKey, k.root, k.rootKey, func(t *certs.Template) {
		asCA(certStart, until, -1)(t)
		t.Organization = "Hutong test"
	}).Raw
}

var renewalRows = []verdictCase{
	sealRow("the predecessor of an unlisted renewal is superseded", verdict.Indeterminate,
		findingList{verdict.CertificateReplaced}, sealAfterReplacement),
	sealRow("a still older anchor does not answer for a superseded one", verdict.Indeterminate,
		findingList{verdict.CertificateReplaced}, sealAfterReplacement, func(w *world) {
			w.listSigner(police, ofdtest.Identity{Certificate: mustParseCert(newPoliceCert(certStart, certEnd-2*day))})
		}),
	sealRow("the renewal is not listed", verdict.Indeterminate, findingList{verdict.RenewalNotListed},
		sealUnderRenewal),
	sealRow("the renewal is not listed, and its predecessor has just expired", verdict.Indeterminate,
		findingList{verdict.RenewalNotListed}, sealUnderRenewal,
		func(w *world) { w.policeAnchor().Certificate = newPoliceCert(certStart, issuedAt-1) }),
	sealRow("the renewal is listed", verdict.Valid, nil, sealUnderRenewal, listRenewal),
	sealRow("the renewal is listed and withdrawn", verdict.Invalid, findingList{verdict.AnchorWithdrawn},
		sealUnderRenewal, listRenewal, func(w *world) { withdraw(w.anchor(shanghai, newSignerAnchorID), issuedAt) }),
	sealRow("the unlisted renewal is revoked", verdict.Invalid,
		findingList{verdict.CertificateNotInForce, verdict.KeyInDoubt},
		sealUnderRenewal, func(w *world) { logCertStatus(w, keys().police, statuslog.StatusRevoked, issuedAt) }),
	sealRow("the predecessor of an unlisted renewal is revoked", verdict.Invalid,
		findingList{verdict.CertificateRevoked, verdict.RenewalNotListed}, sealUnderRenewal,
		func(w *world) { logCertStatus(w, w.policeAnchor().Certificate, statuslog.StatusRevoked, issuedAt-day) }),
	{"the carried certificate has a different key", func(w *world) {
		w.policeAnchor().Certificate = newPoliceCert(certStart, issuedAt-day)
		w.cred.Chain = [][]byte{keys().second}
	}, verdict.Invalid, findingList{verdict.CertificateNotInForce}},
	{
		"renewed after the issue",
		func(w *world) { listRenewedPoliceCert(w, issuedAt+day, certEnd+day) },
		verdict.Valid,
		nil,
	},
	{
		"an earlier certificate had expired",
		func(w *world) { listRenewedPoliceCert(w, certStart, issuedAt-day) },
		verdict.Valid,
		nil,
	},
	{"an earlier certificate was superseded", func(w *world) {
		earlier := listRenewedPoliceCert(w, certStart, issuedAt+day)
		logCertStatus(w, earlier.Certificate, statuslog.StatusSuperseded, issuedAt-day)
	}, verdict.Valid, nil},
	{"an earlier certificate is revoked, so its key may be stolen", func(w *world) {
		earlier := listRenewedPoliceCert(w, certStart, issuedAt+day)
		logCertStatus(w, earlier.Certificate, statuslog.StatusRevoked, issuedAt-day)
	}, verdict.Indeterminate, findingList{verdict.KeyInDoubt}},
	{"the anchor of an earlier certificate is suspended", func(w *world) {
		a := listRenewedPoliceCert(w, certStart, issuedAt+day)
		a.History = []list.Period{{Status: list.Granted, Since: certStart}}
		a.Status = list.Suspended
		a.Since = issuedAt - day
	}, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"the renewal is revoked, so an attacker may have chosen the time", func(w *world) {
		renewal := listRenewedPoliceCert(w, issuedAt+day, certEnd+day)
		logCertStatus(w, renewal.Certificate, statuslog.StatusRevoked, issuedAt+2*day)
	}, verdict.Indeterminate, findingList{verdict.KeyInDoubt}},
	{"the key of an earlier certificate is compromised", func(w *world) {
		a := listRenewedPoliceCert(w, certStart, issuedAt-day)
		a.CompromisedSince = issuedAt - 2*day
		a.LastTrustedIndex = new(uint64)
	}, verdict.Invalid, findingList{verdict.KeyCompromised}},
	{"the renewal is of another authority", func(w *world) {
		listRenewedPoliceCert(w, issuedAt+day, certEnd+day).Authority = cityHall
		w.cred.Authority = ""
	},
		verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	sealRow("the unlisted renewal starts within the time zone's offset", verdict.Indeterminate,
		findingList{verdict.RenewalNotListed},
		func(w *world) { w.policeAnchor().Certificate = newPoliceCert(issuedAt+3600, certEnd) }, sealUnderRenewal),
	{"a newer certificate of a CA does not override its withdrawal", func(w *world) {
		renewed := newAnchor("zz", police, newCACertUntil(certEnd+day))
		renewed.Subjects = []string{police}
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, renewed)
		withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
		w.useCodeWithChain(keys().leaf)
		w.cred.Anchor = ""
	}, verdict.Indeterminate, findingList{verdict.IssuersDisagree}},
	{"a signer's certificate for the key of an expired CA is not a renewal", func(w *world) {
		k := keys()
		w.anchor(shanghai, "ca").Certificate = newCACertUntil(issuedAt - day)
		leaf := issueCert("leaf", k.caKey, k.ca, k.caKey, func(*certs.Template) {})
		claims := defaultClaims()
		claims.Anchor = "ca"
		w.cred = w.issueCode(claims, k.caKey, leaf.Raw, k.ca.Raw)
	}, verdict.Invalid, findingList{verdict.CertificateNotInForce}},
}
