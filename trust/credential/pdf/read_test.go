package pdf_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

type objects = pdfbuild.Objects

// The numbers of the first signature's dictionary and field.
var (
	signatureObject = pdftest.Document().NextObjectNumber()
	fieldObject     = pdftest.Document().NextObjectNumber() + 1
)

func newSealerWithFreshKey(t ofdtest.T) func(pdfbuild.File, pdfbuild.Signature) pdfbuild.File {
	signer := ofdtest.NewRootCA(t, "signer")
	return func(f pdfbuild.File, place pdfbuild.Signature) pdfbuild.File {
		return pdftest.Seal(t, f, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}, Placement: place})
	}
}

// Wherever a signature is placed, and in each cross-reference layout, Read finds it intact and
// covering the whole file except the signature value.
func TestReadFindsTheSignature(t *testing.T) {
	seal := newSealerWithFreshKey(t)
	catalog := func(more string) string { return "<</Type/Catalog/Pages 2 0 R" + more + ">>" }
	for name, place := range map[string]pdfbuild.Signature{
		"a form field":       {},
		"an annotation":      {AnnotationOnly: true, Filter: "BJCA.PKILib", SubFilter: "BJCA.pkcs7.detached"},
		"a gap of 80 KB":     {ReservedBytes: 40_000},
		"a field on no page": {ExtraObjects: objects{pdfbuild.PageObject: "<</Type/Page>>"}},
		"a second range in the catalog": {
			AnnotationOnly: true,
			ExtraObjects:   objects{pdfbuild.CatalogObject: catalog("/ByteRange[0 10 20 30]")},
		},
		"a page tree with a circle": {
			AnnotationOnly: true,
			ExtraObjects:   objects{pdfbuild.PagesObject: "<</Type/Pages/Kids[2 0 R 3 0 R 2 0 R]>>"},
		},
		"a corrupt page beside it": {
			AnnotationOnly: true,
			ExtraObjects:   objects{pdfbuild.PagesObject: "<</Type/Pages/Kids[30 0 R 3 0 R]>>", 30: "<</A"},
		},
		"a type from the parent field": {ExtraObjects: objects{
			pdfbuild.CatalogObject: catalog("/AcroForm<</Fields[30 0 R]>>"),
			30:                     fmt.Sprintf("<</FT/Sig/Kids[30 0 R %d 0 R]>>", fieldObject),
			fieldObject:            fmt.Sprintf("<</V %d 0 R>>", signatureObject),
		}},
		"an empty field beside it": {
			AnnotationOnly: true,
			ExtraObjects:   objects{pdfbuild.CatalogObject: catalog("/AcroForm<</Fields[<</FT/Sig>>]>>")},
		},
	} {
		for _, layout := range []pdfbuild.Layout{pdfbuild.LayoutTable, pdfbuild.LayoutStreams, pdfbuild.LayoutHybrid} {
			if layout != pdfbuild.LayoutTable && strings.Contains(name, "corrupt") {
				continue
			}

			file := seal(pdfbuild.New(pdfbuild.Page{Lines: []string{"x"}, Layout: layout}), place).Data
			c, err := readSignedPDF(file)
			if err != nil {
				t.Errorf("%s, layout %d: Read = %v", name, layout, err)
				continue
			}

			from, to := pdftest.ContentsRange(file)
			own := credential.Range{Digest: sm3.Sum(file[:from], file[to:]), End: len(file)}
			_, intact := c.SealedDocument.Parties(nil)
			if !intact {
				t.Errorf("%s, layout %d: intact = false, want true", name, layout)
			}

			if c.File.IssuerRangeDigest != own.Digest {
				t.Errorf("%s, layout %d: File.IssuerRangeDigest = %v, want %v",
					name, layout, c.File.IssuerRangeDigest, own.Digest)
			}

			if c.File.SealedSize != len(file) {
				t.Errorf("%s, layout %d: File.SealedSize = %v, want %v", name, layout, c.File.SealedSize, len(file))
			}

			if !slices.Contains(c.File.Ranges, own) {
				t.Errorf("%s, layout %d: File.Ranges = %v, want it to contain %v", name, layout, c.File.Ranges, own)
			}
		}
	}
}

