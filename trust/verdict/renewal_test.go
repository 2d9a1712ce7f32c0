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

// sameKey lists another certificate for the key of the police, and makes the credential name no
// anchor, as a sealed file does.
func sameKey(w *world, from, until trust.Time) *list.Anchor {
	k := keys()
	a := double(w, "twice", police)
	a.Certificate = must(certs.Issue(
		rand.Reader,
		certs.Template{CommonName: "police", NotBefore: from, NotAfter: until},
		k.policeKey.Public(),
		k.root,
		k.rootKey,
	))
	a.Since = from
	w.c.Anchor = ""
	return a
}

func endCertificate(w *world, der []byte, s statuslog.Status, at trust.Time) {
	w.say(shanghai, police, 0, statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   certificateSubject(der),
		Status:    s,
		Effective: at,
	})
}

// sealUnderRenewal seals a file under a current certificate, and lists only an expired certificate
// for the same key.
func sealUnderRenewal(w *world) {
	w.sealed(plain)
	w.police().Certificate = validity(begin, issued-day)
}

// listedPolice returns the police's key with the certificate that its anchor has now.
func (w *world) listedPolice() ofdtest.Identity {
	return ofdtest.Identity{Certificate: holderOf(w.police().Certificate), Key: keys().policeKey}
}

func listRenewal(w *world) { w.listFurther(police, policeHolder()) }

var renewalRows = []row{
	sealRow("the renewal is not listed", verdict.Indeterminate, codes{verdict.RenewalNotListed}, sealUnderRenewal),
	sealRow("the renewal is not listed, and its predecessor has just expired", verdict.Indeterminate,
		codes{verdict.RenewalNotListed}, sealUnderRenewal,
		func(w *world) { w.police().Certificate = validity(begin, issued-1) }),
	sealRow("the renewal is listed", verdict.Valid, nil, sealUnderRenewal, listRenewal),
	sealRow("the renewal is listed and withdrawn", verdict.Invalid, codes{verdict.AnchorWithdrawn},
		sealUnderRenewal, listRenewal, func(w *world) { withdraw(w.anchor(shanghai, "the-further"), issued) }),
	sealRow("the unlisted renewal is revoked", verdict.Invalid, codes{verdict.CertificateNotInForce},
		sealUnderRenewal, func(w *world) { endCertificate(w, keys().police, statuslog.StatusRevoked, issued) }),
	sealRow("the predecessor of an unlisted renewal is revoked", verdict.Invalid,
		codes{verdict.CertificateRevoked, verdict.RenewalNotListed}, sealUnderRenewal,
		func(w *world) { endCertificate(w, w.police().Certificate, statuslog.StatusRevoked, issued-day) }),
	{"the carried certificate has a different key", func(w *world) {
		w.police().Certificate = validity(begin, issued-day)
		w.c.Chain = [][]byte{keys().second}
	}, verdict.Invalid, codes{verdict.CertificateNotInForce}},
	{"renewed after the issue", func(w *world) { sameKey(w, issued+day, end+day) }, verdict.Valid, nil},
	{"an earlier certificate had expired", func(w *world) { sameKey(w, begin, issued-day) }, verdict.Valid, nil},
	{"an earlier certificate was superseded", func(w *world) {
		endCertificate(w, sameKey(w, begin, issued+day).Certificate, statuslog.StatusSuperseded, issued-day)
	}, verdict.Valid, nil},
	{"an earlier certificate is revoked, so its key may be stolen", func(w *world) {
		endCertificate(w, sameKey(w, begin, issued+day).Certificate, statuslog.StatusRevoked, issued-day)
	}, verdict.Indeterminate, codes{verdict.KeyInDoubt}},
	{"the anchor of an earlier certificate is suspended", func(w *world) {
		a := sameKey(w, begin, issued+day)
		a.History = []list.Period{{Status: list.Granted, Since: begin}}
		a.Status = list.Suspended
		a.Since = issued - day
	}, verdict.Indeterminate, codes{verdict.IssuersDisagree}},
	{"the renewal is revoked, so an attacker may have chosen the time", func(w *world) {
		endCertificate(w, sameKey(w, issued+day, end+day).Certificate, statuslog.StatusRevoked, issued+2*day)
	}, verdict.Indeterminate, codes{verdict.KeyInDoubt}},
	{"the key of an earlier certificate is compromised", func(w *world) {
		a := sameKey(w, begin, issued-day)
		a.CompromisedSince = issued - 2*day
		a.LastTrustedIndex = new(uint64)
	}, verdict.Invalid, codes{verdict.KeyCompromised}},
	{"the renewal is of another authority", func(w *world) {
		sameKey(w, issued+day, end+day).Authority = cityHall
		w.c.Authority = ""
	},
		verdict.Indeterminate, codes{verdict.IssuersDisagree}},
}
