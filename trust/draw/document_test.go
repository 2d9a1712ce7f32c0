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
	view                  *registry.View
	issuer, second, maker ofdtest.Identity
	stranger              *ofdtest.Authority
}

func newProvince(t *testing.T) *province {
	w := trusttest.NewWorld(trusttest.Config{Time: now})
	p := w.Admit("310000")
	listed := func(id string, role list.Role) ofdtest.Identity {
		a := p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{}})
		anchor := &p.NewAnchors[len(p.NewAnchors)-1]
		anchor.Roles = []list.Role{role}
		anchor.Formats = []string{ofd.Format}
		return ofdtest.Identity{Certificate: a.Certificate, Key: a.Key}
	}

	x := &province{T: t, stranger: ofdtest.NewAuthority(t, "")}
	x.issuer = listed("issuer", list.RoleIssuer)
	x.second = listed("second", list.RoleIssuer)
	x.maker = listed("maker", list.RoleSealMaker)
	nationalList := w.NextNational(nil)
	entry := &nationalList.Provinces[0]
	x.view = registry.NewView(registry.View{
		National: nationalList,
		Provinces: map[trust.Province]*registry.Province{p.Code: {
			Code:  p.Code,
			Entry: entry,
			List:  list.Evaluate(p.NextList(nil), entry, nationalList.Roots).ToIndexed(),
			Head:  p.NextHead(now, nil),
		}},
	})
	return x
}

// signing covers all but the list of signatures and the files named.
func (x *province) signing(by, maker ofdtest.Identity, picture []byte, except ...string) ofdtest.SignOptions {
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     maker,
		Signers:   [][]byte{by.Certificate.Raw},
		CreatedAt: now - 60,
		NotBefore: now - 60,
		Picture:   ofdbuild.Picture{Type: "PNG", Data: picture},
	}
	return ofdtest.SignOptions{
		Value:  ofdtest.Value{Form: ofdtest.FormV4, Signer: by, Seal: seal.Make(x), Time: now},
		Stamps: []string{stamp},
		ShouldCover: func(name string) bool {
			return name != ofdbuild.SignatureListFile && !slices.Contains(except, name)
		},
	}
}

func (x *province) issue(f ofdtest.Files, except ...string) ofdtest.Files {
	return f.Sign(x, x.signing(x.issuer, x.maker, grey(2, 2), except...))
}

func (x *province) judge(f ofdtest.Files) (*credential.Credential, *verdict.Verdict) {
	c := must(ofd.Read(f.Zip(x), nil))
	return c, verdict.Judge(x.view, nil, c, verdict.Input{Now: now})
}

func (x *province) page(f ofdtest.Files) (*draw.Page, error) {
	c, v := x.judge(f)
	d, err := draw.Open(c, v, nil)
	if err != nil {
		return nil, err
	}

	return d.RenderPage(1)
}

// annotated adds an annotation with the text 乙.
func annotated(f ofdtest.Files) ofdtest.Files {
	return edit(f, rootFile, "</ofd:Pages>", "</ofd:Pages><ofd:Annotations>Annots.xml</ofd:Annotations>").
		WithFile("Doc_0/Annots.xml",
			[]byte(`<Annotations><Page PageID="1"><FileLoc>Annot.xml</FileLoc></Page></Annotations>`)).
		WithFile(
			"Doc_0/Annot.xml",
			[]byte(
				`<PageAnnot><Annot><Appearance Boundary="0 20 100 50">`+label(1, "乙")+
					`</Appearance></Annot></PageAnnot>`,
			),
		)
}

