package draw_test

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	now   = ofdtest.Now
	stamp = `<ofd:StampAnnot ID="1" PageRef="1" Boundary="50 50 40 40"/>`
)

// A province lists two issuers and a maker of seals.
type province struct {
	*testing.T
	view                        *registry.View
	issuer, secondIssuer, maker ofdtest.Identity
	stranger                    *ofdtest.Authority
}

func newProvince(t *testing.T) *province {
	w := trusttest.NewWorld(trusttest.Config{Time: now})
	p := w.Admit("310000")
	addAnchor := func(id string, role list.Role) ofdtest.Identity {
		a := p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{}})
		anchor := &p.NewAnchors[len(p.NewAnchors)-1]
		anchor.Roles = []list.Role{role}
		anchor.Formats = []string{ofd.Format}
		return ofdtest.Identity{Certificate: a.Certificate, Key: a.Key}
	}

	prov := &province{T: t, stranger: ofdtest.NewAuthority(t, "")}
	prov.issuer = addAnchor("issuer", list.RoleIssuer)
	prov.secondIssuer = addAnchor("second", list.RoleIssuer)
	prov.maker = addAnchor("maker", list.RoleSealMaker)
	nationalList := w.NextNational(nil)
	entry := &nationalList.Provinces[0]
	prov.view = registry.NewView(registry.View{
		National: nationalList,
		Provinces: map[trust.Province]*registry.Province{p.Code: {
			Code:  p.Code,
			Entry: entry,
			List:  list.Evaluate(p.NextList(nil), entry, nationalList.Roots).ToIndexed(),
			Head:  p.NextHead(now, nil),
		}},
	})
	return prov
}

// signOptions covers all but the list of signatures and the files named.
func (prov *province) signOptions(by, maker ofdtest.Identity, picture []byte, except ...string) ofdtest.SignOptions {
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     maker,
		Signers:   [][]byte{by.Certificate.Raw},
		CreatedAt: now - 60,
		NotBefore: now - 60,
		Picture:   ofdbuild.Picture{Type: "PNG", Data: picture},
	}
	return ofdtest.SignOptions{
		Value:  ofdtest.Value{Form: ofdtest.FormV4, Signer: by, Seal: seal.Make(prov), Time: now},
		Stamps: []string{stamp},
		ShouldCover: func(name string) bool {
			return name != ofdbuild.SignatureListFile && !slices.Contains(except, name)
		},
	}
}

func (prov *province) signAsIssuer(f ofdtest.Files) ofdtest.Files {
	return prov.signAsIssuerExcept(f)
}

// signAsIssuerExcept signs all files of f except the named ones.
func (prov *province) signAsIssuerExcept(f ofdtest.Files, except ...string) ofdtest.Files {
	return f.Sign(prov, prov.signOptions(prov.issuer, prov.maker, greyPNG(2, 2), except...))
}

func (prov *province) judge(f ofdtest.Files) (*credential.Credential, *verdict.Verdict) {
	c := must(ofd.Read(f.Zip(prov), nil))
	return c, verdict.Judge(prov.view, nil, c, verdict.Input{Now: now})
}

func (prov *province) judgeAndRender(f ofdtest.Files) (*draw.Page, error) {
	c, v := prov.judge(f)
	d, err := draw.Open(c, v, nil)
	if err != nil {
		return nil, err
	}

	return d.RenderPage(1)
}

// withAnnotation adds an annotation with the text 乙.
func withAnnotation(f ofdtest.Files) ofdtest.Files {
	return replaceInFile(f, rootFile, "</ofd:Pages>", "</ofd:Pages><ofd:Annotations>Annots.xml</ofd:Annotations>").
		WithFile("Doc_0/Annots.xml",
			[]byte(`<Annotations><Page PageID="1"><FileLoc>Annot.xml</FileLoc></Page></Annotations>`)).
		WithFile(
			"Doc_0/Annot.xml",
			[]byte(
				`<PageAnnot><Annot><Appearance Boundary="0 20 100 50">`+textObject(songFont, "乙")+
					`</Appearance></Annot></PageAnnot>`,
			),
		)
}

