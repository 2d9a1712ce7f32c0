package draw_test

import (
	"bytes"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/verdict"
)

const lineObject = `<PathObject><AbbreviatedData>M 0 0 L 9 9</AbbreviatedData></PathObject>`

func defineComposite(id, content string) string {
	return `<CompositeGraphicUnit ID="` + id + `"><Content>` + content + `</Content></CompositeGraphicUnit>`
}

func useComposite(id string, times int) string {
	return strings.Repeat(`<CompositeObject ResourceID="`+id+`"/>`, times)
}

// pngClaimingSize returns a PNG whose header claims a size.
func pngClaimingSize(width, height uint32) []byte {
	data := greyPNG(1, 1)
	bigEndian.PutUint32(data[16:], width)
	bigEndian.PutUint32(data[20:], height)
	bigEndian.PutUint32(data[29:], crc32.ChecksumIEEE(data[12:29]))
	return data
}

// A small file that expands to too much content is refused. A composite is a reusable graphic: it
// is defined under an ID and then used the given number of times.
func TestPagesBeyondTheLimits(t *testing.T) {
	cell := `<FillColor><Pattern Width="5" Height="5"><CellContent><PathObject Fill="true" DrawParam="9">` + squarePath +
		`</PathObject></CellContent></Pattern></FillColor>`
	for name, f := range map[string]ofdtest.Files{
		"a million paths": newOFD(useComposite("9", 1000), defineComposite("9", strings.Repeat(lineObject, 1000))),
		"a million segments": newOFD(
			useComposite("9", 100),
			defineComposite("9",
				`<PathObject><AbbreviatedData>`+strings.Repeat("L 1 1 ", 10_000)+`</AbbreviatedData></PathObject>`),
		),
		"a million characters": newOFD(
			useComposite("9", 100),
			defineComposite("9", textObject(songFont, strings.Repeat("a", 10_000))),
		),
		"a composite of itself":        newOFD(useComposite("9", 1), defineComposite("9", useComposite("9", 1))),
		"a composite of itself, often": newOFD(useComposite("9", 1), defineComposite("9", useComposite("9", 50))),
		"a pattern of itself": newOFD(
			`<PathObject Fill="true">`+cell+squarePath+`</PathObject>`,
			`<DrawParam ID="9">`+cell+`</DrawParam>`,
		),
		"clips in clips": newOFD(
			`<PathObject><Clips>`+
				strings.Repeat(`<Clip><Area><Path>`+squarePath+`</Path></Area></Clip>`, 99)+`</Clips>`+
				squarePath+`</PathObject>`,
			noResources,
		),
		"a large image, often": newOFD(strings.Repeat(photoObject, 3), noResources).
			WithFile(photoFile, pngClaimingSize(4096, 4096)),
	} {
		if _, err := renderAndValidate(t, f); refusalCodeOf(err) != trust.TooLarge {
			t.Errorf("%s: %v, want too-large", name, err)
		}
	}
}

// Hostile content is escaped or omitted, and the rest of the page is still drawn.
func TestHarmlessOnceDrawn(t *testing.T) {
	const markup = `&quot;&gt;&lt;script&gt;`
	template := replaceInFile(newOFD(noObjects, noResources), rootFile, "</ofd:CommonData>",
		`<TemplatePage ID="9" BaseLoc="Pages/Page_0/Content.xml"/></ofd:CommonData>`)

	// In endlessFont, glyph 700 calls a CFF subroutine, and seven levels of subroutines each call
	// the next one 100 times.
	calls := func(subroutine byte) []byte { return append(bytes.Repeat([]byte{32 + subroutine, 29}, 100), 11) }
	endlessFont := newCIDFont(
		append(calls(0)[:2], triangleCharstring...),
		calls(1), calls(2), calls(3), calls(4), calls(5), calls(6), calls(7),
		[]byte{11},
	)
	for _, c := range []struct {
		name                    string
		files                   ofdtest.Files
		wantText, wantOmissions string
	}{
		{name: "markup in text", files: newOFD(textObject(songFont, markup), noResources), wantText: `"><script>`},
		{
			name:     "markup in a font's name",
			files:    newOFD(textObject(9, "甲"), `<Font ID="9" FontName="`+markup+`"/>`),
			wantText: "甲",
		},
		{
			name: "markup in attributes",
			files: newOFD(
				strings.ReplaceAll(`<PathObject Boundary="?" CTM="NaN 0 0 Inf 0 0" DashPattern="?" Join="?" Alpha="?">
			<StrokeColor Value="?"/><AbbreviatedData>M 0 0 L 9 9 ?</AbbreviatedData></PathObject>`, "?", markup),
				noResources,
			),
			wantOmissions: "path",
		},
		{
			name: "an image that is SVG",
			files: newOFD(photoObject, noResources).
				WithFile(photoFile, []byte(`<svg xmlns="http://www.w3.org/2000/svg"/>`)),
			wantOmissions: "image",
		},
		{
			name:          "an image of four gigapixels",
			files:         newOFD(photoObject, noResources).WithFile(photoFile, pngClaimingSize(65536, 65536)),
			wantOmissions: "image",
		},
		{
			name:          "a template of itself",
			files:         replaceInFile(template, ofdbuild.PageFile, "<Area>", `<Template TemplateID="9"/><Area>`),
			wantOmissions: "missing-part",
		},
		{
			name: "a step repeated for ever",
			files: newOFD(
				strings.Replace(textObject(songFont, "甲乙"), `X="0"`, `DeltaX="g 9999999 6"`, 1),
				noResources,
			),
			wantText: "甲乙",
		},
		{
			name: "a glyph of 10¹⁴ calls",
			files: newOFD(embeddedFontText(mapGlyphs(0, 1, 700)+"[甲]"), noResources).
				WithFile(fontFile, endlessFont),
			wantText:      "甲",
			wantOmissions: "font",
		},
	} {
		p, err := renderAndValidate(t, c.files)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}

		if got := textOf(p); got != c.wantText {
			t.Errorf("%s: text = %q, want %q", c.name, got, c.wantText)
		}

		if got := omissionCodes(p); got != c.wantOmissions {
			t.Errorf("%s: omissions = %q, want %q", c.name, got, c.wantOmissions)
		}

		if bytes.Contains(p.SVG(), []byte("script")) {
			t.Errorf("%s: the SVG contains the injected markup", c.name)
		}
	}
}

