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

// allowPDFs lets the police and the harbour seal PDFs, makes the anchor "second" a seal maker, and
// sets up the subject keys.
func (w *world) allowPDFs() {
	w.policeAnchor().Formats = []string{pdf.Format}
	w.anchor(zhejiang, "harbour").Formats = []string{pdf.Format}
	maker := w.anchor(shanghai, "second")
	maker.Roles = []list.Role{list.RoleSealMaker}
	maker.CredentialTypes = []string{}
	w.lists[shanghai].SubjectKeyDigest = fileKey.Digest()
	w.lists[zhejiang].SubjectKeyDigest = harbourFileKey.Digest()
	w.input.SubjectKeys = subjectKeySet{fileKey, harbourFileKey}
}

func signatureBy(h ofdtest.Identity) pdftest.SignatureSpec {
	return pdftest.SignatureSpec{
		Value:     ofdtest.Value{Signer: h, Time: issuedAt},
		Placement: pdfbuild.Signature{ReservedBytes: 1000},
	}
}

func policeSignature() pdftest.SignatureSpec {
	return signatureBy(ofdtest.Identity{Certificate: mustParseCert(keys().police), Key: keys().policeKey})
}

func harbourSignature() pdftest.SignatureSpec {
	return signatureBy(ofdtest.Identity{Certificate: mustParseCert(keys().harbour), Key: keys().harbourKey})
}

func unlistedSignature() pdftest.SignatureSpec {
	own := must(certs.CreateSelfSigned(
		rand.Reader,
		certs.Template{CommonName: "anybody", NotBefore: certStart, NotAfter: certEnd},
		keys().leafKey,
	))
	return signatureBy(ofdtest.Identity{Certificate: mustParseCert(own), Key: keys().leafKey})
}

// policeSealSignature returns a seal signature of the police in the form that the patent office
// uses.
func policeSealSignature(w *world) pdftest.SignatureSpec {
	s := policeSignature()
	maker := ofdtest.Identity{Certificate: mustParseCert(keys().second), Key: keys().secondKey}
	s.Value.Form = ofdtest.FormV4
	s.HashWithZ = true
	s.Placement = pdfbuild.Signature{AnnotationOnly: true}
	s.Value.Seal = ofdtest.Seal{
		Version:   4,
		Maker:     maker,
		Signers:   [][]byte{keys().police},
		CreatedAt: grantedAt,
		NotBefore: grantedAt,
		NotAfter:  certEnd,
	}.Make(w.t)
	return s
}

// lastRangeDigest computes the digest of the last range without the reader.
func lastRangeDigest(file []byte) trust.Digest {
	from, to := pdftest.ContentsRange(file)
	return sm3.Sum(file[:from], file[to:])
}

func replacedPage() pdfbuild.Objects {
	return pdfbuild.Objects{pdfbuild.ContentObject: pdfbuild.ContentStream("another text")}
}

// A pdfChange returns the file to show in place of f, which the police signed.
type pdfChange func(w *world, f pdfbuild.File) []byte

func asIssued(_ *world, f pdfbuild.File) []byte { return f.Data }

func appendText(text string) pdfChange {
	return func(_ *world, f pdfbuild.File) []byte { return slices.Concat(f.Data, []byte(text)) }
}

func appendRevision(objects pdfbuild.Objects) pdfChange {
	return func(_ *world, f pdfbuild.File) []byte { return f.AppendRevision(objects).Data }
}

func appendSignature(by func() pdftest.SignatureSpec, with pdfbuild.Objects) pdfChange {
	return func(w *world, f pdfbuild.File) []byte {
		s := by()
		s.Placement.ExtraObjects = with
		return pdftest.Seal(w.t, f, s).Data
	}
}

func replaceSignature(by func() pdftest.SignatureSpec) pdfChange {
	return func(w *world, f pdfbuild.File) []byte {
		return pdftest.ReplaceSignature(f.Data, func(signed []byte) []byte { return by().Make(w.t, signed) })
	}
}

