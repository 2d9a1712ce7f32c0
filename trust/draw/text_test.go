package draw_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/sfnt"

	"github.com/hutong-project/hutong/trust/draw"
)

var (
	bigEndian = binary.BigEndian
	goRegular = goregular.TTF
)

// Each text object places its glyphs at the given pairs of x and y.
func TestPlacesOfGlyphs(t *testing.T) {
	for object, want := range map[string]string{
		`><TextCode X="1" Y="2">甲a乙</TextCode>`:                                        "1 2 5 2 7 2 ",
		`HScale="0.5"><TextCode>甲乙</TextCode>`:                                         "0 0 2 0 ",
		`><TextCode DeltaX="g 2 3 1">甲乙丙丁戊</TextCode>`:                                 "0 0 3 0 6 0 7 0 8 0 ",
		`><TextCode DeltaY="5">甲乙丙</TextCode>`:                                         "0 0 0 5 0 10 ",
		`><TextCode DeltaX="3 3" DeltaY="5">甲乙丙</TextCode>`:                            "0 0 3 5 6 5 ",
		`><TextCode X="1" Y="2">甲</TextCode><TextCode Y="9">乙</TextCode>`:              "1 2 1 9 ",
		`><TextCode DeltaX="1 2">甲\0x0020乙</TextCode>`:                                 "0 0 1 0 3 0 ",
		`ReadDirection="90"><TextCode>甲乙</TextCode>`:                                   "0 0 0 4 ",
		`ReadDirection="180"><TextCode X="8">甲乙</TextCode>`:                            "8 0 4 0 ",
		`Boundary="10 20 50 50" CTM="0 1 -1 0 5 0"><TextCode DeltaX="3">甲乙</TextCode>`: "15 20 15 23 ",
	} {
		got := ""
		p := must(renderAndValidate(t, newOFD(`<TextObject Size="4" `+object+`</TextObject>`, noResources)))
		for _, g := range glyphsOf(p) {
			got += formatNumbers(g.Matrix[4:]...)
		}

		if got != want {
			t.Errorf("%s stands at %s, want %s", object, got, want)
		}
	}

	turned := must(renderAndValidate(
		t,
		newOFD(`<TextObject Size="4" CharDirection="90"><TextCode>甲</TextCode></TextObject>`, noResources),
	))
	if got := formatNumbers(glyphsOf(turned)[0].Matrix[:4]...); got != "0 4 -4 0 " {
		t.Errorf("a turned glyph has the matrix %s, want a quarter turn clockwise", got)
	}
}

// Every character stays in the page's text. A character that no font can be expected to have is
// drawn as a path, and reported.
func TestNoCharacterIsLost(t *testing.T) {
	for _, c := range []struct {
		text, wantOmissions  string
		wantTexts, wantPaths int // in the SVG
	}{
		{text: "王 明", wantTexts: 2, wantPaths: 0},
		{text: "𠅤", wantTexts: 1, wantPaths: 1}, // and a frame, in case the font draws nothing
		{text: "\ue863", wantOmissions: "private-character", wantTexts: 0, wantPaths: 1},
		{text: "\ufffd\u0080", wantOmissions: "private-character", wantTexts: 0, wantPaths: 2},
		{text: strings.Repeat("长", 15), wantOmissions: "misplaced", wantTexts: 15, wantPaths: 0}, // beyond its boundary
	} {
		p := must(renderAndValidate(t, newOFD(textObject(songFont, c.text), noResources)))
		svg := p.SVG()
		texts := bytes.Count(svg, []byte("<text"))
		paths := bytes.Count(svg, []byte("<path"))
		if got := textOf(p); got != c.text {
			t.Errorf("%+q: text = %q, want %q", c.text, got, c.text)
		}

		if got := omissionCodes(p); got != c.wantOmissions {
			t.Errorf("%+q: omissions = %q, want %q", c.text, got, c.wantOmissions)
		}

		if texts != c.wantTexts {
			t.Errorf("%+q: number of text elements = %v, want %v", c.text, texts, c.wantTexts)
		}

		if paths != c.wantPaths {
			t.Errorf("%+q: number of path elements = %v, want %v", c.text, paths, c.wantPaths)
		}
	}
}

