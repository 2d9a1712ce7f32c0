package verdict_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// pdfWorld lets the police and the harbour seal PDFs, and makes second a seal maker.
func (w *world) pdfWorld() {
	w.police().Formats = []string{pdf.Format}
	w.anchor(zhejiang, "harbour").Formats = []string{pdf.Format}
	maker := w.anchor(shanghai, "second")
	maker.Roles = []list.Role{list.RoleSealMaker}
	maker.CredentialTypes = []string{}
	w.lists[shanghai].SubjectKeyDigest = fileKey.Digest()
	w.lists[zhejiang].SubjectKeyDigest = harbourFileKey.Digest()
	w.q.SubjectKeys = heldKeys{fileKey, harbourFileKey}
}

func messageBy(h ofdtest.Identity) pdftest.SignatureSpec {
	return pdftest.SignatureSpec{
		Value:     ofdtest.Value{Signer: h, Time: issued},
		Placement: pdfbuild.Signature{ReservedBytes: 1000},
	}
}

func byPolice() pdftest.SignatureSpec {
	return messageBy(ofdtest.Identity{Certificate: holderOf(keys().police), Key: keys().policeKey})
}

func byHarbour() pdftest.SignatureSpec {
	return messageBy(ofdtest.Identity{Certificate: holderOf(keys().harbour), Key: keys().harbourKey})
}

func byAnybody() pdftest.SignatureSpec {
	own := must(certs.CreateSelfSigned(
		rand.Reader,
		certs.Template{CommonName: "anybody", NotBefore: begin, NotAfter: end},
		keys().leafKey,
	))
	return messageBy(ofdtest.Identity{Certificate: holderOf(own), Key: keys().leafKey})
}

// asPatent is the police's seal signature in the shape of the patent office.
func asPatent(w *world) pdftest.SignatureSpec {
	s := byPolice()
	maker := ofdtest.Identity{Certificate: holderOf(keys().second), Key: keys().secondKey}
	s.Value.Form = ofdtest.FormV4
	s.HashWithZ = true
	s.Placement = pdfbuild.Signature{AnnotationOnly: true}
	s.Value.Seal = ofdtest.Seal{
		Version:   4,
		Maker:     maker,
		Signers:   [][]byte{keys().police},
		CreatedAt: grant,
		NotBefore: grant,
		NotAfter:  end,
	}.Make(w.t)
	return s
}

// rangeOf computes the digest of the last range without the reader.
func rangeOf(file []byte) trust.Digest {
	from, to := pdftest.ContentsRange(file)
	return sm3.Sum(file[:from], file[to:])
}

func replacedPage() pdfbuild.Objects {
	return pdfbuild.Objects{pdfbuild.ContentObject: pdfbuild.ContentStream("another text")}
}

// A pdfChange returns the file to show in place of f, which the police signed.
type pdfChange func(w *world, f pdfbuild.File) []byte

func asIssued(_ *world, f pdfbuild.File) []byte { return f.Data }

func appended(text string) pdfChange {
	return func(_ *world, f pdfbuild.File) []byte { return slices.Concat(f.Data, []byte(text)) }
}

func updated(objects pdfbuild.Objects) pdfChange {
	return func(_ *world, f pdfbuild.File) []byte { return f.AppendRevision(objects).Data }
}

func signedAgain(by func() pdftest.SignatureSpec, with pdfbuild.Objects) pdfChange {
	return func(w *world, f pdfbuild.File) []byte {
		s := by()
		s.Placement.ExtraObjects = with
		return pdftest.Seal(w.t, f, s).Data
	}
}

func valueOf(by func() pdftest.SignatureSpec) pdfChange {
	return func(w *world, f pdfbuild.File) []byte {
		return pdftest.ReplaceSignature(f.Data, func(signed []byte) []byte { return by().Make(w.t, signed) })
	}
}

// inGap overwrites the unsigned bytes from the end of the gap backwards.
func inGap(text string) pdfChange {
	return func(_ *world, f pdfbuild.File) []byte {
		file := bytes.Clone(f.Data)
		_, to := pdftest.ContentsRange(file)
		copy(file[to-len(text):], text)
		return file
	}
}