// A page shows only what the issuer signed, and reports the rest as omitted. The annotation's text
// is 乙. The photo and the seal each count as a picture.
func TestOnlyTheIssuersPartIsDrawn(t *testing.T) {
	prov := newProvince(t)
	f := newOFD(textObject(songFont, "甲")+photoObject, noResources)
	signedBy := func(signer, maker ofdtest.Identity) ofdtest.SignOptions {
		return prov.signOptions(signer, maker, greyPNG(2, 2))
	}
	forged := signedBy(prov.secondIssuer, prov.maker)
	forged.ModifyValue = func(value []byte) []byte { return append(value[:len(value)-1], ^value[len(value)-1]) }
	for _, c := range []struct {
		name                    string
		files                   ofdtest.Files
		wantText                string
		wantPictures, wantSeals int
		wantOmissions           string
	}{
		{
			name:         "all signed",
			files:        prov.signAsIssuer(withAnnotation(f)),
			wantText:     "甲乙",
			wantPictures: 2,
			wantSeals:    1,
		},
		{
			name:         "an unsigned entry file",
			files:        prov.signAsIssuerExcept(f, "OFD.xml"),
			wantText:     "甲",
			wantPictures: 2,
			wantSeals:    1,
		},
		{
			name:          "an unsigned photo",
			files:         prov.signAsIssuerExcept(f, photoFile),
			wantText:      "甲",
			wantPictures:  1,
			wantSeals:     1,
			wantOmissions: "image unsigned-part",
		},
		{
			name:          "an unsigned annotation",
			files:         prov.signAsIssuerExcept(withAnnotation(f), "Doc_0/Annot.xml"),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "missing-part unsigned-part",
		},
		{
			name:          "an unsigned list of annotations",
			files:         prov.signAsIssuerExcept(withAnnotation(f), "Doc_0/Annots.xml"),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "missing-part unsigned-part",
		},
		{
			name: "an annotation that another listed issuer signed",
			files: prov.signAsIssuerExcept(withAnnotation(f), "Doc_0/Annot.xml").
				Sign(t, signedBy(prov.secondIssuer, prov.maker)),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "later-signature missing-part unsigned-part",
		},
		{
			name:          "an added file that makes a reference ambiguous",
			files:         prov.signAsIssuer(f).WithFile("Res/photo.png", greyPNG(1, 1)),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "unsigned-part",
		},
		{
			name:          "a second listed seal",
			files:         prov.signAsIssuer(f).Sign(t, signedBy(prov.secondIssuer, prov.maker)),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "later-signature",
		},
		{
			name:          "a stranger's seal",
			files:         prov.signAsIssuer(f).Sign(t, signedBy(prov.stranger.Signer, prov.stranger.Maker)),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "later-signature",
		},
		{
			name:          "a forged second seal",
			files:         prov.signAsIssuer(f).Sign(t, forged),
			wantText:      "甲",
			wantPictures:  2,
			wantSeals:     1,
			wantOmissions: "later-signature",
		},
		{
			name:          "a seal of an unlisted maker",
			files:         f.Sign(t, signedBy(prov.issuer, prov.stranger.Maker)),
			wantText:      "甲",
			wantPictures:  1,
			wantSeals:     0,
			wantOmissions: "seal-not-passed",
		},
		{
			name:          "a seal without a picture",
			files:         f.Sign(t, prov.signOptions(prov.issuer, prov.maker, []byte("<svg/>"))),
			wantText:      "甲",
			wantPictures:  1,
			wantSeals:     0,
			wantOmissions: "seal-picture",
		},
	} {
		p, err := prov.judgeAndRender(c.files)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}

		pictures := len(findElements[*draw.Picture](p.Elements))
		if got := textOf(p); got != c.wantText {
			t.Errorf("%s: text = %q, want %q", c.name, got, c.wantText)
		}

		if pictures != c.wantPictures {
			t.Errorf("%s: pictures = %v, want %v", c.name, pictures, c.wantPictures)
		}

		if got := countSeals(p); got != c.wantSeals {
			t.Errorf("%s: seals = %v, want %v", c.name, got, c.wantSeals)
		}

		if got := omissionCodes(p); got != c.wantOmissions {
			t.Errorf("%s: omissions = %q, want %q", c.name, got, c.wantOmissions)
		}
	}
}

