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

const line = `<PathObject><AbbreviatedData>M 0 0 L 9 9</AbbreviatedData></PathObject>`

func composite(id, content string) string {
	return `<CompositeGraphicUnit ID="` + id + `"><Content>` + content + `</Content></CompositeGraphicUnit>`
}

func uses(id string, times int) string {
	return strings.Repeat(`<CompositeObject ResourceID="`+id+`"/>`, times)
}

// claiming returns a PNG whose header claims a size.
func claiming(width, height uint32) []byte {
	data := grey(1, 1)
	be.PutUint32(data[16:], width)
	be.PutUint32(data[20:], height)
	be.PutUint32(data[29:], crc32.ChecksumIEEE(data[12:29]))
	return data
}

func TestPagesBeyondTheLimits(t *testing.T) {
	cell := `<FillColor><Pattern Width="5" Height="5"><CellContent><PathObject Fill="true" DrawParam="9">` + square +
		`</PathObject></CellContent></Pattern></FillColor>`
	for name, f := range map[string]ofdtest.Files{
		"a million paths": document(uses("9", 1000), composite("9", strings.Repeat(line, 1000))),
		"a million segments": document(
			uses("9", 100),
			composite("9",
				`<PathObject><AbbreviatedData>`+strings.Repeat("L 1 1 ", 10_000)+`</AbbreviatedData></PathObject>`),
		),
		"a million characters":         document(uses("9", 100), composite("9", label(1, strings.Repeat("a", 10_000)))),
		"a composite of itself":        document(uses("9", 1), composite("9", uses("9", 1))),
		"a composite of itself, often": document(uses("9", 1), composite("9", uses("9", 50))),
		"a pattern of itself": document(
			`<PathObject Fill="true">`+cell+square+`</PathObject>`,
			`<DrawParam ID="9">`+cell+`</DrawParam>`,
		),
		"clips in clips": document(
			`<PathObject><Clips>`+strings.Repeat(`<Clip><Area><Path>`+square+`</Path></Area></Clip>`, 99)+`</Clips>`+
				square+`</PathObject>`,
			"",
		),
		"a large image, often": document(strings.Repeat(photo, 3), "").WithFile(photoFile, claiming(4096, 4096)),
	} {
		if _, err := firstPage(t, f); refusal(err) != trust.TooLarge {
			t.Errorf("%s: %v, want too-large", name, err)
		}
	}
}

func TestHarmlessOnceDrawn(t *testing.T) {
	const markup = `&quot;&gt;&lt;script&gt;`
	template := edit(document("", ""), rootFile, "</ofd:CommonData>",
		`<TemplatePage ID="9" BaseLoc="Pages/Page_0/Content.xml"/></ofd:CommonData>`)
	calls := func(subroutine byte) []byte { return append(bytes.Repeat([]byte{32 + subroutine, 29}, 100), 11) }
	endless := cidFont(
		append(calls(0)[:2], triangle...), calls(1), calls(2), calls(3), calls(4), calls(5), calls(6), calls(7),
		[]byte{11},
	)
	for _, c := range []struct {
		name          string
		files         ofdtest.Files
		text, omitted string
	}{
		{"markup in text", document(label(1, markup), ""), `"><script>`, ""},
		{"markup in a font's name", document(label(9, "甲"), `<Font ID="9" FontName="`+markup+`"/>`), "甲", ""},
		{
			"markup in attributes",
			document(
				strings.ReplaceAll(`<PathObject Boundary="?" CTM="NaN 0 0 Inf 0 0" DashPattern="?" Join="?" Alpha="?">
			<StrokeColor Value="?"/><AbbreviatedData>M 0 0 L 9 9 ?</AbbreviatedData></PathObject>`, "?", markup),
				"",
			),
			"",
			"path",
		},
		{
			"an image that is SVG",
			document(photo, "").WithFile(photoFile, []byte(`<svg xmlns="http://www.w3.org/2000/svg"/>`)),
			"",
			"image",
		},
		{"an image of four gigapixels", document(photo, "").WithFile(photoFile, claiming(65536, 65536)), "", "image"},
		{
			"a template of itself",
			edit(template, ofdbuild.PageFile, "<Area>", `<Template TemplateID="9"/><Area>`),
			"",
			"missing-part",
		},
		{
			"a step repeated for ever",
			document(strings.Replace(label(1, "甲乙"), `X="0"`, `DeltaX="g 9999999 6"`, 1), ""),
			"甲乙",
			"",
		},
		{
			"a glyph of 10¹⁴ calls",
			document(embedded(numbered(0, 1, 700)+"[甲]"), "").WithFile(fontFile, endless),
			"甲",
			"font",
		},
	} {
		if p, err := firstPage(t, c.files); err != nil {
			t.Errorf("%s: %v", c.name, err)
		} else if textOf(p) != c.text || codes(p) != c.omitted || bytes.Contains(p.SVG(), []byte("script")) {
			t.Errorf("%s: text %q, omitted %q; want %q, %q and no markup",
				c.name, textOf(p), codes(p), c.text, c.omitted)
		}
	}
}

