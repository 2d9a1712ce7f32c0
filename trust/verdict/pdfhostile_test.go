package verdict_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/verdict"
)

var pdfLayouts = []pdfbuild.Layout{pdfbuild.LayoutTable, pdfbuild.LayoutStreams, pdfbuild.LayoutHybrid}

var layoutNames = map[pdfbuild.Layout]string{
	pdfbuild.LayoutTable:   "table",
	pdfbuild.LayoutStreams: "streams",
	pdfbuild.LayoutHybrid:  "hybrid",
}

func policeSignatureAt(place pdfbuild.Signature) pdftest.SignatureSpec {
	return pdftest.SignatureSpec{
		Value: ofdtest.Value{
			Signer: ofdtest.Identity{Certificate: mustParseCert(keys().police), Key: keys().policeKey},
			Time:   issuedAt,
		},
		Placement: place,
	}
}

// newWorldAffirming returns a world in which the police may seal PDFs and have affirmed every range
// of file. Only its form can then keep it from being valid.
func newWorldAffirming(t *testing.T, file []byte) *world {
	w := newWorld(t)
	withTwiceSignedFile()(w)
	w.policeAnchor().Formats = []string{pdf.Format}
	if c, err := pdf.Read(file, nil); err == nil {
		for _, r := range c.File.Ranges {
			withAffirmation(police, r.Digest)(w)
		}
	}

	return w
}

// judgePDF reads and judges a file under one budget, as a node does.
func (w *world) judgePDF(file []byte) *verdict.Verdict {
	q := w.input
	q.Budget = budget.New(verdict.MaxWork, nil)
	c, err := formats.Read(string(file), q.Budget)
	if err != nil {
		return verdict.JudgeReadError(w.view(), err, q)
	}

	return verdict.Judge(w.view(), &w.log, c, q)
}