// Real banks' forms reserve a place with a picture that names no file, and some real documents name
// a list of annotations that is in neither the package nor the signature.
func TestContentThatNeverExistedIsNotMissing(t *testing.T) {
	prov := newProvince(t)
	f := newOFD(textObject(songFont, "甲")+photoObject, noResources)
	for name, files := range map[string]ofdtest.Files{
		"a picture without a file":      newOFD(`<ImageObject ResourceID="7"/>`, `<MultiMedia ID="7"/>`),
		"a picture with an absent file": f.WithoutFile(photoFile),
		"an absent list of annotations": withAnnotation(f).WithoutFile("Doc_0/Annots.xml").
			WithoutFile("Doc_0/Annot.xml"),
		"absent annotations of a page": withAnnotation(f).WithoutFile("Doc_0/Annot.xml"),
	} {
		t.Run(name, func(t *testing.T) {
			if got := omissionCodes(must(prov.judgeAndRender(prov.signAsIssuer(files)))); got != "" {
				t.Errorf("omitted %q, want nothing", got)
			}
		})
	}
}

// Without a trust list, a seal's maker cannot be checked. A genuine seal is still drawn, with a
// note that says so. An expired seal, or one that a stranger copied into its own signature, is not
// drawn.
func TestSealsWithoutTrustList(t *testing.T) {
	prov := newProvince(t)
	genuine := prov.signOptions(prov.issuer, prov.maker, greyPNG(2, 2))
	// Whoever signs the metadata is the issuer, so the co-signer leaves OFD.xml unsigned.
	copied := prov.signOptions(prov.issuer, prov.maker, greyPNG(2, 2), "OFD.xml")
	copied.Value.Signer = prov.stranger.Signer
	expired := genuine
	expired.Value.Seal = ofdtest.Seal{
		Version:  4,
		Maker:    prov.maker,
		Signers:  [][]byte{prov.issuer.Certificate.Raw},
		NotAfter: ofdtest.SignedAt,
	}.Make(t)
	f := newOFD(noObjects, noResources).WithFile("OFD.xml", ofdtest.Document("证照标识", "1").Data("OFD.xml"))
	for name, row := range map[string]struct {
		files         ofdtest.Files
		wantSeals     int
		wantOmissions string
	}{
		"genuine": {
			files:         f.Sign(t, genuine),
			wantSeals:     1,
			wantOmissions: "seal-maker-not-checked",
		},
		"expired": {
			files:         f.Sign(t, expired),
			wantSeals:     0,
			wantOmissions: "seal-not-passed",
		},
		"copied by a co-signer": {
			files:         f.Sign(t, copied).Sign(t, genuine),
			wantSeals:     1,
			wantOmissions: "seal-maker-not-checked seal-not-passed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := must(ofd.Read(row.files.Zip(t), nil))
			v := verdict.JudgeStandalone(c, nil, verdict.Input{Now: now, Request: verdict.Request{Disclose: true}})
			p := must(must(draw.Open(c, v, nil)).RenderPage(1))
			if countSeals(p) != row.wantSeals || omissionCodes(p) != row.wantOmissions {
				t.Errorf("%d seals, omitted %q; want %d, %q",
					countSeals(p), omissionCodes(p), row.wantSeals, row.wantOmissions)
			}
		})
	}
}