// overwriteGapEnd overwrites the unsigned bytes from the end of the gap backwards.
func overwriteGapEnd(text string) pdfChange {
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

// noStatus means that the log has no event about a file.
const noStatus statuslog.Status = 0

// withPDF signs a PDF as the police, logs the status for its signed range, and uses the result of
// change as the credential.
func withPDF(status statuslog.Status, change pdfChange) func(*world) {
	return func(w *world) {
		w.allowPDFs()
		f := pdftest.Seal(w.t, pdftest.Document(), policeSignature())
		if status != 0 {
			withAffirmation(police, lastRangeDigest(f.Data))(w)
		}

		if status != 0 && status != statuslog.StatusValid {
			withFileStatus(police, lastRangeDigest(f.Data), status)(w)
		}

		w.file = change(w, f)
		w.cred = must(formats.Read(string(w.file), budget.New(verdict.MaxWork, nil)))
	}
}

// pdfRows are also a section of the matrix.
var pdfRows = func() []verdictCase {
	const (
		indeterminate = verdict.Indeterminate
		invalid       = verdict.Invalid
		affirmed      = statuslog.StatusValid
		revoked       = statuslog.StatusRevoked
	)
	notStated := findingList{verdict.FileStatusNotStated}
	changed := findingList{verdict.ChangedAfterSealing}
	countersigned := findingList{verdict.ChangedAfterSealing, verdict.LaterSignature}
	revokedAndChanged := findingList{verdict.CredentialRevoked, verdict.ChangedAfterSealing}
	sealInAnnotation := func(w *world, _ pdfbuild.File) []byte {
		return pdftest.Seal(w.t, pdftest.Document(), policeSealSignature(w)).Data
	}
	with := func(change func(*world)) pdfChange {
		return func(w *world, f pdfbuild.File) []byte {
			change(w)
			return f.Data
		}
	}

	return []verdictCase{
		{"no statement of its authority", withPDF(noStatus, asIssued), indeterminate, notStated},
		{"a seal signature in an annotation, over Z and the range", withPDF(noStatus, sealInAnnotation), indeterminate, notStated},
		{"the same, with a seal that has ended", withPDF(noStatus, func(w *world, _ pdfbuild.File) []byte {
			s := policeSealSignature(w)
			s.Value.Seal = ofdtest.Seal{
				Version:   4,
				Maker:     ofdtest.Identity{Certificate: mustParseCert(keys().second), Key: keys().secondKey},
				Signers:   [][]byte{keys().police},
				CreatedAt: grantedAt,
				NotBefore: grantedAt,
				NotAfter:  issuedAt - day,
			}.Make(w.t)
			return pdftest.Seal(w.t, pdftest.Document(), s).Data
		}), invalid, findingList{verdict.SealNotInForce}},
		{
			"its issuer is granted no type",
			withPDF(noStatus, with(func(w *world) { w.policeAnchor().CredentialTypes = []string{} })),
			indeterminate,
			notStated,
		},
		{
			"its issuer is not granted the format",
			withPDF(affirmed, with(func(w *world) { w.policeAnchor().Formats = []string{"OFD"} })),
			indeterminate,
			findingList{verdict.FormatNotGranted},
		},
		{
			"its signer is not listed",
			withPDF(noStatus, replaceSignature(unlistedSignature)),
			indeterminate,
			findingList{verdict.IssuerNotEnrolled},
		},
		{"its signer is not listed, and a signed byte is altered", withPDF(noStatus, func(w *world, f pdfbuild.File) []byte {
			return pdftest.AlterPageText(replaceSignature(unlistedSignature)(w, f))
		}), invalid, findingList{verdict.ContentAltered}},
		{
			"signed twice by its issuer",
			withPDF(noStatus, appendSignature(policeSignature, replacedPage())),
			indeterminate,
			notStated,
		},
		{"affirmed", withPDF(affirmed, asIssued), verdict.Valid, nil},
		{
			"affirmed, and a signed byte is altered",
			withPDF(affirmed, func(_ *world, f pdfbuild.File) []byte { return pdftest.AlterPageText(f.Data) }),
			invalid,
			findingList{verdict.ContentAltered},
		},
		{
			"affirmed, and saved again",
			withPDF(affirmed, func(_ *world, f pdfbuild.File) []byte { return pdftest.SimulateResave(f.Data) }),
			indeterminate,
			findingList{verdict.FileRewritten},
		},
		{"affirmed, and a line end is added", withPDF(affirmed, appendText("\n")), indeterminate, changed},
		{
			"affirmed, and an update replaces the page",
			withPDF(affirmed, appendRevision(replacedPage())),
			indeterminate,
			changed,
		},
		{
			"affirmed, and another authority replaces the page and signs",
			withPDF(affirmed, appendSignature(harbourSignature, replacedPage())),
			indeterminate,
			countersigned,
		},
		{
			"affirmed, and another authority hides the signature and signs",
			withPDF(affirmed, appendSignature(harbourSignature, withoutSignature())),
			indeterminate,
			countersigned,
		},
		{
			"affirmed, and anybody signs it too",
			withPDF(affirmed, appendSignature(unlistedSignature, nil)),
			indeterminate,
			countersigned,
		},
		{
			"affirmed, and other bytes than zeros follow the value",
			withPDF(affirmed, overwriteGapEnd("01>")),
			verdict.NotRead,
			findingList{verdict.Malformed},
		},
		{"revoked", withPDF(revoked, asIssued), invalid, findingList{verdict.CredentialRevoked}},
		{
			"revoked, and signed again by its issuer",
			withPDF(revoked, appendSignature(policeSignature, nil)),
			invalid,
			findingList{verdict.CredentialRevoked},
		},
		{
			"revoked, and a wrong startxref is added",
			withPDF(revoked, appendText("startxref\n7\n%%EOF\n")),
			invalid,
			revokedAndChanged,
		},
		{
			"revoked, and an update hides the signature",
			withPDF(revoked, appendRevision(withoutSignature())),
			invalid,
			revokedAndChanged,
		},
		{
			"revoked, and an archive is added",
			withPDF(revoked, appendText("PK\x03\x04PK\x01\x02PK\x05\x06")),
			invalid,
			revokedAndChanged,
		},
		{
			"revoked, and a thousand ranges are added",
			withPDF(revoked, appendText(strings.Repeat("/ByteRange[0 1 2 9999]", 1000))),
			verdict.NotRead,
			findingList{verdict.TooLarge},
		},
		{
			"revoked, and the value is anybody's",
			withPDF(revoked, replaceSignature(unlistedSignature)),
			indeterminate,
			findingList{verdict.IssuerNotEnrolled},
		},
		{
			"revoked, and the value is another authority's",
			withPDF(revoked, replaceSignature(harbourSignature)),
			indeterminate,
			findingList{verdict.FileStatusNotStated},
		},
		{"revoked, and the value names another algorithm", withPDF(revoked, func(_ *world, f pdfbuild.File) []byte {
			return bytes.ReplaceAll(f.Data, []byte("2a811ccf55018311"), []byte("2a811ccf55018312")) // the OID of SM3
		}), indeterminate, findingList{verdict.SignatureNotChecked}},
		{"revoked, and the value is unreadable", withPDF(revoked, func(_ *world, f pdfbuild.File) []byte {
			return pdftest.ReplaceSignature(f.Data, func([]byte) []byte { return []byte{1} })
		}), verdict.NotRead, findingList{verdict.Malformed}},
	}
}()

// pdfMatrix returns the matrix's section for pdfRows, which TestJudge checks.
func pdfMatrix() string {
	text := "\n## Sealed PDF\n\n| the file | result |\n|---|---|\n"
	for _, r := range pdfRows {
		text += fmt.Sprintf("| %s | %s%s |\n", r.name, r.want, formatFindings(r.findings))
	}

	return text
}

func (s *verifier) judgeFile(file []byte) *verdict.Verdict {
	c, err := formats.Read(string(file), nil)
	if err != nil {
		return verdict.JudgeReadError(nil, err, s.input)
	}

	return verdict.Judge(s.view, s.log, c, s.input)
}

// The police seal and affirm a PDF, and another authority appends a signed revision that replaces
// its page. Truncating the result to SealedBytes recovers the valid file that the police sealed.
func TestSealedVersionOfAChangedPDF(t *testing.T) {
	w := newWorld(t)
	withPDF(statuslog.StatusValid, appendSignature(harbourSignature, replacedPage()))(w)
	changed := w.judge()
	sealed := w.newVerifier().judgeFile(w.file[:changed.Credential.SealedBytes])
	if changed.Issuer.Anchor != "police" {
		t.Errorf("anchor of the changed file = %q, want police", changed.Issuer.Anchor)
	}

	if sealed.Result != verdict.Valid {
		t.Fatalf("verdict on the sealed version = %s %v, want valid", sealed.Result, findingsOf(sealed))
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