// The police sign each file and affirm all its ranges, so only its structure can keep it from being
// valid. r is the /ByteRange: the offset and length before the signature's gap, and those after it.
func TestHostilePDFs(t *testing.T) {
	for _, layout := range pdfLayouts {
		blank := pdfbuild.New(pdfbuild.Page{Lines: []string{pdftest.DocumentText}, Layout: layout})
		seal := func(f pdfbuild.File, place pdfbuild.Signature) []byte {
			return pdftest.Seal(t, f, policeSignatureAt(place)).Data
		}

		withRange := func(change func(r *[4]int)) []byte {
			return seal(blank, pdfbuild.Signature{OverrideRange: func(r [4]int) [4]int {
				change(&r)
				return r
			}})
		}

		withPages := func(pages string) []byte {
			return seal(blank, pdfbuild.Signature{
				AnnotationOnly: true,
				ExtraObjects:   pdfbuild.Objects{pdfbuild.PagesObject: pages},
			})
		}

		good := pdftest.Seal(t, blank, policeSignatureAt(pdfbuild.Signature{}))
		replaceLast := func(old, new string) []byte { // the last occurrence
			at := bytes.LastIndex(good.Data, []byte(old))
			return slices.Concat(good.Data[:at], []byte(new), good.Data[at+len(old):])
		}

		type hostile struct {
			file []byte
			want verdict.Finding // "": valid
		}
		all := map[string]hostile{
			"untouched": {good.Data, ""},
			"a broken stream of no concern": {
				seal(
					blank.AppendRevision(pdfbuild.Objects{
						pdfbuild.PictureObject: pdfbuild.Stream("/Filter/FlateDecode", "broken"),
					}),
					pdfbuild.Signature{},
				),
				"",
			},
			"a page tree with a circle": {withPages("<</Type/Pages/Count 1/Kids[2 0 R 3 0 R 2 0 R]>>"), ""},
			"a signature on no page":    {withPages("<</Type/Pages/Count 1/Kids[2 0 R]>>"), verdict.Unsigned},
			"a wrong startxref":         {replaceLast("startxref\n", "startxref\n9"), verdict.FileRewritten},
			"cut short":                 {good.Data[:len(good.Data)-8], verdict.Malformed},
			"encrypted":                 {replaceLast("/Root", "/Encrypt 1 0 R/Root"), verdict.FileEncrypted},
			"two /ByteRange entries": {
				seal(blank, pdfbuild.Signature{ExtraEntries: "/ByteRange[0 1 2 3]"}),
				verdict.Malformed,
			},
			"two /Contents entries": {
				seal(blank, pdfbuild.Signature{ExtraEntries: "/Contents<00>"}),
				verdict.Malformed,
			},
			"ranges that overlap":     {withRange(func(r *[4]int) { r[1] = r[2] + 1 }), verdict.FileRewritten},
			"a gap that starts early": {withRange(func(r *[4]int) { r[1]-- }), verdict.FileRewritten},
			"a gap that ends late": {withRange(func(r *[4]int) {
				r[2]++
				r[3]--
			}), verdict.FileRewritten},
			"a range without the header": {withRange(func(r *[4]int) {
				r[0]++
				r[1]--
			}), verdict.FileRewritten},
			"a range without the trailer": {withRange(func(r *[4]int) { r[3] -= 20 }), verdict.FileRewritten},
			"only text like a signature": {
				blank.AppendRevision(pdfbuild.Objects{
					pdfbuild.ContentObject: pdfbuild.Stream("", "/ByteRange[0 9 11 5]/Contents<>"),
				}).Data,
				verdict.Unsigned,
			},
			"another file is appended": {slices.Concat(good.Data, blank.Data), verdict.ChangedAfterSealing},
			"a broken update": {
				slices.Concat(good.Data, []byte("startxref\n1\n%%EOF\n")),
				verdict.ChangedAfterSealing,
			},
		}

		if layout != pdfbuild.LayoutTable {
			all["a corrupt object stream"] = hostile{replaceLast("/First", "/Burst"), verdict.Malformed}
		}

		for name, update := range map[string]pdfbuild.Objects{
			"page":       {pdfbuild.ContentObject: pdfbuild.ContentStream("别的证书")},
			"font":       {pdfbuild.FontObject: "<</Type/Font/Subtype/Type1/BaseFont/Symbol>>"},
			"annotation": {blank.NextObjectNumber() + 1: "<</Type/Annot/Subtype/FreeText/Rect[0 0 595 842]/Contents(other)>>"},
		} {
			all["another "+name] = hostile{good.AppendRevision(update).Data, verdict.ChangedAfterSealing}
			for who, by := range map[string]ofdtest.Identity{
				"a stranger":     {Certificate: mustParseCert(keys().foreignLeaf), Key: keys().leafKey},
				"another issuer": {Certificate: mustParseCert(keys().harbour), Key: keys().harbourKey},
			} {
				again := pdftest.SignatureSpec{
					Value:     ofdtest.Value{Signer: by, Time: issuedAt},
					Placement: pdfbuild.Signature{ExtraObjects: update},
				}
				all["another "+name+", signed by "+who] = hostile{
					pdftest.Seal(t, good, again).Data,
					verdict.ChangedAfterSealing,
				}
			}
		}

		for name, c := range all {
			t.Run(layoutNames[layout]+"/"+name, func(t *testing.T) {
				w := newWorldAffirming(t, c.file)
				w.anchor(zhejiang, "harbour").Formats = []string{pdf.Format}
				v := w.judgePDF(c.file)
				if c.want != "" {
					assertUndecidedWithFinding(t, name, v, c.want)
				} else if v.Result != verdict.Valid {
					t.Errorf("verdict = %s %v, want valid", v.Result, v.Reasons)
				}
			})
		}
	}
}

// assertUndecidedWithFinding checks that the verdict has the reason, and calls the file neither valid nor
// invalid.
func assertUndecidedWithFinding(t *testing.T, name string, v *verdict.Verdict, want verdict.Finding) {
	t.Helper()
	if v.Result == verdict.Valid || v.Result == verdict.Invalid {
		t.Errorf("%s: verdict = %s %v, want neither valid nor invalid", name, v.Result, v.Reasons)
	}

	if !v.HasFinding(want) {
		t.Errorf("%s: findings = %v, want %s among them", name, findingsOf(v), want)
	}
}
