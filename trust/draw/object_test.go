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

func formatPath(p draw.Path) (s string) {
	for _, segment := range p {
		s += string(segment.Op) + formatNumbers(segment.Points...)
	}

	return strings.TrimSpace(s)
}

// OFD path data is converted to moves, lines and cubic curves. Invalid data ends the path and adds
// the omission "path". Results are in SVG path syntax, followed by any omission code.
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
		files := newOFD(`<PathObject><AbbreviatedData>`+data+`</AbbreviatedData></PathObject>`, noResources)
		p := must(renderAndValidate(t, files))
		got := strings.TrimSpace(formatPath(p.Elements[0].(*draw.Shape).Path) + " " + omissionCodes(p))
		if got != want {
			t.Errorf("%s = %s, want %s", data, got, want)
		}
	}

	for flags, want := range map[string]string{"0 1": "5 -5 ", "0 0": "5 5 "} { // the middle of a half circle
		p := must(renderAndValidate(
			t,
			newOFD(
				`<PathObject><AbbreviatedData>M 0 0 A 5 5 0 `+flags+` 10 0</AbbreviatedData></PathObject>`,
				noResources,
			),
		))
		if got := formatNumbers(p.Elements[0].(*draw.Shape).Path[2].Points[4:]...); got != want {
			t.Errorf("an arc with the flags %s passes %s, want %s", flags, got, want)
		}
	}

	long := `<PathObject><AbbreviatedData>M 0 0` + strings.Repeat(" L 10.000 10.000", 11_000) +
		`</AbbreviatedData></PathObject>`
	if p, err := renderAndValidate(t, newOFD(long, noResources)); err != nil || len(p.Elements) != 1 {
		t.Errorf("a path of %d bytes: %v", len(long), err)
	}
}

// A square of 10 mm is clipped by its Boundary only if it exceeds it, with a margin for the stroke.
// An explicit clip follows the object's CTM unless TransFlag is false.
func TestClips(t *testing.T) {
	clips := `<Clip><Area><Path Boundary="1 1 10 10">` + squarePath + `</Path></Area></Clip></Clips>`
	for object, want := range map[string]string{ // the far corner of each clip
		`Boundary="20 20 10 10">`:                                            "",
		`Boundary="20 20 5 5" LineWidth="1">`:                                "26.1 26.1 ",
		`Boundary="20 20 50 50" CTM="2 0 0 2 0 0"><Clips>`:                   "42 42 ",
		`Boundary="20 20 50 50" CTM="2 0 0 2 0 0"><Clips TransFlag="false">`: "31 31 ",
	} {
		if strings.Contains(object, "Clips") {
			object += clips
		}

		p := must(renderAndValidate(t, newOFD(`<PathObject `+object+squarePath+`</PathObject>`, noResources)))
		got := ""
		for _, g := range findElements[*draw.Group](p.Elements) {
			got += formatNumbers(g.Clip[2].Points...)
		}

		if got != want {
			t.Errorf("%.70s is clipped at %q, want %q", object, got, want)
		}
	}
}

const (
	colorResources = `<ColorSpace ID="7" Type="RGB"><Palette><CV>0 0 0</CV><CV>0 255 0</CV></Palette></ColorSpace><ColorSpace ID="8" BitsPerComponent="4"/>
		<DrawParam ID="5" Relative="6"/><DrawParam ID="6" Relative="5"><FillColor Value="0 0 255"/></DrawParam>`
	redToBlue = `<Segment Position="0"><Color Value="255 0 0"/></Segment><Segment Position="1"><Color Value="0 0 255"/></Segment>`
)

func filledSquare(color string) string {
	return `<PathObject Fill="true" Stroke="false" DrawParam="5">` + color + squarePath + `</PathObject>`
}

