package model_test

import (
	"slices"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The operations about sealed PDFs. Their statuses are events like those of any licence.

// extendedPDF names the form with bytes after the signature.
const extendedPDF = "extended PDF"

// newPDF seals a PDF under a, and then perhaps with an additional key of its authority.
func (w *world) newPDF(a *anchor, twoKeys bool) *licence {
	l := w.newLicence(a, now(), noForms)
	seal := func(f pdfbuild.File, by *anchor) pdfbuild.File {
		value := ofdtest.Value{
			Form:   ofdtest.FormV4,
			Signer: ofdtest.Identity{Certificate: by.certificate, Key: by.key},
			Seal:   l.seal(by),
			Time:   trust.Time(l.truth.IssuedAt),
		}
		return pdftest.Seal(w.rapid, f, pdftest.SignatureSpec{Value: value})
	}

	file := seal(pdfbuild.New(pdfbuild.Page{Lines: []string{l.truth.Licence}}), a)
	format := pdf.Format
	if twoKeys {
		file = seal(file, l.authority().spare)
		format = pdfTwoKeys
	}

	data := file.Data
	from, to := pdftest.ContentsRange(data)
	l.truth.IsFile = true
	l.signed = sm3.Sum(data[:from], data[to:])
	l.forms = []form{
		{format, data},
		{format, data},
		{extendedPDF, slices.Concat(data, []byte("%later\n"))},
		{format, data},
	}
	l.forms = append(l.forms, form{pdfStranger, seal(file, w.pickOtherSigner(l)).Data})
	w.notef("%s, as %s", l, format)
	w.focusOn(l)
	return l
}

func (w *world) issuePDF() bool { return w.issuePDFUnder(pick(w, "anchor", w.someProvince().anchors)) }

// issuePDFUnder seals a PDF, and mostly affirms it.
func (w *world) issuePDFUnder(a *anchor) bool {
	l := w.newPDF(a, w.chance("two keys", 30))
	w.askAndCheck(l, cheapEndpoints[:1]) // nobody has affirmed it yet
	if len(running(l.home().nodes)) > 0 && w.chance("affirmed", 75) {
		w.submitAboutPDF(l.authority(), l, model.Affirmation, "valid")
	}

	return true
}

// somePDF returns and touches a PDF whose cluster is running, or returns nil.
func (w *world) somePDF() *licence {
	l := w.someLicence(func(l *licence) bool {
		return l.truth.IsFile && l.drafts < maxEvents && len(running(l.home().nodes)) > 0
	})
	if l != nil {
		w.focusOn(l)
	}

	return l
}

// affirmPDF affirms a PDF, whatever its status. That must lift nothing.
func (w *world) affirmPDF() bool {
	l := w.somePDF()
	if l != nil {
		w.submitAboutPDF(l.authority(), l, model.Affirmation, "valid")
	}

	return l != nil
}

// revokeForeignPDF has an authority revoke the PDF of another. That must have no effect, unless both list
// the certificate.
func (w *world) revokeForeignPDF() bool {
	l := w.somePDF()
	if l != nil {
		others := filter(l.home().authorities, func(other *authority) bool {
			return other != l.authority() && (isUnshared(l.anchor) || other != l.anchor.twin.authority)
		})

		w.submitAboutPDF(pick(w, "authority", others), l, model.Hearsay, "revoked")
	}

	return l != nil
}

func (w *world) submitAboutPDF(by *authority, l *licence, kind model.Kind, status string) {
	l.drafts++
	name := l.requestName(preferHandle)
	f := model.Fact{
		Kind:        kind,
		Province:    l.home().name(),
		Subject:     l.truth.Licence,
		Status:      status,
		EffectiveAt: int64(now()),
	}
	if kind == model.Affirmation {
		name["kind"] = "affirmation"
	}

	if kind == model.Affirmation && l.shows != nil {
		name["identifier"] = l.shows.identifier
		f.LinksLicence = true
	}

	w.submit(&draft{by: by, name: name, fact: f})
}