func TestReadRejects(t *testing.T) {
	seal := newSealerWithFreshKey(t)
	plain := pdftest.Document()
	good := seal(plain, pdfbuild.Signature{}).Data

	// r is the /ByteRange: the offset and length of the part before the signature value, and those
	// of the part after it.
	sealWithRange := func(change func(r *[4]int)) pdfbuild.File {
		return seal(plain, pdfbuild.Signature{OverrideRange: func(r [4]int) [4]int {
			change(&r)
			return r
		}})
	}

	wide := sealWithRange(func(r *[4]int) {
		r[2]++
		r[3]--
	})

	const (
		rewritten = "saved again"
		unsigned  = "no signature"
	)
	for name, c := range map[string]struct {
		file        []byte
		wantErrText string
	}{
		"no signature": {plain.Data, unsigned},
		"text that looks like a range": {
			plain.AppendRevision(objects{30: "(/ByteRange[0 10 20 30]/Contents<00>)"}).Data,
			unsigned,
		},
		"a signature that nothing names": {
			seal(plain, pdfbuild.Signature{ExtraObjects: objects{fieldObject: "<<>>"}}).Data,
			unsigned,
		},
		"usage rights": {seal(plain, pdfbuild.Signature{ExtraObjects: objects{
			fieldObject:            "<<>>",
			pdfbuild.CatalogObject: fmt.Sprintf("<</Pages 2 0 R/Perms<</UR3 %d 0 R>>>>", signatureObject),
		}}).Data, unsigned},
		"a document timestamp": {
			bytes.Replace(
				seal(plain, pdfbuild.Signature{ExtraEntries: "/X/12345678"}).Data,
				[]byte("/Type/Sig/Filter/Adobe.PPKLite"),
				[]byte("/Type/DocTimeStamp/Filter/Adob"),
				1,
			),
			unsigned,
		},
		"saved again": {pdftest.SimulateResave(good), rewritten},
		"a range that starts late": {sealWithRange(func(r *[4]int) {
			r[0]++
			r[1]--
		}).Data, rewritten},
		"a gap that starts early": {sealWithRange(func(r *[4]int) { r[1] -= 9 }).Data, rewritten},
		"a gap that ends late":    {wide.Data, rewritten},
		"parts that overlap": {sealWithRange(func(r *[4]int) {
			r[3] += r[2] - 5
			r[2] = 5
		}).Data, rewritten},
		"a range that ends within a revision": {sealWithRange(func(r *[4]int) { r[3] -= 20 }).Data, rewritten},
		"a signature over a broken one":       {seal(wide, pdfbuild.Signature{}).Data, rewritten},
		"two ranges in one dictionary": {
			seal(plain, pdfbuild.Signature{ExtraEntries: "/ByteRange[0 1 2 3]"}).Data,
			"has a duplicate key",
		},
		"cut short": {good[:len(good)-40], "truncated"},
		"a value that is not a signature": {
			pdftest.ReplaceSignature(good, func([]byte) []byte { return []byte{0x30, 1, 5} }),
			"the signature of the PDF",
		},
		"a bare RSA value without /Cert": {
			pdftest.ReplaceSignature(good, func([]byte) []byte { return der.OctetString(make([]byte, 128)) }),
			"without its signer's certificate",
		},
		// Score reports are unsigned, and encrypted only to forbid editing.
		"encrypted without a signature": {encryptedDocument().Data, unsigned},
		"too large":                     {make([]byte, pdf.MaxFileSize+1), "must be at most"},
	} {
		if _, err := readSignedPDF(c.file); err == nil || !strings.Contains(err.Error(), c.wantErrText) {
			t.Errorf("%s: Read = %v, want %q", name, err, c.wantErrText)
		}
	}
}