// A square is filled with each kind of colour, and the fills are compared as RGBA. In
// colorResources, the default fill is blue, colour space 7 is a palette of black and green, and
// colour space 8 has four bits per component. A gradient is drawn as many shapes, so each result is
// the RGBA of the first shape, that of the last, and any omission code.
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
		`<FillColor><Pattern Width="5" Height="5"><CellContent>` + filledSquare(``) +
			`</CellContent></Pattern></FillColor>`: "0 0 1 1 0 0 1 1 ",
	} {
		p := must(renderAndValidate(t, newOFD(filledSquare(color), colorResources)))
		shapes := findElements[*draw.Shape](p.Elements)
		a := shapes[0].Paint.Fill
		b := shapes[len(shapes)-1].Paint.Fill
		if got := formatNumbers(a.R, a.G, a.B, a.A, b.R, b.G, b.B, b.A) + omissionCodes(p); got != want {
			t.Errorf("%.60s = %s, want %s", color, got, want)
		}
	}
}

// The order of drawing is background template (1), background layer (2), body (3) and foreground
// template (4).
func TestOrderOfLayers(t *testing.T) {
	f := replaceInFile(newOFD(textObject(songFont, "3"), noResources), ofdbuild.PageFile, "</Content>",
		`<Layer Type="Background">`+textObject(songFont, "2")+
			`</Layer></Content><Template TemplateID="8" ZOrder="Foreground"/><Template TemplateID="9"/>`)
	f = replaceInFile(f, rootFile, "</ofd:CommonData>",
		`<TemplatePage ID="8" BaseLoc="front.XML"/><TemplatePage ID="9" BaseLoc="Back.xml"/></ofd:CommonData>`)
	p := must(renderAndValidate(
		t,
		f.WithFile("Doc_0/Front.xml", pageXML(textObject(songFont, "4"))).
			WithFile("Doc_0/Back.xml", pageXML(textObject(songFont, "1"))),
	))
	if textOf(p) != "1234" || omissionCodes(p) != "" {
		t.Errorf("drawn in the order %s, omitted %q; want 1234", textOf(p), omissionCodes(p))
	}
}

// photoObject shows resource 2, which is 3 pixels wide. The second page redefines that resource,
// without affecting the first page.
func TestPagesKeepTheirOwnResources(t *testing.T) {
	f := replaceInFile(newOFD(photoObject, noResources), rootFile, "</ofd:Pages>",
		`<Page ID="2" BaseLoc="Second.xml"/></ofd:Pages>`).
		WithFile(
			"Doc_0/Second.xml",
			bytes.Replace(pageXML(photoObject), []byte("<Area>"), []byte("<PageRes>Own.xml</PageRes><Area>"), 1),
		).
		WithFile("Doc_0/Own.xml",
			[]byte(`<Res><All><MultiMedia ID="2"><MediaFile>own.png</MediaFile></MultiMedia></All></Res>`)).
		WithFile("Doc_0/own.png", greyPNG(9, 9))
	d := must(draw.OpenUnsigned(f.Zip(t), nil))
	for _, c := range []struct{ page, width int }{{1, 3}, {2, 9}, {1, 3}} {
		if got := must(d.RenderPage(c.page)).Elements[0].(*draw.Picture).Image.Width; got != c.width {
			t.Errorf("page %d has the image of width %d, want %d", c.page, got, c.width)
		}
	}
}

// A JPEG is kept, and the other image formats are converted to PNG. The last word of each key is
// the expected format.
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

		p := must(renderAndValidate(t, newOFD(photoObject, noResources).WithFile(photoFile, data.Bytes())))
		m := p.Elements[0].(*draw.Picture).Image
		c, kind, err := image.DecodeConfig(bytes.NewReader(m.Data))
		if err != nil {
			t.Errorf("%s: DecodeConfig() = %v, want nil", name, err)
			continue
		}

		if kind != m.Type {
			t.Errorf("%s: format of the data = %v, want %v", name, kind, m.Type)
		}

		if !strings.HasSuffix(name, kind) {
			t.Errorf("%s: unexpected format %s", name, kind)
		}

		if c.Width != 5 {
			t.Errorf("%s: Width = %v, want 5", name, c.Width)
		}

		if m.Height != 7 {
			t.Errorf("%s: Height = %v, want 7", name, m.Height)
		}
	}
}