func TestOnlyTheIssuersPartIsDrawn(t *testing.T) {
	x := newProvince(t)
	f := document(label(1, "甲")+photo, "")
	by := func(signer, maker ofdtest.Identity) ofdtest.SignOptions { return x.signing(signer, maker, grey(2, 2)) }
	forged := by(x.second, x.maker)
	forged.ModifyValue = func(value []byte) []byte { return append(value[:len(value)-1], ^value[len(value)-1]) }
	for _, c := range []struct {
		name            string
		files           ofdtest.Files
		text            string
		pictures, seals int
		omitted         string
	}{
		{"all signed", x.issue(annotated(f)), "甲乙", 2, 1, ""},
		{"an unsigned entry file", x.issue(f, "OFD.xml"), "甲", 2, 1, ""},
		{"an unsigned photo", x.issue(f, photoFile), "甲", 1, 1, "image unsigned-part"},
		{"an unsigned annotation", x.issue(annotated(f), "Doc_0/Annot.xml"), "甲", 2, 1, "missing-part unsigned-part"},
		{
			"an unsigned list of annotations",
			x.issue(annotated(f), "Doc_0/Annots.xml"),
			"甲",
			2,
			1,
			"missing-part unsigned-part",
		},
		{
			"an annotation that another listed issuer signed",
			x.issue(annotated(f), "Doc_0/Annot.xml").Sign(t, by(x.second, x.maker)),
			"甲",
			2,
			1,
			"later-signature missing-part unsigned-part",
		},
		{
			"an added file that makes a reference ambiguous",
			x.issue(f).WithFile("Res/photo.png", grey(1, 1)),
			"甲",
			2,
			1,
			"unsigned-part",
		},
		{"a second listed seal", x.issue(f).Sign(t, by(x.second, x.maker)), "甲", 2, 1, "later-signature"},
		{
			"a stranger's seal",
			x.issue(f).Sign(t, by(x.stranger.Signer, x.stranger.Maker)),
			"甲",
			2,
			1,
			"later-signature",
		},
		{"a forged second seal", x.issue(f).Sign(t, forged), "甲", 2, 1, "later-signature"},
		{"a seal of an unlisted maker", f.Sign(t, by(x.issuer, x.stranger.Maker)), "甲", 1, 0, "seal-not-passed"},
		{
			"a seal without a picture",
			f.Sign(t, x.signing(x.issuer, x.maker, []byte("<svg/>"))),
			"甲",
			1,
			0,
			"seal-picture",
		},
	} {
		p, err := x.page(c.files)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}

		pictures := len(all[*draw.Picture](p.Elements))
		if textOf(p) != c.text || pictures != c.pictures || seals(p) != c.seals || codes(p) != c.omitted {
			t.Errorf("%s: text %q, %d pictures, %d seals, omitted %q; want %q, %d, %d, %q",
				c.name, textOf(p), pictures, seals(p), codes(p), c.text, c.pictures, c.seals, c.omitted)
		}
	}
}

// Real banks' forms reserve a place with a picture that names no file, and some real documents name
// a list of annotations that is in neither the package nor the signature.
func TestContentThatNeverExistedIsNotMissing(t *testing.T) {
	x := newProvince(t)
	f := document(label(1, "甲")+photo, "")
	for name, files := range map[string]ofdtest.Files{
		"a picture without a file":      document(`<ImageObject ResourceID="7"/>`, `<MultiMedia ID="7"/>`),
		"a picture with an absent file": f.WithoutFile(photoFile),
		"an absent list of annotations": annotated(f).WithoutFile("Doc_0/Annots.xml").WithoutFile("Doc_0/Annot.xml"),
		"absent annotations of a page":  annotated(f).WithoutFile("Doc_0/Annot.xml"),
	} {
		t.Run(name, func(t *testing.T) {
			if got := codes(must(x.page(x.issue(files)))); got != "" {
				t.Errorf("omitted %q, want nothing", got)
			}
		})
	}
}