// withoutSignature are the objects of an update that drops the first signature from the form and
// the page.
func withoutSignature() pdfbuild.Objects {
	return pdfbuild.Objects{pdftest.Document().NextObjectNumber() + 1: "<</Type/Annot/Subtype/Text>>"}
}

// shownPDF shows a changed PDF of the police, about whose original range they have stated the
// status, if it is not 0.
func shownPDF(status statuslog.Status, change pdfChange) func(*world) {
	return func(w *world) {
		w.pdfWorld()
		f := pdftest.Seal(w.t, pdftest.Document(), byPolice())
		if status != 0 {
			affirms(police, rangeOf(f.Data))(w)
		}

		if status != 0 && status != statuslog.StatusValid {
			states(police, rangeOf(f.Data), status)(w)
		}

		w.file = change(w, f)
		w.c = must(formats.Read(string(w.file), budget.New(verdict.MaxWork, nil)))
	}
}

// pdfRows are also a section of the matrix.
var pdfRows = func() []row {
	const (
		open     = verdict.Indeterminate
		bad      = verdict.Invalid
		affirmed = statuslog.StatusValid
		revoked  = statuslog.StatusRevoked
	)
	genuine := codes{verdict.FileStatusNotStated}
	changed := codes{verdict.ChangedAfterSealing}
	countersigned := codes{verdict.ChangedAfterSealing, verdict.LaterSignature}
	revokedAndChanged := codes{verdict.CredentialRevoked, verdict.ChangedAfterSealing}
	patent := func(w *world, _ pdfbuild.File) []byte { return pdftest.Seal(w.t, pdftest.Document(), asPatent(w)).Data }
	with := func(change func(*world)) pdfChange {
		return func(w *world, f pdfbuild.File) []byte {
			change(w)
			return f.Data
		}
	}

	return []row{
		{"no statement of its authority", shownPDF(0, asIssued), open, genuine},
		{"a seal signature in an annotation, over Z and the range", shownPDF(0, patent), open, genuine},
		{"the same, with a seal that has ended", shownPDF(0, func(w *world, _ pdfbuild.File) []byte {
			s := asPatent(w)
			s.Value.Seal = ofdtest.Seal{
				Version:   4,
				Maker:     ofdtest.Identity{Certificate: holderOf(keys().second), Key: keys().secondKey},
				Signers:   [][]byte{keys().police},
				CreatedAt: grant,
				NotBefore: grant,
				NotAfter:  issued - day,
			}.Make(w.t)
			return pdftest.Seal(w.t, pdftest.Document(), s).Data
		}), bad, codes{verdict.SealNotInForce}},
		{
			"its issuer is granted no type",
			shownPDF(0, with(func(w *world) { w.police().CredentialTypes = []string{} })),
			open,
			genuine,
		},
		{
			"its issuer is not granted the format",
			shownPDF(affirmed, with(func(w *world) { w.police().Formats = []string{"OFD"} })),
			open,
			codes{verdict.FormatNotGranted},
		},
		{"its signer is not listed", shownPDF(0, valueOf(byAnybody)), open, codes{verdict.IssuerNotEnrolled}},
		{"its signer is not listed, and a signed byte is altered", shownPDF(0, func(w *world, f pdfbuild.File) []byte {
			return pdftest.Alter(valueOf(byAnybody)(w, f))
		}), bad, codes{verdict.ContentAltered}},
		{"signed twice by its issuer", shownPDF(0, signedAgain(byPolice, replacedPage())), open, genuine},
		{"affirmed", shownPDF(affirmed, asIssued), verdict.Valid, nil},
		{
			"affirmed, and a signed byte is altered",
			shownPDF(affirmed, func(_ *world, f pdfbuild.File) []byte { return pdftest.Alter(f.Data) }),
			bad,
			codes{verdict.ContentAltered},
		},
		{
			"affirmed, and saved again",
			shownPDF(affirmed, func(_ *world, f pdfbuild.File) []byte { return pdftest.Rewrite(f.Data) }),
			open,
			codes{verdict.FileRewritten},
		},
		{"affirmed, and a line end is added", shownPDF(affirmed, appended("\n")), open, changed},
		{"affirmed, and an update replaces the page", shownPDF(affirmed, updated(replacedPage())), open, changed},
		{
			"affirmed, and another authority replaces the page and signs",
			shownPDF(affirmed, signedAgain(byHarbour, replacedPage())),
			open,
			countersigned,
		},
		{
			"affirmed, and another authority hides the signature and signs",
			shownPDF(affirmed, signedAgain(byHarbour, withoutSignature())),
			open,
			countersigned,
		},
		{"affirmed, and anybody signs it too", shownPDF(affirmed, signedAgain(byAnybody, nil)), open, countersigned},
		{
			"affirmed, and other bytes than zeros follow the value",
			shownPDF(affirmed, inGap("01>")),
			verdict.NotRead,
			codes{verdict.Malformed},
		},
		{"revoked", shownPDF(revoked, asIssued), bad, codes{verdict.CredentialRevoked}},
		{
			"revoked, and signed again by its issuer",
			shownPDF(revoked, signedAgain(byPolice, nil)),
			bad,
			codes{verdict.CredentialRevoked},
		},
		{
			"revoked, and a wrong startxref is added",
			shownPDF(revoked, appended("startxref\n7\n%%EOF\n")),
			bad,
			revokedAndChanged,
		},
		{
			"revoked, and an update hides the signature",
			shownPDF(revoked, updated(withoutSignature())),
			bad,
			revokedAndChanged,
		},
		{
			"revoked, and an archive is added",
			shownPDF(revoked, appended("PK\x03\x04PK\x01\x02PK\x05\x06")),
			bad,
			revokedAndChanged,
		},
		{
			"revoked, and a thousand ranges are added",
			shownPDF(revoked, appended(strings.Repeat("/ByteRange[0 1 2 9999]", 1000))),
			verdict.NotRead,
			codes{verdict.TooLarge},
		},
		{
			"revoked, and the value is anybody's",
			shownPDF(revoked, valueOf(byAnybody)),
			open,
			codes{verdict.IssuerNotEnrolled},
		},
		{
			"revoked, and the value is another authority's",
			shownPDF(revoked, valueOf(byHarbour)),
			open,
			codes{verdict.FileStatusNotStated},
		},
		{"revoked, and the value names another algorithm", shownPDF(revoked, func(_ *world, f pdfbuild.File) []byte {
			return bytes.ReplaceAll(f.Data, []byte("2a811ccf55018311"), []byte("2a811ccf55018312")) // the OID of SM3
		}), open, codes{verdict.SignatureNotChecked}},
		{"revoked, and the value is unreadable", shownPDF(revoked, func(_ *world, f pdfbuild.File) []byte {
			return pdftest.ReplaceSignature(f.Data, func([]byte) []byte { return []byte{1} })
		}), verdict.NotRead, codes{verdict.Malformed}},
	}
}()