// Each object that cannot be drawn faithfully is reported with an omission code. The page is 100 mm
// square; resource 2 is a photo, and resource 44 does not exist.
func TestOmissions(t *testing.T) {
	for object, want := range map[string]string{
		`<VideoObject/>`:                                                                              "object",
		`<CompositeObject ResourceID="44"/>`:                                                          "missing-part",
		`<ImageObject ResourceID="44"/>`:                                                              "image",
		`<ImageObject ResourceID="2" Boundary="0 0 9 9" ImageMask="2"/>`:                              "image-effect",
		`<ImageObject ResourceID="2" Boundary="200 0 9 9"/>`:                                          "misplaced",
		`<ImageObject ResourceID="2" Boundary="0 0 9 9" CTM="9 0 0 9 50 50"/>`:                        "misplaced",
		`<PathObject><Clips><Clip><Area><Text/></Area></Clip></Clips>` + squarePath + `</PathObject>`: "clip",
		`<TextObject><TextCode>甲</TextCode></TextObject>`:                                             "misplaced",
		`<VideoObject Visible="false"/>`:                                                              "",
	} {
		if got := omissionCodes(must(renderAndValidate(t, newOFD(object, noResources)))); got != want {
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

// A page with rare characters, gradients, a pattern and rotated text is drawn, and reports only its
// private-use characters as omitted. With -pictures, a person can check how it looks.
func TestSampler(t *testing.T) {
	placeAt := func(x, y, object string) string {
		return strings.Replace(object, " ", ` Boundary="`+x+" "+y+` 20 20" CTM="2 0 0 2 0 0" `, 1)
	}

	dot := `<PathObject Fill="true" Stroke="false"><FillColor Value="0 128 0"/><AbbreviatedData>M 0 1 A 1 1 0 1 1 1 2 C</AbbreviatedData></PathObject>`
	p := must(renderAndValidate(t, newOFD(textObject(songFont, "&#xe863;&#xf0123;&#x85;&#x10abcd;&#xf5679;𠅤&#x2fff0;&#x3fff0; WAX wax")+
		placeAt(
			"5",
			"30",
			filledSquare(
				`<FillColor><AxialShd StartPoint="2 2" EndPoint="8 8" Extend="3">`+redToBlue+`</AxialShd></FillColor>`,
			),
		)+
		placeAt(
			"30",
			"30",
			filledSquare(
				`<FillColor><RadialShd StartPoint="4 4" EndPoint="5 5" EndRadius="5">`+redToBlue+
					`</RadialShd></FillColor>`,
			),
		)+
		placeAt(
			"55",
			"30",
			filledSquare(
				`<FillColor><Pattern Width="2.5" Height="2.5"><CellContent>`+dot+`</CellContent></Pattern></FillColor>`,
			),
		)+
		placeAt("5", "60", `<TextObject Size="3" ReadDirection="90"><TextCode X="0" Y="3">竖排字</TextCode></TextObject>`)+
		placeAt("30", "60",
			`<TextObject Size="3" ReadDirection="90" CharDirection="90"><TextCode X="1" Y="0">横卧字</TextCode></TextObject>`)+
		placeAt("55", "60",
			`<TextObject Size="4" Font="3" Stroke="true" Fill="false" LineWidth="0.1"><TextCode Y="4">Go字</TextCode></TextObject>`),
		colorResources).WithFile(fontFile, goRegular)))
	savePageIfRequested(t, "sampler", p)
	if got := omissionCodes(p); got != "private-character" {
		t.Errorf("omitted %q, want only the private characters", got)
	}
}