// Without a trust list, the steps that would check a seal's maker are skipped. That was once
// reported as a failed seal, for 29 of 39 genuine files.
func TestSealsWithoutTrustList(t *testing.T) {
	x := newProvince(t)
	genuine := x.signing(x.issuer, x.maker, grey(2, 2))
	copied := x.signing(x.issuer, x.maker, grey(2, 2), "OFD.xml") // whoever signs the metadata is the issuer
	copied.Value.Signer = x.stranger.Signer
	expired := genuine
	expired.Value.Seal = ofdtest.Seal{
		Version:  4,
		Maker:    x.maker,
		Signers:  [][]byte{x.issuer.Certificate.Raw},
		NotAfter: ofdtest.SignedAt,
	}.Make(t)
	f := document("", "").WithFile("OFD.xml", ofdtest.Document("证照标识", "1").Data("OFD.xml"))
	for name, row := range map[string]struct {
		files   ofdtest.Files
		seals   int
		omitted string
	}{
		"genuine":               {f.Sign(t, genuine), 1, "seal-maker-not-checked"},
		"expired":               {f.Sign(t, expired), 0, "seal-not-passed"},
		"copied by a co-signer": {f.Sign(t, copied).Sign(t, genuine), 1, "seal-maker-not-checked seal-not-passed"},
	} {
		t.Run(name, func(t *testing.T) {
			c := must(ofd.Read(row.files.Zip(t), nil))
			v := verdict.JudgeStandalone(c, nil, verdict.Input{Now: now, Request: verdict.Request{Disclose: true}})
			p := must(must(draw.Open(c, v, nil)).RenderPage(1))
			if seals(p) != row.seals || codes(p) != row.omitted {
				t.Errorf("%d seals, omitted %q; want %d, %q", seals(p), codes(p), row.seals, row.omitted)
			}
		})
	}
}

