package verdict_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestCopyCorruptedInTransport(t *testing.T) {
	c := newCopyWorld(t, copies.PDF)
	files := map[string][]byte{
		"line break appended": append(bytes.Clone(c.copy), "\r\n"...),
		"padded with zeros":   append(bytes.Clone(c.copy), make([]byte, 500)...),
	}
	for _, lost := range []int{1, 2, 8, 100} {
		files[fmt.Sprintf("%d bytes lost", lost)] = c.copy[:len(c.copy)-lost]
	}

	for name, file := range files {
		t.Run(name, func(t *testing.T) {
			c := c.forSubtest(t)
			if v := c.judgeFile(file); v.Result != verdict.NotRead {
				t.Errorf("%d of %d bytes: verdict = %s %v, want not-read",
					len(file), len(c.copy), v.Result, findingsOf(v))
			}
		})
	}
}

// An update appended to a PDF copy counts as a change. A sealed PDF that only embeds a copy is
// judged as an ordinary sealed file.
func TestCopyWithLaterBytes(t *testing.T) {
	c := newCopyWorld(t, copies.PDF)
	v := c.judgeFile(append(bytes.Clone(c.copy), "9 0 obj\n<<>>\nendobj\n%%EOF\n"...))
	if v.Result != verdict.Indeterminate || v.Reasons[0].Finding != verdict.ChangedAfterSealing {
		t.Errorf("an update: verdict = %s %v, want changed-after-sealing", v.Result, findingsOf(v))
	}

	w := newWorld(t)
	w.allowPDFs()
	attached := pdftest.Document().AppendRevision(pdfbuild.Objects{40: "<<>>stream\n" + string(c.copy) + "endstream"})
	v = w.newVerifier().judgeFile(pdftest.Seal(t, attached, policeSignature()).Data)
	if !v.HasFinding(verdict.FileStatusNotStated) {
		t.Errorf("a sealed PDF with the copy attached: verdict = %s %v, want it genuine", v.Result, findingsOf(v))
	}
}

// copyFieldsOf returns the fields of a PDF copy as they are written.
func copyFieldsOf(file []byte) string {
	entry := file[bytes.LastIndex(file, []byte("/"+pdf.CopyMarker)):]
	return string(entry[:bytes.IndexByte(entry, ']')+1])
}

// Editing a copy's page or its purpose (入学) makes it invalid, and appended bytes do not hide that
// its licence is revoked.
func TestPDFCopyThatWasChanged(t *testing.T) {
	c := newCopyWorld(t, copies.PDF)
	inHex := func(s string) []byte { return fmt.Appendf(nil, "%x", s) }
	for name, file := range map[string][]byte{
		"a page":      bytes.Replace(c.copy, []byte("MediaBox[0 0"), []byte("MediaBox[9 0"), 1),
		"its purpose": bytes.Replace(c.copy, inHex("入学"), inHex("贷款"), 1),
	} {
		t.Run(name, func(t *testing.T) {
			c := c.forSubtest(t)
			if v := c.judgeFile(file); v.Result != verdict.Invalid || !v.HasFinding(verdict.ContentAltered) {
				t.Errorf("verdict = %s %v, want content-altered", v.Result, v.Reasons)
			}
		})
	}

	withStatusUnderKey(newSubjectKey(1), police, 1, statuslog.StatusRevoked)(c.world)
	for name, update := range map[string]string{
		"a wrong startxref follows":   "startxref\n7\n%%EOF\n",
		"an empty copy entry follows": "9 0 obj\n<</HutongCopy[]>>\nendobj\n%%EOF\n",
	} {
		t.Run(name, func(t *testing.T) {
			c := c.forSubtest(t)
			if v := c.judgeFile(append(bytes.Clone(c.copy), update...)); !v.HasFinding(verdict.CredentialRevoked) {
				t.Errorf("revoked, and %q follows: verdict = %s %v, want credential-revoked",
					update, v.Result, findingsOf(v))
			}
		})
	}
}

