package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// identityNamingCRL returns a signer whose certificate names a CRL. No default anchor covers it.
func identityNamingCRL() ofdtest.Identity {
	k := keys()
	cert := certify("party", k.subCAKey, k.ca, k.caKey, func(t *certs.Template) {
		t.OrganizationCode = ""
		t.CRLAddresses = []string{crlAddress}
	})

	return ofdtest.Identity{Certificate: cert, Key: k.subCAKey}
}

func sealWithMakerNamingCRL(w *world) {
	maker := identityNamingCRL()
	w.sealed(func(s *sealing) { s.seal.Maker = maker })
	w.anchor(shanghai, "second").Certificate = maker.Certificate.Raw
}

func sealWithCosignerNamingCRL(w *world) {
	cosigner := w.listFurther(library, identityNamingCRL())
	w.sealed(func(s *sealing) {
		s.before = func(o *ofdtest.SignOptions) { o.Value = sealedValue(w, cosigner.Certificate, cosigner.Key, s.seal) }
	})
}

// sealOnTopOfCosignerNamingCRL makes the co-signer's signature the base (Relative) of the issuer's.
func sealOnTopOfCosignerNamingCRL(w *world) {
	cosigner := w.listFurther(library, identityNamingCRL())
	w.sealed(func(s *sealing) {
		s.signing.RelativeID = "s1"
		s.before = func(o *ofdtest.SignOptions) {
			o.RelativeID = ""
			o.Value = sealedValue(w, cosigner.Certificate, cosigner.Key, s.seal)
		}
	})
}

// sealOFDWithSecondKey adds a signature with a second key of the issuer, which names a CRL. The
// first signature covers the files that firstCovers selects, or all content if that is nil.
func sealOFDWithSecondKey(firstCovers func(name string) bool) change {
	return func(w *world) {
		second := w.listFurther(police, identityNamingCRL())
		w.sealed(func(s *sealing) {
			s.signing.ShouldCover = firstCovers
			s.again = func(o *ofdtest.SignOptions) { o.Value = sealedValue(w, second.Certificate, second.Key, s.seal) }
		})
	}
}

// signPDFInOrder presents an affirmed PDF. In order, P is the issuer's usual key, C its second key,
// which names a CRL, and x a stranger's key.
func signPDFInOrder(order string) change {
	return func(w *world) {
		w.pdfWorld()
		signatures := map[rune]pdftest.SignatureSpec{
			'P': byPolice(),
			'C': messageBy(w.listFurther(police, identityNamingCRL())),
			'x': byAnybody(),
		}
		file := pdftest.Document()
		for _, signer := range order {
			file = pdftest.Seal(w.t, file, signatures[signer])
		}

		w.file = file.Data
		affirms(police, rangeOf(w.file))(w)
		w.present(w.file)
	}
}

// requireCRL gives an anchor the address of a CRL that has not arrived.
func requireCRL(anchorID string) change {
	return func(w *world) { w.anchor(shanghai, anchorID).CRLs = []string{crlAddress} }
}

func crlReasonRows() []row {
	notChecked := codes{verdict.CRLNotChecked}
	laterSignaturePending := codes{verdict.LaterSignatureCRLUnavailable, verdict.LaterSignature}
	missingCRL := requireCRL("the-further")
	suspendAnchor := func(w *world) { suspend(w.anchor(shanghai, "the-further"), issued-day) }
	coversSignatureList := func(string) bool { return true }

	return []row{
		sealRow("the maker's CRL is not fetched", verdict.Valid, notChecked, sealWithMakerNamingCRL),
		sealRow("the maker's CRL has arrived", verdict.Valid, nil,
			sealWithMakerNamingCRL, func(w *world) { w.crl(keys().ca, now) }),
		sealRow("the maker is a single signer", verdict.Valid, nil, sealWithMakerNamingCRL, func(w *world) {
			w.national.Roots = append(w.national.Roots, w.anchor(shanghai, "second").Certificate)
		}),
		sealRow("the co-signer's CRL is not fetched", verdict.Valid, notChecked, sealWithCosignerNamingCRL),
		{"the CRL of the first signature is not fetched", signPDFInOrder("CP"), verdict.Valid, notChecked},

		sealRow("the co-signer's CRL is missing", verdict.Indeterminate, codes{verdict.OtherSignatureCRLUnavailable},
			sealWithCosignerNamingCRL, missingCRL),
		sealRow("the issuer's signature builds on that co-signer's", verdict.Indeterminate,
			codes{verdict.OtherSignatureCRLUnavailable, verdict.OtherSignatureCRLUnavailable},
			sealOnTopOfCosignerNamingCRL, missingCRL),
		sealRow("the co-signer is also suspended", verdict.Indeterminate, codes{verdict.OtherSignatureOpen},
			sealWithCosignerNamingCRL, missingCRL, suspendAnchor),
		sealRow("the CRL is missing for a later signature that the OFD needs", verdict.Indeterminate,
			laterSignaturePending, sealOFDWithSecondKey(coversSignatureList), missingCRL),
		sealRow("the CRL is missing for a later signature that the OFD does not need", verdict.Valid,
			codes{verdict.LaterSignature}, sealOFDWithSecondKey(nil), missingCRL),
		{"the CRL of the last signature is missing", steps(signPDFInOrder("PC"), missingCRL),
			verdict.Indeterminate, laterSignaturePending},
		{"the CRL of a middle signature is missing", steps(signPDFInOrder("PCP"), missingCRL),
			verdict.Valid, codes{verdict.LaterSignature}},
		{"the last signer is also suspended", steps(signPDFInOrder("PC"), missingCRL, suspendAnchor),
			verdict.Indeterminate, codes{verdict.ChangedAfterSealing, verdict.LaterSignature}},
		{"a stranger signs last", steps(signPDFInOrder("PCx"), missingCRL),
			verdict.Indeterminate, codes{verdict.ChangedAfterSealing, verdict.LaterSignature}},
		{"the CRL is missing under one of two anchors",
			func(w *world) { sameKey(w, begin+1, end).CRLs = []string{crlAddress} },
			verdict.Indeterminate, codes{verdict.CRLNotLoaded, verdict.IssuersDisagree}},
	}
}

func TestSignatureWithoutItsCRLDisclosesNothing(t *testing.T) {
	w := newWorld(t)
	steps(signPDFInOrder("PC"), requireCRL("the-further"))(w)

	shown := disclosure.Show(w.present(w.file), 1, 0).Pages[0].PDF
	if want := w.c.File.SealedSize; len(shown) != want {
		t.Errorf("disclosed %d bytes, want the %d bytes of the first revision", len(shown), want)
	}
}

func TestMissingCRLOfPartyDoesNotWithholdContent(t *testing.T) {
	for name, prepare := range map[string]change{
		"maker":     steps(sealWithMakerNamingCRL, requireCRL("second")),
		"co-signer": steps(sealWithCosignerNamingCRL, requireCRL("the-further")),
	} {
		w := newWorld(t)
		prepare(w)
		if !w.judge().Credential.Intact {
			t.Errorf("%s: Intact = false, want true", name)
		}
	}
}
