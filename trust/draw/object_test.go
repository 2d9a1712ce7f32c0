package draw_test

import (
	"bytes"
	"image"
	"image/gif"
	"image/jpeg"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/image/bmp"
	"golang.org/x/image/tiff"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/draw"
)

func describe(p draw.Path) (s string) {
	for _, segment := range p {
		s += string(segment.Op) + rounded(segment.Points...)
	}

	return strings.TrimSpace(s)
}

func TestPaths(t *testing.T) {
	for data, want := range map[string]string{
		"M 1 1 L 2 2 C L 3 3":    "M1 1 L2 2 Z M1 1 L3 3",
		"S 0 0 B 1 2 3 4 5 6":    "M0 0 C1 2 3 4 5 6",
		"Q 3 3 6 0":              "M0 0 C2 2 4 2 6 0",
		"M 0 0 A 0 0 0 0 0 4 4":  "M0 0 L4 4",
		"M 0 0 L 1 1 X 2 2":      "M0 0 L1 1 path",
		"M 0 0 L 1 1 L 2":        "M0 0 L1 1 path",
		"M 0 0 L 1 1 L Inf 1e99": "M0 0 L1 1 path",
	} {
		p := must(firstPage(t, document(`<PathObject><AbbreviatedData>`+data+`</AbbreviatedData></PathObject>`, "")))
		if got := strings.TrimSpace(describe(p.Elements[0].(*draw.Shape).Path) + " " + codes(p)); got != want {
			t.Errorf("%s = %s, want %s", data, got, want)
		}
	}

	for flags, want := range map[string]string{"0 1": "5 -5 ", "0 0": "5 5 "} { // the middle of a half circle
		p := must(firstPage(
			t,
			document(`<PathObject><AbbreviatedData>M 0 0 A 5 5 0 `+flags+` 10 0</AbbreviatedData></PathObject>`, ""),
		))
		if got := rounded(p.Elements[0].(*draw.Shape).Path[2].Points[4:]...); got != want {
			t.Errorf("an arc with the flags %s passes %s, want %s", flags, got, want)
		}
	}

	long := `<PathObject><AbbreviatedData>M 0 0` + strings.Repeat(" L 10.000 10.000", 11_000) +
		`</AbbreviatedData></PathObject>`
	if p, err := firstPage(t, document(long, "")); err != nil || len(p.Elements) != 1 {
		t.Errorf("a path of %d bytes: %v", len(long), err)
	}
}

func TestClips(t *testing.T) {
	clips := `<Clip><Area><Path Boundary="1 1 10 10">` + square + `</Path></Area></Clip></Clips>`
	for object, want := range map[string]string{ // the far corner of each clip
		`Boundary="20 20 10 10">`:                                            "",
		`Boundary="20 20 5 5" LineWidth="1">`:                                "26.1 26.1 ",
		`Boundary="20 20 50 50" CTM="2 0 0 2 0 0"><Clips>`:                   "42 42 ",
		`Boundary="20 20 50 50" CTM="2 0 0 2 0 0"><Clips TransFlag="false">`: "31 31 ",
	} {
		if strings.Contains(object, "Clips") {
			object += clips
		}

		got := ""
		for _, g := range all[*draw.Group](
			must(firstPage(t, document(`<PathObject `+object+square+`</PathObject>`, ""))).Elements,
		) {
			got += rounded(g.Clip[2].Points...)
		}

		if got != want {
			t.Errorf("%.70s is clipped at %q, want %q", object, got, want)
		}
	}
}

const (
	colors = `<ColorSpace ID="7" Type="RGB"><Palette><CV>0 0 0</CV><CV>0 255 0</CV></Palette></ColorSpace><ColorSpace ID="8" BitsPerComponent="4"/>
		<DrawParam ID="5" Relative="6"/><DrawParam ID="6" Relative="5"><FillColor Value="0 0 255"/></DrawParam>`
	redToBlue = `<Segment Position="0"><Color Value="255 0 0"/></Segment><Segment Position="1"><Color Value="0 0 255"/></Segment>`
)

func filled(color string) string {
	return `<PathObject Fill="true" Stroke="false" DrawParam="5">` + color + square + `</PathObject>`
}