// A spent budget is an error wherever it happens, never a page that is missing something.
func TestBudget(t *testing.T) {
	file := annotated(document(label(3, "AB")+photo+line, "")).WithFile(fontFile, goRegular).Zip(t)
	drawn := func(b *budget.Budget) error {
		d, err := draw.OpenUnsigned(file, b)
		if err == nil {
			_, err = d.RenderPage(1)
		}

		return err
	}

	b := budget.New(verdict.MaxWork, nil)
	if err := drawn(b); err != nil {
		t.Fatal(err)
	}

	cost := verdict.MaxWork - b.Remaining()
	for short := budget.Work(1); short < cost; short += short/2 + 1 {
		if err := drawn(budget.New(cost-short, nil)); refusal(err) != trust.TooCostly {
			t.Errorf("with %d of %d: %v, want a spent budget", cost-short, cost, err)
		}
	}
}

// FuzzPage replaces one file of a package. Drawing never panics, and keeps the promises of checkPage.
func FuzzPage(f *testing.F) {
	gradient := `<FillColor><RadialShd StartPoint="4 4" EndPoint="5 5" EndRadius="5" Extend="3">` + redToBlue +
		`</RadialShd></FillColor>`
	pattern := `<FillColor><Pattern Width="5" Height="5" CTM="1 0 0 1 0 0"><CellContent>` + line +
		`</CellContent></Pattern></FillColor>`
	arcs := `<PathObject Boundary="1 1 5 5" DashPattern="1 2"><Clips><Clip><Area><Path>` +
		square + `</Path></Area></Clip></Clips>
		<AbbreviatedData>M 1 1 A 2 3 4 1 0 5 5 Q 1 2 3 4 C</AbbreviatedData></PathObject>`
	files := annotated(document(
		embedded(numbered(0, 2, 700, 1)+"[甲乙A]")+photo+filled(gradient)+filled(pattern)+uses("9", 1),
		colors+composite("9", arcs),
	)).
		WithFile(fontFile, cidFont(triangle))
	names := []string{ofdbuild.PageFile, resourceFile, rootFile, "Doc_0/Annot.xml", fontFile, photoFile}
	for i, name := range names {
		f.Add(i, files.Data(name))
	}

	f.Add(slices.Index(names, fontFile), goRegular[:20_000])
	f.Add(slices.Index(names, photoFile), jbig2(52, 44, make([]byte, 30)))
	f.Fuzz(func(t *testing.T, which int, data []byte) {
		_, err := firstPage(t, files.WithFile(names[uint(which)%uint(len(names))], data))
		if err != nil && refusal(err) == "" {
			t.Errorf("the error %v is not a refusal", err)
		}
	})
}

// jbig2 returns a file with one generic region of template 0.
func jbig2(width, height uint32, coded []byte) []byte {
	size := be.AppendUint32(be.AppendUint32(nil, width), height)
	page := slices.Concat([]byte{0, 0, 0, 0, 48, 0, 1, 0, 0, 0, 19}, size, make([]byte, 11))
	region := slices.Concat(size, make([]byte, 10), []byte{3, 0xff, 0xfd, 0xff, 2, 0xfe, 0xfe, 0xfe}, coded)
	return slices.Concat(
		[]byte("\x97JB2\r\n\x1a\n\x01\x00\x00\x00\x01"),
		page,
		be.AppendUint32([]byte{0, 0, 0, 1, 38, 0, 1}, uint32(len(region))),
		region,
	)
}