// The sealed part of a file ends with the last signature by the key that signed first.
func TestIssuerIsWhoSignedFirst(t *testing.T) {
	sealAsIssuer := newSealerWithFreshKey(t)
	sealAsOther := newSealerWithFreshKey(t)
	one := sealAsIssuer(pdftest.Document(), pdfbuild.Signature{})
	two := sealAsOther(one, pdfbuild.Signature{})
	three := sealAsIssuer(two, pdfbuild.Signature{})
	for i, c := range []struct {
		file, wantSealed pdfbuild.File
		wantRanges       int
	}{
		{file: one, wantSealed: one, wantRanges: 1},
		{file: two, wantSealed: one, wantRanges: 2},
		{file: three, wantSealed: three, wantRanges: 3},
		{file: sealAsOther(three, pdfbuild.Signature{}), wantSealed: three, wantRanges: 4},
	} {
		got, err := readSignedPDF(c.file.Data)
		if err != nil {
			t.Fatal(err)
		}

		issuer := got.Signer.KeyID()
		got = got.WithLastIssuerSignature(
			func(next *credential.Credential) bool { return next.Signer.KeyID() == issuer },
		)
		if got.File.SealedSize != len(c.wantSealed.Data) {
			t.Errorf("%d signatures: File.SealedSize = %v, want %v", i+1, got.File.SealedSize, len(c.wantSealed.Data))
		}

		if len(got.File.Ranges) != c.wantRanges {
			t.Errorf("%d signatures: len(File.Ranges) = %v, want %v", i+1, len(got.File.Ranges), c.wantRanges)
			continue
		}

		if got.File.Ranges[0].End != len(one.Data) {
			t.Errorf("%d signatures: File.Ranges[0].End = %v, want %v", i+1, got.File.Ranges[0].End, len(one.Data))
		}
	}
}

// An attacker appends 50 false /ByteRange entries of 4 MiB each to a signed PDF. Read reports a
// signature error, but still returns the digest of the bytes that the issuer signed.
func TestAppendedRangesDisplaceNothing(t *testing.T) {
	file := newSealerWithFreshKey(t)(pdftest.Document(), pdfbuild.Signature{}).Data
	own, _ := readSignedPDF(file)
	for i := range 50 {
		file = fmt.Appendf(file, "/ByteRange[0 1 2 %d]", 4<<20-i)
	}

	c, err := pdf.Read(append(file, make([]byte, 4<<20)...), budget.New(budget.Second, nil))
	if err != nil {
		t.Fatal(err)
	}

	if c.File.SignatureErr == nil {
		t.Error("SignatureErr = nil, want an error")
	}

	if c.File.Ranges[0].Digest != own.File.IssuerRangeDigest {
		t.Errorf("File.Ranges[0].Digest = %v, want %v", c.File.Ranges[0].Digest, own.File.IssuerRangeDigest)
	}
}

func TestReadSpendsItsBudget(t *testing.T) {
	file := newSealerWithFreshKey(t)(pdftest.Document(), pdfbuild.Signature{}).Data
	b := budget.New(budget.Second, nil)
	if _, err := pdf.Read(file, b); err != nil {
		t.Fatal(err)
	}

	needed := budget.Second - b.Remaining()
	for work := budget.Work(0); work < needed; work += needed / 50 {
		if c, err := pdf.Read(file, budget.New(work, nil)); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("Read with %d of %d = %+v, %v, want an exhausted budget", work, needed, c, err)
		}
	}
}

// The signing time is parsed from /M, and is 0 if /M is invalid. ofdtest.SignedAt is the start of
// 2025-01-01 in China.
func TestSigningTime(t *testing.T) {
	// without attributes, so only /M has a time
	signer := ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRootCA(t, "signer")}
	for written, want := range map[string]trust.Time{
		"D:20250101000000+08'00'": ofdtest.SignedAt,
		"D:20241231160000Z":       ofdtest.SignedAt,
		"D:20241231160000Z00'00'": ofdtest.SignedAt,
		"D:20241231110000-05":     ofdtest.SignedAt,
		"D:20250101":              ofdtest.SignedAt,
		"20250101000001":          ofdtest.SignedAt + 1,
		"D:2025":                  0,
		"D:20251301000000":        0,
		"D:20250101000000 CST":    0,
		"":                        0,
	} {
		f, err := pdftest.Document().Seal(pdfbuild.Signature{
			ExtraEntries: "/M(" + written + ")",
			Sign:         func(signed []byte) ([]byte, error) { return signer.Make(t, signed), nil },
		})
		if err != nil {
			t.Fatal(err)
		}

		if c, err := readSignedPDF(f.Data); err != nil || c.IssuedAt != want {
			t.Errorf("/M(%s): Read = %+v, %v, want the time %s", written, c, err, want)
		}
	}
}