// withoutTables renames tables of a font, as if a subsetter had dropped them.
func withoutTables(font []byte, tags ...string) []byte {
	for _, tag := range tags {
		font = bytes.Replace(font, []byte(tag), []byte("zzzz"), 1)
	}

	return font
}

// newCIDFont returns a bare CFF font whose glyph 1 has CID 700 and this charstring.
func newCIDFont(charstring []byte, subroutines ...[]byte) []byte {
	index := func(entries ...[]byte) []byte {
		b := bigEndian.AppendUint16(nil, uint16(len(entries)))
		end := 1
		if len(entries) == 0 {
			return b
		}

		b = append(b, 2, 0, 1)
		for _, e := range entries {
			end += len(e)
			b = bigEndian.AppendUint16(b, uint16(end))
		}

		return append(b, bytes.Join(entries, nil)...)
	}

	head := func(start int) []byte { // charset, FDSelect, FDArray and CharStrings follow it
		top := []byte{139, 139, 139, 12, 30}
		for _, entry := range [][]byte{{0, 15}, {3, 12, 37}, {6, 12, 36}, {16, 17}} {
			top = append(bigEndian.AppendUint16(append(top, 28), uint16(start+int(entry[0]))), entry[1:]...)
		}

		return bytes.Join([][]byte{{1, 0, 4, 2}, index([]byte("F")), index(top), index(), index(subroutines...)}, nil)
	}

	return bytes.Join([][]byte{
		head(len(head(0))),
		{0, 700 >> 8, 700 & 255},
		{0, 0, 0},
		index([]byte{139, 139, 18}),
		index([]byte{14}, charstring),
	}, nil)
}

var triangleCharstring = []byte{139, 139, 21, 239, 139, 139, 239, 5, 14}

// mapGlyphs returns an element that maps count characters, starting at position, to glyph numbers.
func mapGlyphs(position, count int, glyphs ...any) string {
	return fmt.Sprintf(`<CGTransform CodePosition="%d" CodeCount="%d"><Glyphs>%s</Glyphs></CGTransform>`,
		position, count, fmt.Sprint(glyphs...))
}

// embeddedFontText returns a text object in the embedded font. Brackets in content enclose a
// TextCode.
func embeddedFontText(content string) string {
	return `<TextObject Boundary="10 10 80 8" Font="3" Size="6">` +
		strings.NewReplacer("[", `<TextCode Y="6">`, "]", "</TextCode>").Replace(content) + `</TextObject>`
}