// An authority may seal PDFs that others have written. Such a PDF must not pass as a copy of a
// licence just because it contains a copy's fields. It is a valid copy only if the signature's
// dictionary has the complete fields once, the seal's signed property is CopyMarker, and the signer
// is granted OFD.
func TestForeignPDFGainsNothingByTheFields(t *testing.T) {
	c := newCopyWorld(t, copies.PDF)
	entry := copyFieldsOf(c.copy)
	k := keys()
	seal := ofdtest.Seal{
		Version:   4,
		CreatedAt: grantedAt,
		NotBefore: grantedAt,
		NotAfter:  certEnd,
		Signers:   [][]byte{k.police},
		Maker:     ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey},
	}.Make(t)
	sealPDF := func(entry, property string) []byte {
		return must(pdftest.Document().Seal(pdfbuild.Signature{
			ExtraEntries: entry,
			Sign: func(signed []byte) ([]byte, error) {
				return ofdbuild.Sign(ofdbuild.EncodeToSign(seal, c.input.Now, signed, property), k.policeKey, k.police)
			},
		})).Data
	}

	for name, row := range map[string]struct {
		file    []byte
		formats []string
		want    verdict.Finding
	}{
		"both marks":           {sealPDF(entry, pdf.CopyMarker), []string{"OFD"}, verdict.AnnotatedCopy},
		"a grant of PDF alone": {sealPDF(entry, pdf.CopyMarker), []string{"PDF"}, verdict.FormatNotGranted},
		"the fields alone":     {sealPDF(entry, "PDF"), []string{"OFD", "PDF"}, verdict.FileStatusNotStated},
		"no fields":            {sealPDF("", pdf.CopyMarker), []string{"OFD", "PDF"}, verdict.Malformed},
		"a reference": {
			sealPDF("/HutongCopy 1 0 R", pdf.CopyMarker),
			[]string{"OFD", "PDF"},
			verdict.Malformed,
		},
		"the fields twice": {sealPDF(entry+entry, pdf.CopyMarker), []string{"OFD", "PDF"}, verdict.Malformed},
		"no original": {
			sealPDF(entry[:bytes.LastIndexByte([]byte(entry[:len(entry)-2]), '\n')]+"]", pdf.CopyMarker),
			[]string{"OFD"},
			verdict.Malformed,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := c.forSubtest(t)
			c.policeAnchor().Formats = row.formats // every case sets the whole grant
			v := c.judgeFile(row.file)
			if !v.HasFinding(row.want) || (v.Result == verdict.Valid) != (row.want == verdict.AnnotatedCopy) {
				t.Errorf("verdict = %s %v, want %s", v.Result, v.Reasons, row.want)
			}
		})
	}
}