// A page is not drawn if it is malformed, or if the issuer's signature does not determine its
// content.
func TestRefusedFiles(t *testing.T) {
	prov := newProvince(t)
	f := newOFD(textObject(songFont, "甲"), noResources)
	twoRoots := f.WithFile("Doc_0/Old.xml", f.Data(rootFile))
	for _, c := range []struct {
		name  string
		files ofdtest.Files
		want  trust.RefusalCode
	}{
		{"two roots and a signed choice", prov.signAsIssuer(twoRoots), ""},
		{"an unsigned choice of root", prov.signAsIssuerExcept(twoRoots, "OFD.xml"), trust.Incomplete},
		{
			"an unsigned choice, changed",
			replaceInFile(prov.signAsIssuerExcept(twoRoots, "OFD.xml"), "OFD.xml", "Document.xml", "Old.xml"),
			trust.Incomplete,
		},
		{"an unsigned root", prov.signAsIssuerExcept(f, rootFile), trust.Incomplete},
		{"an unsigned page", prov.signAsIssuerExcept(f, ofdbuild.PageFile), trust.Incomplete},
		{"a changed page", replaceInFile(prov.signAsIssuer(f), ofdbuild.PageFile, "甲", "乙"), trust.BadSignature},
		{"a removed photo", prov.signAsIssuer(f).WithoutFile(photoFile), trust.BadSignature},
		{
			"a version",
			prov.signAsIssuer(replaceInFile(twoRoots, "OFD.xml", "</ofd:DocBody>",
				`<Versions><Version BaseLoc="Doc_0/Old.xml"/></Versions></ofd:DocBody>`)),
			trust.Malformed,
		},
		{
			"no size",
			prov.signAsIssuer(replaceInFile(f, ofdbuild.PageFile, "0 0 100 100", "0 0 NaN 100")),
			trust.Malformed,
		},
		{
			"a document type",
			prov.signAsIssuer(replaceInFile(f, ofdbuild.PageFile, "<Page>", "<!DOCTYPE Page><Page>")),
			trust.Incomplete,
		},
	} {
		if _, err := prov.judgeAndRender(c.files); refusalCodeOf(err) != c.want || (c.want == "" && err != nil) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// Open requires the verdict of this very file, signed by a listed issuer. OpenTrusted needs no
// verdict. Page numbers outside the one-page document are refused.
func TestOpenNeedsTheFilesVerdict(t *testing.T) {
	prov := newProvince(t)
	f := newOFD(noObjects, noResources)
	c, _ := prov.judge(prov.signAsIssuer(f))
	_, another := prov.judge(prov.signAsIssuer(f))
	unlisted := f.Sign(t, prov.signOptions(prov.stranger.Signer, prov.stranger.Maker, greyPNG(2, 2)))
	_, unlistedErr := prov.judgeAndRender(unlisted)
	_, anotherErr := draw.Open(c, another, nil)
	_, noneErr := draw.Open(c, nil, nil)
	for i, err := range []error{unlistedErr, anotherErr, noneErr} {
		if !errors.Is(err, draw.ErrNotJudged) {
			t.Errorf("case %d: Open() = %v, want ErrNotJudged", i, err)
		}
	}

	d := must(draw.OpenTrusted(unlisted.Zip(t), nil))
	if p := must(d.RenderPage(1)); countSeals(p) != 1 {
		t.Errorf("OpenTrusted: %d seals, want 1", countSeals(p))
	}

	for _, n := range []int{0, 2} {
		if _, err := d.RenderPage(n); refusalCodeOf(err) != trust.Malformed {
			t.Errorf("RenderPage(%d) = %v, want malformed", n, err)
		}
	}
}

// A seal is not drawn if the verdict has a reason that concerns seals.
func TestReasonsAboutSeals(t *testing.T) {
	prov := newProvince(t)
	c, v := prov.judge(prov.signAsIssuer(newOFD(noObjects, noResources)))
	for code, want := range map[verdict.Finding]int{
		verdict.SealLost:          0,
		verdict.SealSuspended:     0,
		verdict.SealNotInForce:    0,
		verdict.SealMakerRevoked:  0,
		verdict.TimestampInvalid:  0,
		verdict.StatusUnavailable: 1,
	} {
		v.Reasons = []verdict.Reason{code.Reason()}
		if got := countSeals(must(must(draw.Open(c, v, nil)).RenderPage(1))); got != want {
			t.Errorf("after %s: %d seals, want %d", code, got, want)
		}
	}
}

// A seal's picture may itself be a sealed OFD file. The seal on that inner file is not drawn. The
// page 甲 has the file 乙 as its seal's picture, which in turn has the file 丙. Only 甲 and 乙 appear.
func TestSealsDoNotNest(t *testing.T) {
	prov := newProvince(t)
	file := greyPNG(2, 2)
	for _, text := range []string{"丙", "乙", "甲"} {
		file = newOFD(textObject(songFont, text), noResources).
			Sign(t, prov.signOptions(prov.issuer, prov.maker, file)).
			Zip(t)
	}

	if p := must(must(draw.OpenTrusted(file, nil)).RenderPage(1)); textOf(p) != "甲乙" || countSeals(p) != 1 {
		t.Errorf("text %q with %d seals, want the page and its own seal", textOf(p), countSeals(p))
	}
}

// The attributes of a stamp annotation determine the matrix of the seal's picture and the far
// corner of its clip. The stamp is 40 mm square at (50, 50). A second stamp, for a different page,
// is not drawn. Each result is the six numbers of the matrix, followed by x and y of that corner if
// there is a clip.
func TestPlaceOfASeal(t *testing.T) {
	prov := newProvince(t)
	for attributes, want := range map[string]string{
		``:                      "40 0 0 40 50 50 ",
		`CTM="1 0 0 1 0 0"`:     "40 0 0 40 50 50 ",
		`CTM="0 40 -40 0 40 0"`: "0 40 -40 0 90 50 ",
		`CTM="0 1 -1 0 40 0"`:   "0 40 -40 0 90 50 ",
		`Clip="8 0 8 40"`:       "40 0 0 40 50 50 66 90 ",
	} {
		s := prov.signOptions(prov.issuer, prov.maker, greyPNG(2, 2))
		s.Stamps = []string{
			strings.Replace(stamp, "/>", " "+attributes+"/>", 1),
			strings.Replace(stamp, `PageRef="1"`, `PageRef="2"`, 1),
		}
		p := must(prov.judgeAndRender(newOFD(noObjects, noResources).Sign(t, s)))
		seal := p.Elements[0].(*draw.Group)
		got := formatNumbers(seal.Elements[0].(*draw.Picture).Matrix[:]...)
		if seal.Clip != nil {
			got += formatNumbers(seal.Clip[2].Points...)
		}

		if got != want {
			t.Errorf("%s: position of the seal = %v, want %v", attributes, got, want)
		}

		if len(p.Elements) != 1 {
			t.Errorf("%s: len(Elements) = %v, want 1", attributes, len(p.Elements))
		}

		if !seal.Multiply {
			t.Errorf("%s: seal.Multiply = false, want true", attributes)
		}
	}
}

func TestSpecimenIsDrawnWithItsSealAndRareCharacters(t *testing.T) {
	file := ofdtest.NewAuthority(t, "").Specimen(
		t, "证照名称", "示例许可证", "持证主体", "王𠅤明\ue863", "证照颁发机构", "示例市行政审批局",
	).Zip(t)
	p := must(must(draw.OpenTrusted(file, nil)).RenderPage(1))
	assertPageWellFormed(t, p)
	savePageIfRequested(t, "specimen", p)
	if !strings.Contains(textOf(p), "王𠅤明\ue863") {
		t.Errorf("text = %q, want it to contain \"王𠅤明\\ue863\"", textOf(p))
	}

	if got := countSeals(p); got != 1 {
		t.Errorf("seals = %v, want 1", got)
	}

	if got := omissionCodes(p); got != "private-character" {
		t.Errorf("omissions = %q, want \"private-character\"", got)
	}
}

// BenchmarkSpecimen measures the way from a sealed file to its SVG.
func BenchmarkSpecimen(b *testing.B) {
	file := ofdtest.NewAuthority(b, "").Specimen(b, "证照名称", "示例许可证", "持证主体", "示例甲").Zip(b)
	for b.Loop() {
		must(must(draw.OpenTrusted(file, nil)).RenderPage(1)).SVG()
	}
}

var pictures = flag.String("pictures", "", "write the pages that the tests draw into this directory")

// savePageIfRequested writes a page for a person to look at.
func savePageIfRequested(t *testing.T, name string, p *draw.Page) {
	t.Helper()
	if *pictures == "" {
		return
	}

	if err := os.WriteFile(filepath.Join(*pictures, name+".svg"), p.SVG(), 0o600); err != nil {
		t.Fatal(err)
	}
}