func TestColors(t *testing.T) {
	for color, want := range map[string]string{ // the first and the last fill, and what is omitted
		``: "0 0 1 1 0 0 1 1 ",
		`<FillColor Value="#ff #00 #33" Alpha="51"/>`: "1 0 0.2 0.2 1 0 0.2 0.2 ",
		`<FillColor Value="0 255 255 0"/>`:            "1 0 0 1 1 0 0 1 ",
		`<FillColor Index="1" ColorSpace="7"/>`:       "0 1 0 1 0 1 0 1 ",
		`<FillColor Value="3" ColorSpace="8"/>`:       "0.2 0.2 0.2 1 0.2 0.2 0.2 1 ",
		`<FillColor><AxialShd StartPoint="2 0" EndPoint="8 0" Extend="3">` + redToBlue +
			`</AxialShd></FillColor>`: "1 0 0 1 0 0 1 1 ",
		`<FillColor><RadialShd StartPoint="5 5" EndPoint="5 5" EndRadius="4" Extend="2">` + redToBlue +
			`</RadialShd></FillColor>`: "0.98 0 0.02 1 0 0 1 1 ",
		`<FillColor><AxialShd StartPoint="2 0" EndPoint="2 0">` + redToBlue +
			`</AxialShd></FillColor>`: "0.5 0 0.5 1 0.5 0 0.5 1 color",
		`<FillColor Value="255"><GouraudShd/></FillColor>`: "1 1 1 1 1 1 1 1 color",
		`<FillColor><Pattern Width="5" Height="5"><CellContent>` + filled(``) +
			`</CellContent></Pattern></FillColor>`: "0 0 1 1 0 0 1 1 ",
	} {
		p := must(firstPage(t, document(filled(color), colors)))
		shapes := all[*draw.Shape](p.Elements)
		a := shapes[0].Paint.Fill
		b := shapes[len(shapes)-1].Paint.Fill
		if got := rounded(a.R, a.G, a.B, a.A, b.R, b.G, b.B, b.A) + codes(p); got != want {
			t.Errorf("%.60s = %s, want %s", color, got, want)
		}
	}
}

func TestOrderOfLayers(t *testing.T) {
	f := edit(document(label(1, "3"), ""), ofdbuild.PageFile, "</Content>",
		`<Layer Type="Background">`+label(1, "2")+
			`</Layer></Content><Template TemplateID="8" ZOrder="Foreground"/><Template TemplateID="9"/>`)
	f = edit(f, rootFile, "</ofd:CommonData>",
		`<TemplatePage ID="8" BaseLoc="front.XML"/><TemplatePage ID="9" BaseLoc="Back.xml"/></ofd:CommonData>`)
	p := must(firstPage(
		t,
		f.WithFile("Doc_0/Front.xml", sheet(label(1, "4"))).WithFile("Doc_0/Back.xml", sheet(label(1, "1"))),
	))
	if textOf(p) != "1234" || codes(p) != "" {
		t.Errorf("drawn in the order %s, omitted %q; want 1234", textOf(p), codes(p))
	}
}

func TestPagesKeepTheirOwnResources(t *testing.T) {
	f := edit(document(photo, ""), rootFile, "</ofd:Pages>", `<Page ID="2" BaseLoc="Second.xml"/></ofd:Pages>`).
		WithFile(
			"Doc_0/Second.xml",
			bytes.Replace(sheet(photo), []byte("<Area>"), []byte("<PageRes>Own.xml</PageRes><Area>"), 1),
		).
		WithFile("Doc_0/Own.xml",
			[]byte(`<Res><All><MultiMedia ID="2"><MediaFile>own.png</MediaFile></MultiMedia></All></Res>`)).WithFile("Doc_0/own.png", grey(9, 9))
	d := must(draw.OpenUnsigned(f.Zip(t), nil))
	for _, c := range []struct{ page, width int }{{1, 3}, {2, 9}, {1, 3}} {
		if got := must(d.RenderPage(c.page)).Elements[0].(*draw.Picture).Image.Width; got != c.width {
			t.Errorf("page %d has the image of width %d, want %d", c.page, got, c.width)
		}
	}
}

