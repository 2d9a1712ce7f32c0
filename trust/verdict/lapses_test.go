package verdict_test

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// madeBy seals a document with a seal whose maker has an odd certificate. The list names that
// certificate, or only its CA.
func madeBy(itself bool, change func(*certs.Template)) func(*world) {
	return func(w *world) {
		k := keys()
		t := certs.Template{CommonName: "maker", OrganizationCode: police, NotBefore: begin, NotAfter: end}
		change(&t)
		maker := holderOf(must(certs.Issue(rand.Reader, t, k.secondKey.Public(), k.ca, k.caKey)))
		w.sealed(func(x *sealing) { x.seal.Maker = ofdtest.Identity{Certificate: maker, Key: k.secondKey} })
		if itself {
			w.anchor(shanghai, "second").Certificate = maker.Raw
		} else {
			w.anchor(shanghai, "ca").Roles = []list.Role{list.RoleSealMaker}
		}
	}
}

func expiredEarly(t *certs.Template) { t.NotAfter = grant - day }
func forStamps(t *certs.Template)    { t.ExtendedKeyUsage = []string{certs.Timestamping} }

var lapseRows = []row{
	{
		"listed maker, expired",
		madeBy(true, expiredEarly),
		verdict.Valid,
		codes{verdict.SealMakerUnusual, verdict.StatusNotPublished},
	},
	{
		"listed maker, other usage",
		madeBy(true, forStamps),
		verdict.Valid,
		codes{verdict.SealMakerUnusual, verdict.StatusNotPublished},
	},
	{
		"maker under a CA, expired",
		madeBy(false, expiredEarly),
		verdict.Indeterminate,
		codes{verdict.SealMakerLapse, verdict.StatusNotPublished},
	},
	{
		"maker under a CA, other usage",
		madeBy(false, forStamps),
		verdict.Indeterminate,
		codes{verdict.SealMakerLapse, verdict.StatusNotPublished},
	},
	{"maker withdrawn", func(w *world) {
		w.sealed(func(*sealing) {})
		withdraw(w.anchor(shanghai, "second"), issued-day)
	},
		verdict.Invalid, codes{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{"maker compromised between the seal and the sealing", func(w *world) {
		w.sealed(func(*sealing) {})
		stolen(w.anchor(shanghai, "second"))
	},
		verdict.Indeterminate, codes{verdict.SealUndecided, verdict.StatusNotPublished}},
	{"listed timestamp authority without the usage", func(w *world) {
		stampedAt(issued+3600, func(s *ofdtest.Stamp) { s.Signer.Certificate = holderOf(keys().harbour) })(w)
		w.anchor(shanghai, "stamper").Certificate = keys().harbour
	}, verdict.Valid, codes{verdict.Timestamped, verdict.StatusNotPublished}},
	{"seal dated before its maker's certificate", func(w *world) {
		madeBy(true, func(t *certs.Template) { t.NotBefore = issued - day })(w)
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
}
