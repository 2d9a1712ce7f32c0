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

// issuePDF seals a PDF, and mostly affirms it.
func (w *world) issuePDF() bool {
	a := pick(w, "anchor", w.someProvince().anchors)
	l := w.newLicence(a, now(), false, false)
	value := ofdtest.Value{Form: ofdtest.V4, Signer: ofdtest.Holder{Certificate: a.certificate, Key: a.key}, Seal: l.seal(), Time: trust.Time(l.truth.Issued)}
	data := pdftest.Seal(w.rapid, pdfbuild.New(pdfbuild.Page{Lines: []string{l.truth.Licence}}), pdftest.Signing{Value: value}).Data
	from, to := pdftest.Gap(data)
	l.truth.File, l.signed = true, sm3.Sum(data[:from], data[to:])
	l.forms = []form{{pdf.Format, data}, {pdf.Format, data}, {extendedPDF, slices.Concat(data, []byte("%later\n"))}}
	w.notef("%s, as a PDF", l)
	w.ask(l, cheapDoors[:1]) // nobody has affirmed it yet
	if w.touch(l); len(running(l.home().nodes)) > 0 && w.chance("affirmed", 75) {
		w.speakOfPDF(l.authority(), l, model.Affirmation, "valid")
	}
	return true
}

// somePDF returns and touches a PDF whose cluster is running, or returns nil.
func (w *world) somePDF() *licence {
	l := w.someLicence(func(l *licence) bool { return l.truth.File && l.drafts < maxEvents && len(running(l.home().nodes)) > 0 })
	if l != nil {
		w.touch(l)
	}
	return l
}

// affirmation affirms a PDF, whatever its status. That must lift nothing.
func (w *world) affirmation() bool {
	l := w.somePDF()
	if l != nil {
		w.speakOfPDF(l.authority(), l, model.Affirmation, "valid")
	}
	return l != nil
}

// hearsay has an authority revoke the PDF of another. That must not make it invalid.
func (w *world) hearsay() bool {
	l := w.somePDF()
	if l != nil {
		others := where(l.home().authorities, func(other *authority) bool { return other != l.authority() })
		w.speakOfPDF(pick(w, "authority", others), l, model.Hearsay, "revoked")
	}
	return l != nil
}

func (w *world) speakOfPDF(by *authority, l *licence, kind model.Kind, status string) {
	l.drafts++
	name := l.name(false)
	if kind == model.Affirmation {
		name["kind"] = "affirmation"
	}
	w.submit(&draft{by: by, name: name, fact: model.Fact{Kind: kind, Province: l.home().name(), About: l.truth.Licence, Status: status, Since: int64(now())}})
}