func TestImageTypes(t *testing.T) {
	for name, encode := range map[string]func(io.Writer, image.Image) error{
		"jpeg":     func(w io.Writer, m image.Image) error { return jpeg.Encode(w, m, nil) },
		"gif png":  func(w io.Writer, m image.Image) error { return gif.Encode(w, m, nil) },
		"tiff png": func(w io.Writer, m image.Image) error { return tiff.Encode(w, m, nil) },
		"bmp png":  bmp.Encode,
	} {
		var data bytes.Buffer
		if err := encode(&data, image.NewGray(image.Rect(0, 0, 5, 7))); err != nil {
			t.Fatal(err)
		}

		m := must(firstPage(t, document(photo, "").WithFile(photoFile, data.Bytes()))).Elements[0].(*draw.Picture).Image
		c, kind, err := image.DecodeConfig(bytes.NewReader(m.Data))
		if err != nil || kind != m.Type || !strings.HasSuffix(name, kind) || c.Width != 5 || m.Height != 7 {
			t.Errorf("%s: an image of type %s with %s of %d × %d pixels, %v",
				name, m.Type, kind, c.Width, m.Height, err)
		}
	}
}

func TestOmissions(t *testing.T) {
	for object, want := range map[string]string{
		`<VideoObject/>`:                                                                          "object",
		`<CompositeObject ResourceID="44"/>`:                                                      "missing-part",
		`<ImageObject ResourceID="44"/>`:                                                          "image",
		`<ImageObject ResourceID="2" Boundary="0 0 9 9" ImageMask="2"/>`:                          "image-effect",
		`<ImageObject ResourceID="2" Boundary="200 0 9 9"/>`:                                      "misplaced",
		`<ImageObject ResourceID="2" Boundary="0 0 9 9" CTM="9 0 0 9 50 50"/>`:                    "misplaced",
		`<PathObject><Clips><Clip><Area><Text/></Area></Clip></Clips>` + square + `</PathObject>`: "clip",
		`<TextObject><TextCode>甲</TextCode></TextObject>`:                                         "misplaced",
		`<VideoObject Visible="false"/>`:                                                          "",
	} {
		if got := codes(must(firstPage(t, document(object, "")))); got != want {
			t.Errorf("%s omits %q, want %q", object, got, want)
		}
	}
}

func TestOmissionsAreDocumented(t *testing.T) {
	text := string(must(os.ReadFile("../../docs/formats/ofd.md")))
	for _, o := range draw.AllOmissions() {
		if !strings.Contains(text, "| `"+o.Code+"` |") {
			t.Errorf("docs/formats/ofd.md has no row for %s", o.Code)
		}
	}
}

// With -pictures, a person can check what the numbers of the other tests look like.
func TestSampler(t *testing.T) {
	at := func(x, y, object string) string {
		return strings.Replace(object, " ", ` Boundary="`+x+" "+y+` 20 20" CTM="2 0 0 2 0 0" `, 1)
	}

	dot := `<PathObject Fill="true" Stroke="false"><FillColor Value="0 128 0"/><AbbreviatedData>M 0 1 A 1 1 0 1 1 1 2 C</AbbreviatedData></PathObject>`
	p := must(firstPage(t, document(label(1, "&#xe863;&#xf0123;&#x85;&#x10abcd;&#xf5679;𠅤&#x2fff0;&#x3fff0; WAX wax")+
		at(
			"5",
			"30",
			filled(
				`<FillColor><AxialShd StartPoint="2 2" EndPoint="8 8" Extend="3">`+redToBlue+`</AxialShd></FillColor>`,
			),
		)+
		at(
			"30",
			"30",
			filled(
				`<FillColor><RadialShd StartPoint="4 4" EndPoint="5 5" EndRadius="5">`+redToBlue+
					`</RadialShd></FillColor>`,
			),
		)+
		at(
			"55",
			"30",
			filled(
				`<FillColor><Pattern Width="2.5" Height="2.5"><CellContent>`+dot+`</CellContent></Pattern></FillColor>`,
			),
		)+
		at("5", "60", `<TextObject Size="3" ReadDirection="90"><TextCode X="0" Y="3">竖排字</TextCode></TextObject>`)+
		at("30", "60",
			`<TextObject Size="3" ReadDirection="90" CharDirection="90"><TextCode X="1" Y="0">横卧字</TextCode></TextObject>`)+
		at("55", "60",
			`<TextObject Size="4" Font="3" Stroke="true" Fill="false" LineWidth="0.1"><TextCode Y="4">Go字</TextCode></TextObject>`),
		colors).WithFile(fontFile, goRegular)))
	keep(t, "sampler", p)
	if codes(p) != "private-character" {
		t.Errorf("omitted %q, want only the private characters", codes(p))
	}
}
