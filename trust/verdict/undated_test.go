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
	w.allowPDFs()
	document := pdftest.Document()
	document.Data = bytes.Replace(document.Data, []byte("/Root"), []byte("/Encrypt<<>>/Root"), 1)
	signing := policeSignature()
	signing.Value.Signer = w.listedPoliceSigner()
	signing.Value.Form = ofdtest.FormMessage // without attributes
	w.file = pdftest.Seal(w.t, document, signing).Data
	w.cred = must(formats.Read(string(w.file), nil))
	withAffirmation(police, lastRangeDigest(w.file))(w)
}

func undatedRows() []verdictCase {
	rows := []verdictCase{{"a key in force", showUndatedPDF, verdict.Valid, findingList{verdict.IssueTimeAbsent}}}
	endedAt := now - 10
	for _, key := range []struct {
		name    string
		end     func(*world)
		finding verdict.Finding
	}{
		{"expired", func(w *world) {
			k := keys()
			expires := func(t *certs.Template) { t.NotAfter = endedAt }
			w.policeAnchor().Certificate = issueCert("police", k.policeKey, k.root, k.rootKey, expires).Raw
		}, verdict.CertificateNotInForce},
		{"revoked", func(w *world) {
			logCertStatus(w, keys().police, statuslog.StatusRevoked, endedAt)
		}, verdict.CertificateRevoked},
		{"superseded", func(w *world) {
			logCertStatus(w, keys().police, statuslog.StatusSuperseded, endedAt)
		}, verdict.CertificateRevoked},
		{"withdrawn", func(w *world) { withdraw(w.policeAnchor(), endedAt) }, verdict.AnchorWithdrawn},
		{"compromised", func(w *world) { compromisePoliceKey(w, endedAt) }, verdict.KeyCompromised},
	} {
		show := inOrder(key.end, showUndatedPDF)
		want := findingList{key.finding, verdict.IssueTimeAbsent}
		withStartDate := inOrder(show, func(w *world) { w.cred.NotBefore = issuedAt })
		aboutThePast := inOrder(show, func(w *world) { w.input.ValidAt = endedAt - 1 })
		rows = append(rows,
			verdictCase{key.name, show, verdict.Invalid, want},
			verdictCase{key.name + " after the start date", withStartDate, verdict.Invalid, want},
			verdictCase{key.name + " after the requested time", aboutThePast, verdict.Invalid, want},
		)
	}

	return rows
}