// An encrypted PDF verifies, because its /ByteRange and signature value are never encrypted. Its /M
// date is ignored. A file that needs decryption, because it uses object streams or is marked as a
// copy, gives ErrEncrypted.
func TestEncrypted(t *testing.T) {
	signer := ofdtest.NewRootCA(t, "signer")
	newEncryptedPDF := func(layout pdfbuild.Layout, v ofdtest.Value) []byte {
		f := pdfbuild.New(pdfbuild.Page{Layout: layout})
		at := bytes.LastIndex(f.Data, []byte("/Root"))
		f.Data = slices.Concat(f.Data[:at], []byte("/Encrypt<<>>"), f.Data[at:])
		return pdftest.Seal(t, f, pdftest.SignatureSpec{Value: v}).Data
	}

	// Without signed attributes, only /M has a time
	for attributes, want := range map[bool]trust.Time{true: ofdtest.SignedAt, false: 0} {
		c, err := readSignedPDF(newEncryptedPDF(pdfbuild.LayoutTable, ofdtest.Value{
			Form:           ofdtest.FormMessage,
			Signer:         signer,
			WithAttributes: attributes,
		}))
		if err != nil {
			t.Fatal(err)
		}

		_, intact := c.SealedDocument.Parties(nil)
		if !intact {
			t.Errorf("attributes %v: intact = false, want true", attributes)
		}

		if c.IssuedAt != want {
			t.Errorf("attributes %v: IssuedAt = %v, want %v", attributes, c.IssuedAt, want)
		}

		if c.File.SealedSize != c.File.Size {
			t.Errorf("attributes %v: File.SealedSize = %v, want %v", attributes, c.File.SealedSize, c.File.Size)
		}
	}

	asCopy := ofdtest.Value{
		Form:     ofdtest.FormV4,
		Signer:   signer,
		Seal:     ofdtest.Seal{Version: 4, Maker: signer}.Make(t),
		Property: pdf.CopyMarker,
	}
	for name, file := range map[string][]byte{
		"object streams": newEncryptedPDF(pdfbuild.LayoutStreams, ofdtest.Value{Signer: signer}),
		"a copy":         newEncryptedPDF(pdfbuild.LayoutTable, asCopy),
	} {
		if _, err := readSignedPDF(file); !errors.Is(err, credential.ErrEncrypted) {
			t.Errorf("%s: Read = %v, want %v", name, err, credential.ErrEncrypted)
		}
	}
}

// encryptedDocument returns an unsigned PDF whose trailer declares encryption.
func encryptedDocument() pdfbuild.File {
	f := pdftest.Document()
	f.Data = bytes.Replace(f.Data, []byte("/Root"), []byte("/Encrypt<<>>/Root"), 1)
	return f
}

// In a file with an owner password, PDFBox 2.0.27 leaves ciphertext after the signature's value.
func TestNonZeroPaddingIsAcceptedOnlyInEncryptedFiles(t *testing.T) {
	signing := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: ofdtest.NewRootCA(t, "signer")}}
	for _, c := range []struct {
		name     string
		document pdfbuild.File
		readable bool
	}{
		{"encrypted", encryptedDocument(), true},
		{"not encrypted", pdftest.Document(), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := pdftest.Seal(t, c.document, signing).Data
			_, gapEnd := pdftest.ContentsRange(file)
			copy(file[gapEnd-len("9f3c>"):], "9f3c>")
			if _, err := readSignedPDF(file); (err == nil) != c.readable {
				t.Errorf("Read() = %v, want success: %v", err, c.readable)
			}
		})
	}
}

// A later signature without a time does not inherit the time of the first. Otherwise an expired key
// could extend an old file. The file is encrypted, so that its /M dates are unreadable.
func TestUndatedSignatureInheritsNoTime(t *testing.T) {
	signer := ofdtest.NewRootCA(t, "signer")
	dated := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}}
	undated := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Form: ofdtest.FormMessage}}
	first, err := readSignedPDF(pdftest.Seal(t, pdftest.Seal(t, encryptedDocument(), dated), undated).Data)
	if err != nil {
		t.Fatal(err)
	}

	second := first.SealedDocument.WithLaterSignature(first, 0)
	if first.IssuedAt != ofdtest.SignedAt {
		t.Errorf("IssuedAt of the dated signature = %v, want %v", first.IssuedAt, ofdtest.SignedAt)
	}

	if !second.IssuedAt.IsZero() {
		t.Errorf("IssuedAt of the undated signature = %v, want none", second.IssuedAt)
	}
}

