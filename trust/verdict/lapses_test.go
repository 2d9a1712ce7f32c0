package verdict_test

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Whether the trust list has the seal maker's own certificate.
const (
	makerListed  = true
	onlyCAListed = false
)

// withSealMakerCert seals a document with a seal whose maker has an odd certificate. The list names
// that certificate, or only its CA.
func withSealMakerCert(isListed bool, change func(*certs.Template)) func(*world) {
	return func(w *world) {
		k := keys()
		t := certs.Template{CommonName: "maker", OrganizationCode: police, NotBefore: certStart, NotAfter: certEnd}
		change(&t)
		maker := mustParseCert(must(certs.Issue(rand.Reader, t, k.secondKey.Public(), k.ca, k.caKey)))
		w.useSealedOFD(func(x *ofdOptions) { x.seal.Maker = ofdtest.Identity{Certificate: maker, Key: k.secondKey} })
		if isListed {
			w.anchor(shanghai, "second").Certificate = maker.Raw
		} else {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleSealMaker}
		}
	}
}

func expiredEarly(t *certs.Template)    { t.NotAfter = grantedAt - day }
func forTimestamping(t *certs.Template) { t.ExtendedKeyUsage = []string{certs.Timestamping} }

var lapseRows = []verdictCase{
	{
		"listed maker, expired",
		withSealMakerCert(makerListed, expiredEarly),
		verdict.Valid,
		findingList{verdict.SealMakerUnusual, verdict.StatusNotPublished},
	},
	{
		"listed maker, other usage",
		withSealMakerCert(makerListed, forTimestamping),
		verdict.Valid,
		findingList{verdict.SealMakerUnusual, verdict.StatusNotPublished},
	},
	{
		"maker under a CA, expired",
		withSealMakerCert(onlyCAListed, expiredEarly),
		verdict.Indeterminate,
		findingList{verdict.SealMakerLapse, verdict.StatusNotPublished},
	},
	{
		"maker under a CA, other usage",
		withSealMakerCert(onlyCAListed, forTimestamping),
		verdict.Indeterminate,
		findingList{verdict.SealMakerLapse, verdict.StatusNotPublished},
	},
	{"maker withdrawn", func(w *world) {
		w.useSealedOFD(func(*ofdOptions) {})
		withdraw(w.anchor(shanghai, "second"), issuedAt-day)
	},
		verdict.Invalid, findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker compromised between the seal and the sealing", func(w *world) {
		w.useSealedOFD(func(*ofdOptions) {})
		markKeyStolen(w.anchor(shanghai, "second"))
	},
		verdict.Indeterminate, findingList{verdict.SealUndecided, verdict.StatusNotPublished}},
	{"listed timestamp authority without the usage", func(w *world) {
		withTimestampedOFD(issuedAt+3600, func(s *ofdtest.Stamp) {
			s.Signer.Certificate = mustParseCert(keys().harbour)
		})(w)
		w.anchor(shanghai, "stamper").Certificate = keys().harbour
	}, verdict.Valid, findingList{verdict.Timestamped, verdict.StatusNotPublished}},
	{"seal dated before its maker's certificate", func(w *world) {
		withSealMakerCert(makerListed, func(t *certs.Template) { t.NotBefore = issuedAt - day })(w)
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
	sealRow("seal used before its maker's certificate", verdict.Indeterminate, findingList{verdict.SealMakerLapse},
		withSealMakerCert(makerListed, func(t *certs.Template) { t.NotBefore = issuedAt + day })),
}