// The OFD, PDF and printed forms of a copy get the same verdict. The copy maker is the anchor "ca"
// with the key leafKey.
func TestCopyMakersFormsShareOneVerdict(t *testing.T) {
	k := keys()
	maker := copies.Sealer{
		Key:             k.leafKey,
		Certificate:     k.leaf,
		OriginalSigners: []*certs.Certificate{mustParseCert(k.police)},
		Seal: ofdtest.Seal{
			Version:   4,
			CreatedAt: grantedAt,
			NotBefore: grantedAt,
			NotAfter:  certEnd,
			Signers:   [][]byte{k.leaf},
			Maker:     ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey},
		}.Make(t),
	}
	newCopyMakerWorld := func(t *testing.T) *copyWorld {
		c := newCopyWorld(t, copies.OFD)
		c.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: grantedAt}
		a := c.anchor(shanghai, "ca")
		a.Roles = []list.Role{list.RoleCopyMaker}
		a.StatusKeys = []list.StatusKey{}
		a.Formats = []string{"OFD"}
		return c
	}

	first := newCopyMakerWorld(t)
	all := makeCopyInEachForm(first.file, now, maker)
	for name, row := range map[string]struct {
		change func(*world)
		result verdict.Result
		code   verdict.Finding
	}{
		"as made": {func(*world) {}, verdict.Valid, verdict.AnnotatedCopy},
		"revoked": {
			withStatusUnderKey(newSubjectKey(1), police, 1, statuslog.StatusRevoked),
			verdict.Invalid,
			verdict.CredentialRevoked,
		},
		"ended": {func(w *world) { w.input.Now += 31 * day }, verdict.Invalid, verdict.CopyEnded},
		"a type that it is missing": {
			func(w *world) { w.anchor(shanghai, "ca").CredentialTypes = []string{} },
			verdict.Indeterminate,
			verdict.TypeNotGranted,
		},
		"a grant of PDF and HT1": {
			func(w *world) { w.anchor(shanghai, "ca").Formats = []string{"HT1", "PDF"} },
			verdict.Indeterminate,
			verdict.FormatNotGranted,
		},
		"the seal's maker reports its loss": {func(w *world) {
			lost := statuslog.Event{Kind: statuslog.KindSeal, Status: statuslog.StatusRevoked, Effective: issuedAt}
			key := logKey{shanghai, statuslog.KindSeal, w.cred.Seals[0].Subject}
			w.anchor(shanghai, "second").Authority = cityHall
			w.log.entries[key] = []statuslog.Entry{{Authority: cityHall, Event: lost}}
		}, verdict.Invalid, verdict.SealLost},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopyMakerWorld(t)
			row.change(c.world)
			for form, file := range all {
				v := c.judgeFile(file)
				if v.Result != row.result {
					t.Errorf("%s: verdict = %s %v, want %s", form, v.Result, findingsOf(v), row.result)
				}

				if !v.HasFinding(row.code) {
					t.Errorf("%s: findings = %v, want %s among them", form, findingsOf(v), row.code)
				}

				if v.Result == verdict.Valid && v.HasFinding(verdict.PrintedCopy) != (form == "printout") {
					t.Errorf("%s: findings = %v, want printed-copy for a printout and no other form",
						form, findingsOf(v))
				}
			}
		})
	}

	for name, forge := range map[string]func(*credential.Credential){
		"its own original": func(c *credential.Credential) { c.Original.Signer = c.Signer },
		"a late expiry":    func(c *credential.Credential) { c.CopyExpiresAt = now + trust.Time(92*day) },
	} {
		t.Run(name, func(t *testing.T) {
			c := first.forSubtest(t)
			claims := must(pdf.Read(all[copies.PDF], nil))
			forge(claims)
			v := c.judgeFile([]byte(must(qrcode.EncodeCopy(claims, maker.Key))))
			if !v.HasFinding(verdict.RoleNotGranted) {
				t.Errorf("a code with %s: verdict = %s %v, want role-not-granted", name, v.Result, v.Reasons)
			}
		})
	}
}

// The QR code on a printed copy cannot be encoded if the licence's identifier names a different
// authority or type than the code does. If the code names no authority, its signer must be listed
// for the identifier's. Otherwise any issuer could sign a code with another's identifier, which no
// revocation would reach.
func TestPrintoutMustAgreeWithItsIdentifier(t *testing.T) {
	c := newCopyWorld(t, copies.PDF)
	for name, id := range map[string]identifier.Licence{
		"another authority": must(identifier.NewLicence(residence, cityHall, "20260001", 1)),
		"another type":      must(identifier.NewLicence(residence[:len(residence)-3]+"999", police, "20260001", 1)),
	} {
		t.Run(name, func(t *testing.T) {
			c := c.forSubtest(t)
			claims := must(pdf.Read(c.copy, nil))
			claims.Identifier = id.Text()
			if text, err := qrcode.EncodeCopy(claims, keys().policeKey); err == nil {
				t.Errorf("the code is read, and %s", c.judgeFile([]byte(text)).Result)
			}
		})
	}

	claims := must(pdf.Read(c.copy, nil))
	claims.Identifier = must(identifier.NewLicence(residence, cityHall, "20260001", 1)).Text()
	claims.Authority = ""
	v := c.judgeFile([]byte(must(qrcode.EncodeCopy(claims, keys().policeKey))))
	if !v.HasFinding(verdict.IssuerNotEnrolled) {
		t.Errorf("another authority's identifier alone: verdict = %s %v, want issuer-not-enrolled",
			v.Result, findingsOf(v))
	}
}