func FuzzRead(f *testing.F) {
	seal := newSealerWithFreshKey(f)
	for _, layout := range []pdfbuild.Layout{pdfbuild.LayoutTable, pdfbuild.LayoutStreams} {
		one := seal(pdfbuild.New(pdfbuild.Page{Layout: layout}), pdfbuild.Signature{AnnotationOnly: true})
		f.Add(one.Data)
		f.Add(seal(one, pdfbuild.Signature{}).AppendRevision(objects{fieldObject: "null"}).Data)
	}

	f.Fuzz(func(t *testing.T, file []byte) {
		c, err := pdf.Read(file, budget.New(budget.Second/10, nil))
		if err != nil || c.File.SignatureErr != nil {
			return
		}

		if !slices.Contains(c.File.Ranges, credential.Range{Digest: c.File.IssuerRangeDigest, End: c.File.SealedSize}) {
			t.Errorf("File = %+v, want the issuer's range among the ranges", c.File)
		}

		c.SealedDocument.Parties(nil)
	})
}

// readSignedPDF calls pdf.Read, and also returns File.SignatureErr as an error.
func readSignedPDF(file []byte) (*credential.Credential, error) {
	c, err := pdf.Read(file, nil)
	if err == nil {
		err = c.File.SignatureErr
	}

	return c, err
}

// Tax invoices use the form adbe.x509.rsa_sha1, whose certificates are in the signature's
// dictionary. Read finds the signer in each form of /Cert, and reports a signature that matches but
// is weak.
func TestBareRSACertificates(t *testing.T) {
	signer := ofdtest.NewRSAIdentity(t, "signer", 1024)
	ca := ofdtest.NewRootCA(t, "CA").Certificate.Raw
	for name, entry := range map[string]string{
		"a string":     fmt.Sprintf("/Cert<%x>", signer.Certificate.Raw),
		"a chain":      fmt.Sprintf("/Cert[<%x><%x>]", signer.Certificate.Raw, ca),
		"the CA first": fmt.Sprintf("/Cert[<%x><%x>]", ca, signer.Certificate.Raw),
		"a corrupt CA": fmt.Sprintf("/Cert[<%x><00>]", signer.Certificate.Raw),
	} {
		t.Run(name, func(t *testing.T) {
			c, err := readSignedPDF(pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
				Value:     ofdtest.Value{Form: ofdtest.FormBareRSA, Signer: signer},
				Placement: pdfbuild.Signature{SubFilter: "adbe.x509.rsa_sha1", ExtraEntries: entry},
			}).Data)
			if err != nil {
				t.Fatal(err)
			}

			if got := c.Signer.Digest(); got != signer.Certificate.Digest() {
				t.Errorf("Signer.Digest() = %v, want %v", got, signer.Certificate.Digest())
			}

			if c.Examination != credential.WeakMatch {
				t.Errorf("Examination = %v, want %v", c.Examination, credential.WeakMatch)
			}
		})
	}
}

// The page of a PDF is changed after signing with SHA-1. That is a mismatch, unless the catalog has
// a second /ByteRange, in which case the signature is not examined. One maker's adbe.pkcs7.sha1
// files have such an entry, and a digest that neither Hutong nor Poppler can reproduce.
func TestEmbeddedSHA1(t *testing.T) {
	signer := ofdtest.NewRSAIdentity(t, "signer", 1024)
	value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, DigestAlgorithm: ofdtest.SHA1, AttachDigest: true}
	strayRange := objects{pdfbuild.CatalogObject: "<</Type/Catalog/Pages 2 0 R/ByteRange[0 10 20 30]>>"}
	for want, extraObjects := range map[credential.Examination]objects{
		credential.Mismatch:    nil,
		credential.NotExamined: strayRange,
	} {
		file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
			Value:     value,
			Placement: pdfbuild.Signature{AnnotationOnly: true, ExtraObjects: extraObjects},
		}).Data
		if c, err := readSignedPDF(pdftest.AlterPageText(file)); err != nil || c.Examination != want {
			t.Errorf("Read() = %+v, %v, want the examination %d", c, err, want)
		}
	}
}