func TestRefusedFiles(t *testing.T) {
	x := newProvince(t)
	f := document(label(1, "甲"), "")
	twoRoots := f.WithFile("Doc_0/Old.xml", f.Data(rootFile))
	for _, c := range []struct {
		name  string
		files ofdtest.Files
		want  trust.RefusalCode
	}{
		{"two roots and a signed choice", x.issue(twoRoots), ""},
		{"an unsigned choice of root", x.issue(twoRoots, "OFD.xml"), trust.Incomplete},
		{
			"an unsigned choice, changed",
			edit(x.issue(twoRoots, "OFD.xml"), "OFD.xml", "Document.xml", "Old.xml"),
			trust.Incomplete,
		},
		{"an unsigned root", x.issue(f, rootFile), trust.Incomplete},
		{"an unsigned page", x.issue(f, ofdbuild.PageFile), trust.Incomplete},
		{"a changed page", edit(x.issue(f), ofdbuild.PageFile, "甲", "乙"), trust.BadSignature},
		{"a removed photo", x.issue(f).WithoutFile(photoFile), trust.BadSignature},
		{
			"a version",
			x.issue(edit(twoRoots, "OFD.xml", "</ofd:DocBody>",
				`<Versions><Version BaseLoc="Doc_0/Old.xml"/></Versions></ofd:DocBody>`)),
			trust.Malformed,
		},
		{"no size", x.issue(edit(f, ofdbuild.PageFile, "0 0 100 100", "0 0 NaN 100")), trust.Malformed},
		{"a document type", x.issue(edit(f, ofdbuild.PageFile, "<Page>", "<!DOCTYPE Page><Page>")), trust.Incomplete},
	} {
		if _, err := x.page(c.files); refusal(err) != c.want || (c.want == "" && err != nil) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestOpenNeedsTheFilesVerdict(t *testing.T) {
	x := newProvince(t)
	f := document("", "")
	c, _ := x.judge(x.issue(f))
	_, another := x.judge(x.issue(f))
	unlisted := f.Sign(t, x.signing(x.stranger.Signer, x.stranger.Maker, grey(2, 2)))
	_, unlistedErr := x.page(unlisted)
	_, anotherErr := draw.Open(c, another, nil)
	_, noneErr := draw.Open(c, nil, nil)
	for i, err := range []error{unlistedErr, anotherErr, noneErr} {
		if !errors.Is(err, draw.ErrNotJudged) {
			t.Errorf("case %d: Open() = %v, want ErrNotJudged", i, err)
		}
	}

	d := must(draw.OpenTrusted(unlisted.Zip(t), nil))
	if p := must(d.RenderPage(1)); seals(p) != 1 {
		t.Errorf("OpenTrusted: %d seals, want 1", seals(p))
	}

	for _, n := range []int{0, 2} {
		if _, err := d.RenderPage(n); refusal(err) != trust.Malformed {
			t.Errorf("RenderPage(%d) = %v, want malformed", n, err)
		}
	}
}

// Open tells the reasons against a seal by their codes.
func TestReasonsAboutSeals(t *testing.T) {
	x := newProvince(t)
	c, v := x.judge(x.issue(document("", "")))
	for code, want := range map[verdict.Finding]int{
		verdict.SealLost:          0,
		verdict.SealSuspended:     0,
		verdict.SealNotInForce:    0,
		verdict.SealMakerRevoked:  0,
		verdict.TimestampInvalid:  0,
		verdict.StatusUnavailable: 1,
	} {
		v.Reasons = []verdict.Reason{code.Reason()}
		if got := seals(must(must(draw.Open(c, v, nil)).RenderPage(1))); got != want {
			t.Errorf("after %s: %d seals, want %d", code, got, want)
		}
	}
}

func TestSealsDoNotNest(t *testing.T) {
	x := newProvince(t)
	file := grey(2, 2)
	for _, text := range []string{"丙", "乙", "甲"} {
		file = document(label(1, text), "").Sign(t, x.signing(x.issuer, x.maker, file)).Zip(t)
	}

	if p := must(must(draw.OpenTrusted(file, nil)).RenderPage(1)); textOf(p) != "甲乙" || seals(p) != 1 {
		t.Errorf("text %q with %d seals, want the page and its own seal", textOf(p), seals(p))
	}
}

func TestPlaceOfASeal(t *testing.T) {
	x := newProvince(t)
	for attributes, want := range map[string]string{
		``:                      "40 0 0 40 50 50 ",
		`CTM="1 0 0 1 0 0"`:     "40 0 0 40 50 50 ",
		`CTM="0 40 -40 0 40 0"`: "0 40 -40 0 90 50 ",
		`CTM="0 1 -1 0 40 0"`:   "0 40 -40 0 90 50 ",
		`Clip="8 0 8 40"`:       "40 0 0 40 50 50 66 90 ",
	} {
		s := x.signing(x.issuer, x.maker, grey(2, 2))
		s.Stamps = []string{
			strings.Replace(stamp, "/>", " "+attributes+"/>", 1),
			strings.Replace(stamp, `PageRef="1"`, `PageRef="2"`, 1),
		}
		p := must(x.page(document("", "").Sign(t, s)))
		seal := p.Elements[0].(*draw.Group)
		got := rounded(seal.Elements[0].(*draw.Picture).Matrix[:]...)
		if seal.Clip != nil {
			got += rounded(seal.Clip[2].Points...)
		}

		if got != want || len(p.Elements) != 1 || !seal.Multiply {
			t.Errorf("%s: %d elements, the seal at %s; want one at %s", attributes, len(p.Elements), got, want)
		}
	}
}

func TestSpecimen(t *testing.T) {
	file := ofdtest.NewAuthority(t, "").Specimen(
		t, "证照名称", "示例许可证", "持证主体", "王𠅤明\ue863", "证照颁发机构", "示例市行政审批局",
	).Zip(t)
	p := must(must(draw.OpenTrusted(file, nil)).RenderPage(1))
	checkPage(t, p)
	keep(t, "specimen", p)
	if !strings.Contains(textOf(p), "王𠅤明\ue863") || seals(p) != 1 || codes(p) != "private-character" {
		t.Errorf("text %q, %d seals, omitted %q", textOf(p), seals(p), codes(p))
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

// keep writes a page for a person to look at.
func keep(t *testing.T, name string, p *draw.Page) {
	t.Helper()
	if *pictures == "" {
		return
	}

	if err := os.WriteFile(filepath.Join(*pictures, name+".svg"), p.SVG(), 0o600); err != nil {
		t.Fatal(err)
	}
}
