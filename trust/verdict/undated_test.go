package verdict_test

import (
	"bytes"

	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// showUndatedPDF shows an affirmed PDF of the police whose signing time cannot be read. iText
// 5.5.13.3 writes that time only to /M, which is encrypted in a file with an owner password.
func showUndatedPDF(w *world) {
	w.pdfWorld()
	document := pdftest.Document()
	document.Data = bytes.Replace(document.Data, []byte("/Root"), []byte("/Encrypt<<>>/Root"), 1)
	signing := byPolice()
	signing.Value.Signer = w.listedPolice()
	signing.Value.Form = ofdtest.FormMessage // without attributes
	w.file = pdftest.Seal(w.t, document, signing).Data
	w.c = must(formats.Read(string(w.file), nil))
	affirms(police, rangeOf(w.file))(w)
}

func undatedRows() []row {
	rows := []row{{"a key in force", showUndatedPDF, verdict.Valid, codes{verdict.IssueTimeAbsent}}}
	endedAt := now - 10
	for _, key := range []struct {
		name    string
		end     func(*world)
		finding verdict.Finding
	}{
		{"expired", func(w *world) {
			k := keys()
			expires := func(t *certs.Template) { t.NotAfter = endedAt }
			w.police().Certificate = certify("police", k.policeKey, k.root, k.rootKey, expires).Raw
		}, verdict.CertificateNotInForce},
		{"revoked", func(w *world) {
			endCertificate(w, keys().police, statuslog.StatusRevoked, endedAt)
		}, verdict.CertificateRevoked},
		{"superseded", func(w *world) {
			endCertificate(w, keys().police, statuslog.StatusSuperseded, endedAt)
		}, verdict.CertificateRevoked},
		{"withdrawn", func(w *world) { withdraw(w.police(), endedAt) }, verdict.AnchorWithdrawn},
		{"compromised", func(w *world) { compromise(w, endedAt) }, verdict.KeyCompromised},
	} {
		show := steps(key.end, showUndatedPDF)
		want := codes{key.finding, verdict.IssueTimeAbsent}
		withStartDate := steps(show, func(w *world) { w.c.NotBefore = issued })
		aboutThePast := steps(show, func(w *world) { w.q.ValidAt = endedAt - 1 })
		rows = append(rows,
			row{key.name, show, verdict.Invalid, want},
			row{key.name + " after the start date", withStartDate, verdict.Invalid, want},
			row{key.name + " after the requested time", aboutThePast, verdict.Invalid, want},
		)
	}

	return rows
}