// Outlines come from an embedded font by character or by glyph number. A case's text is in
// brackets. mapGlyphs takes a position in the text, a number of characters and the glyph numbers to
// draw for them. In a result, "甲:B" means that 甲 is drawn with the outline of B, "甲:-" that it has
// no outline, and a final "font" that the page reports a problem with the font.
func TestEmbeddedFonts(t *testing.T) {
	parsed := must(sfnt.Parse(goRegular))
	index := func(char rune) int { return int(must(parsed.GlyphIndex(nil, char))) }
	names := map[string]string{"": "-", "M0 0 L0.1 0 L0.1 -0.1 L0 0": "△"} // of outlines
	referenceFiles := newOFD(textObject(embeddedFont, "AB"), noResources).WithFile(fontFile, goRegular)
	reference := must(renderAndValidate(t, referenceFiles))
	for _, g := range glyphsOf(reference) {
		names[formatPath(g.Outline)] = g.Chars
	}

	a := index('A')
	b := index('B')
	subset := withoutTables(goRegular, "cmap", "post", "hmtx", "name")
	for _, c := range []struct {
		name, content string
		font          []byte
		want          string // each glyph's characters and outline, and what is omitted
	}{
		{"by character", "[A甲]", goRegular, "A:A 甲:- "},
		{"by number", mapGlyphs(0, 2, b, a) + "[甲乙]", subset, "甲:B 乙:A "},
		{"a ligature", mapGlyphs(0, 2, a) + "[甲乙丙]", subset, "甲乙:A 丙:- "},
		{"two parts", mapGlyphs(0, 1, a, b) + "[甲]", subset, "甲:A :B "},
		{"counted through the object", mapGlyphs(0, 1, a) + "[甲]" + mapGlyphs(1, 1, b) + "[乙]", subset, "甲:A 乙:B "},
		{"counted in each code", mapGlyphs(0, 1, a) + "[甲]" + mapGlyphs(0, 1, b) + "[乙]", subset, "甲:A 乙:B "},
		{"no numbers", mapGlyphs(0, 2) + "[甲乙]", subset, "甲:- 乙:- "},
		{"glyph 0", mapGlyphs(0, 2, 0) + "[甲乙]", subset, "甲:- 乙:- font"},
		{"beyond the font", mapGlyphs(0, 2, 60000, 65536+a) + "[甲乙]", subset, "甲:- 乙:- font"},
		{"an empty glyph", mapGlyphs(0, 1, index(' ')) + "[甲]", subset, "甲:- font"},
		{"a space", mapGlyphs(0, 1, index(' ')) + "[ ]", subset, " :- "},
		{"a private character with its glyph", mapGlyphs(0, 1, a) + "[\ue863]", subset, "\ue863:A "},
		{"bare CFF by CID", mapGlyphs(0, 2, 700, 1) + "[甲乙]", newCIDFont(triangleCharstring), "甲:△ 乙:- font"},
		{"a zip", mapGlyphs(0, 1, a) + "[甲]", newOFD(noObjects, noResources).Zip(t), "甲:- font"},
		{"cut short", mapGlyphs(0, 1, a) + "[甲]", goRegular[:300], "甲:- font"},
	} {
		p := must(renderAndValidate(t, newOFD(embeddedFontText(c.content), noResources).WithFile(fontFile, c.font)))
		got := ""
		for _, g := range glyphsOf(p) {
			got += g.Chars + ":" + names[formatPath(g.Outline)] + " "
		}

		if got += omissionCodes(p); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestFontNameSelectsTheFamily(t *testing.T) {
	for name, want := range map[string]draw.FontFamily{
		"方正小标宋":       draw.Song,
		"仿宋_GB2312":   draw.FangSong,
		"KaiTi":       draw.Kai,
		"微软雅黑":        draw.Hei,
		"Courier New": draw.Courier,
	} {
		p := must(renderAndValidate(t, newOFD(textObject(9, "甲"), `<Font ID="9" FontName="`+name+`"/>`)))
		if got := p.Elements[0].(*draw.Text).Family; got != want {
			t.Errorf("the family of %s = %d, want %d", name, got, want)
		}
	}
}

// The SVG reuses a glyph's outline at any position and size, but not with different proportions.
func TestOutlinesAreWrittenOnce(t *testing.T) {
	outline := draw.Path{{Op: draw.Move, Points: []float64{0, 0}}, {Op: draw.Line, Points: []float64{1, -1}}}
	textAt := func(matrix draw.Matrix) *draw.Text {
		return &draw.Text{
			Matrix: draw.Matrix{1, 0, 0, 1, 0, 0},
			Glyphs: []draw.Glyph{{Matrix: matrix, Outline: outline}},
		}
	}

	for _, test := range []struct {
		name         string
		second       draw.Matrix
		wantOutlines int
		wantUse      string
	}{
		{"moved", draw.Matrix{4, 0, 0, 4, 5, 6}, 1, `"#g1" transform="matrix(0.04 0 0 0.04 5 6)"`},
		{"larger", draw.Matrix{7, 0, 0, 7, 5, 6}, 1, `"#g1" transform="matrix(0.07 0 0 0.07 5 6)"`},
		{"condensed", draw.Matrix{2, 0, 0, 4, 5, 6}, 2, `"#g2" transform="matrix(0.04 0 0 0.04 5 6)"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			page := draw.Page{Elements: []draw.Element{textAt(draw.Matrix{4, 0, 0, 4, 0, 0}), textAt(test.second)}}
			svg := string(page.SVG())
			if strings.Count(svg, "<path") != test.wantOutlines || !strings.Contains(svg, test.wantUse) {
				t.Errorf("SVG() = %s, want %d outlines and %s", svg, test.wantOutlines, test.wantUse)
			}
		})
	}
}