// pdfMatrix returns the matrix's section for pdfRows, which TestJudge checks.
func pdfMatrix() string {
	text := "\n## Sealed PDF\n\n| the file | result |\n|---|---|\n"
	for _, r := range pdfRows {
		text += fmt.Sprintf("| %s | %s%s |\n", r.name, r.want, listed(r.codes))
	}

	return text
}

func (s *shown) verdictOn(file []byte) *verdict.Verdict {
	c, err := formats.Read(string(file), nil)
	if err != nil {
		return verdict.JudgeReadError(nil, err, s.q)
	}

	return verdict.Judge(s.view, s.log, c, s.q)
}

func TestSealedVersionOfAChangedPDF(t *testing.T) {
	w := newWorld(t)
	shownPDF(statuslog.StatusValid, signedAgain(byHarbour, replacedPage()))(w)
	changed := w.judge()
	sealed := w.shown().verdictOn(w.file[:changed.Credential.SealedBytes])
	if changed.Issuer.Anchor != "police" {
		t.Errorf("anchor of the changed file = %q, want police", changed.Issuer.Anchor)
	}

	if sealed.Result != verdict.Valid {
		t.Errorf("verdict on the sealed version = %s %v, want valid", sealed.Result, findingsOf(sealed))
	}

	if sealed.Credential.Digest == changed.Credential.Digest {
		t.Error("the sealed version has the same digest as the changed file")
	}

	c := sealed.Credential
	if c.Type != "" {
		t.Errorf("Type = %q, want none", c.Type)
	}

	if c.SealedBytes != 0 {
		t.Errorf("SealedBytes = %d, want 0", c.SealedBytes)
	}
}