// Wherever the budget runs out, the result is an error and never an incomplete page.
func TestBudget(t *testing.T) {
	files := newOFD(textObject(embeddedFont, "AB")+photoObject+lineObject, noResources)
	file := withAnnotation(files).WithFile(fontFile, goRegular).Zip(t)
	render := func(b *budget.Budget) error {
		d, err := draw.OpenUnsigned(file, b)
		if err == nil {
			_, err = d.RenderPage(1)
		}

		return err
	}

	b := budget.New(verdict.MaxWork, nil)
	if err := render(b); err != nil {
		t.Fatal(err)
	}

	cost := verdict.MaxWork - b.Remaining()
	for short := budget.Work(1); short < cost; short += short/2 + 1 {
		if err := render(budget.New(cost-short, nil)); refusalCodeOf(err) != trust.TooCostly {
			t.Errorf("with %d of %d: %v, want a spent budget", cost-short, cost, err)
		}
	}
}

// FuzzPage replaces one file of a package. Drawing never panics, and gives a refusal or a
// well-formed page.
func FuzzPage(f *testing.F) {
	gradient := `<FillColor><RadialShd StartPoint="4 4" EndPoint="5 5" EndRadius="5" Extend="3">` + redToBlue +
		`</RadialShd></FillColor>`
	pattern := `<FillColor><Pattern Width="5" Height="5" CTM="1 0 0 1 0 0"><CellContent>` + lineObject +
		`</CellContent></Pattern></FillColor>`
	arcs := `<PathObject Boundary="1 1 5 5" DashPattern="1 2"><Clips><Clip><Area><Path>` +
		squarePath + `</Path></Area></Clip></Clips>
		<AbbreviatedData>M 1 1 A 2 3 4 1 0 5 5 Q 1 2 3 4 C</AbbreviatedData></PathObject>`
	files := withAnnotation(newOFD(
		embeddedFontText(mapGlyphs(0, 2, 700, 1)+"[甲乙A]")+photoObject+
			filledSquare(gradient)+filledSquare(pattern)+useComposite("9", 1),
		colorResources+defineComposite("9", arcs),
	)).
		WithFile(fontFile, newCIDFont(triangleCharstring))
	names := []string{ofdbuild.PageFile, resourceFile, rootFile, "Doc_0/Annot.xml", fontFile, photoFile}
	for i, name := range names {
		f.Add(i, files.Data(name))
	}

	f.Add(slices.Index(names, fontFile), goRegular[:20_000])
	f.Add(slices.Index(names, photoFile), newJBIG2(52, 44, make([]byte, 30)))
	f.Fuzz(func(t *testing.T, which int, data []byte) {
		_, err := renderAndValidate(t, files.WithFile(names[uint(which)%uint(len(names))], data))
		if err != nil && refusalCodeOf(err) == "" {
			t.Errorf("the error %v is not a refusal", err)
		}
	})
}

// newJBIG2 returns a file with one generic region of template 0.
func newJBIG2(width, height uint32, coded []byte) []byte {
	size := bigEndian.AppendUint32(bigEndian.AppendUint32(nil, width), height)
	page := slices.Concat([]byte{0, 0, 0, 0, 48, 0, 1, 0, 0, 0, 19}, size, make([]byte, 11))
	region := slices.Concat(size, make([]byte, 10), []byte{3, 0xff, 0xfd, 0xff, 2, 0xfe, 0xfe, 0xfe}, coded)
	return slices.Concat(
		[]byte("\x97JB2\r\n\x1a\n\x01\x00\x00\x00\x01"),
		page,
		bigEndian.AppendUint32([]byte{0, 0, 0, 1, 38, 0, 1}, uint32(len(region))),
		region,
	)
}
