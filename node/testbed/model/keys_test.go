package model_test

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Certificates as real authorities have them: one for several authorities, several for one
// authority, and several in one file.

// keyName returns the name by which facts know the key and the certificate of a.
func (a *anchor) keyName() string {
	if a.twin != nil {
		return "the key of " + a.certificate.DisplayName()
	}

	return a.id
}

func isUnshared(a *anchor) bool { return a.twin == nil }

// newAnchor returns an anchor of an authority that is not listed yet.
func newAnchor(id string, of *authority, ca *trusttest.CA) *anchor {
	a := &anchor{id: id, authority: of, key: trusttest.NewKey(), otherCA: ca != of.home.CA}
	a.certificate = ca.Certify(certs.Template{CommonName: id, OrganizationCode: of.Code}, a.key.Public())
	return a
}

// secondCA lists an additional key of an authority, which the national root has certified in place of
// the province's CA.
func (w *world) secondCA() bool {
	a := w.listAnchor(pick(w, "authority", w.someProvince().authorities), now(), w.Root)
	return w.issueUnder(a, asCode|asOFD)
}

// shareCertificate lists a platform's certificate for two authorities, and issues under it. Often an
// attacker has the key soon after.
func (w *world) shareCertificate() bool {
	p := w.someProvince()
	key := trusttest.NewKey()
	certificate := p.CA.Certify(certs.Template{CommonName: fmt.Sprint("platform-", len(w.history))}, key.Public())
	var pair [2]*anchor
	first := w.drawNumber("authority", len(p.authorities))
	p.NewAnchors = nil
	for i := range pair {
		of := p.authorities[(first+i)%len(p.authorities)]
		pair[i] = &anchor{
			id:          fmt.Sprintf("%s.%d", of.ID, len(w.history)),
			authority:   of,
			key:         key,
			certificate: certificate,
		}
		p.anchors = append(p.anchors, pair[i])
		p.NewAnchors = append(p.NewAnchors, w.newAnchorEntry(pair[i], now()))
	}

	pair[0].twin = pair[1]
	pair[1].twin = pair[0]
	w.notef("%s and %s are granted with one certificate", pair[0].id, pair[1].id)
	w.publishList(p, func(*list.List) {})
	w.issuePDFUnder(pair[1])
	w.issueUnder(pair[0], asCode|asOFD)
	if w.isAdmitted(p) && w.chance("stolen", 50) {
		w.isHealed = false
		w.stealKeyAndForge(w.recent[0])
	}

	return true
}

// The names of the forms with a second signature.
const (
	ofdTwoKeys  = "OFD with an additional key of the issuer"
	ofdStranger = "OFD with a stranger's later seal"
	pdfTwoKeys  = "PDF with an additional key of the issuer"
	pdfStranger = "PDF with a stranger's later seal"
)

// pickOtherSigner returns a signer that is not the issuer of l: another listed authority, or a self-made
// certificate in the issuer's name.
func (w *world) pickOtherSigner(l *licence) *anchor {
	if w.chance("listed", 50) {
		return pick(w, "authority", filter(l.home().authorities, func(a *authority) bool {
			return a != l.authority()
		})).spare
	}

	key := trusttest.NewKey()
	return &anchor{id: "stranger", key: key, certificate: newSelfSigned("stranger", l.authority().Code, key)}
}

// sealAgain adds the forms of an OFD file with a second seal. That changes no verdict.
func (w *world) sealAgain(l *licence) {
	add := func(format string, by *anchor) {
		file := must(l.sealed().Seal(l.seal(by), by.key, by.certificate.Raw, trust.Time(l.truth.IssuedAt)))
		l.forms = slices.Insert(l.forms, len(l.forms)-1, form{format, must(file.Zip())})
	}

	add(ofdTwoKeys, l.authority().spare)
	add(ofdStranger, w.pickOtherSigner(l))
}
