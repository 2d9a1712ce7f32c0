//go:build integration

package fonts_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/gomono"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"

	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const emPixels = 100 // pixels in one em

// newPDFWithText returns a PDF with text on one line, one em for each character.
func newPDFWithText(u *fonts.Subset, text []rune) []byte {
	var content strings.Builder
	for i, r := range text {
		fmt.Fprintf(&content, "BT /F %d Tf %d %d Td <%04X> Tj ET\n",
			emPixels, i*emPixels, emPixels/2, u.AddGlyph(r).Code)
	}

	objects := u.Objects(5)
	objects[1] = "<</Type/Catalog/Pages 2 0 R>>"
	objects[2] = "<</Type/Pages/Count 1/Kids[3 0 R]>>"
	objects[3] = fmt.Sprintf("<</Type/Page/Parent 2 0 R/MediaBox[0 0 %d %d]/Contents 4 0 R/Resources<</Font<</F 5 0 R>>>>>>",
		len(text)*emPixels, 2*emPixels)
	objects[4] = pdfbuild.Stream("", content.String())
	return pdfbuild.File{}.AppendRevision(objects).Data
}

func runProgram(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	tier.RequireTool(t, program)
	out, err := exec.Command(program, args...).Output()
	if err != nil {
		t.Fatalf("%s: %v", program, err)
	}

	return out
}

func drawWithOpenType(t *testing.T, file []byte, member int, text []rune) *image.Alpha {
	t.Helper()
	all, err := opentype.ParseCollection(file)
	if err != nil {
		t.Fatal(err)
	}

	f, err := all.Font(member)
	if err != nil {
		t.Fatal(err)
	}

	face, err := opentype.NewFace(f, &opentype.FaceOptions{Size: emPixels, DPI: 72})
	if err != nil {
		t.Fatal(err)
	}

	ink := image.NewAlpha(image.Rect(0, 0, len(text)*emPixels, 2*emPixels))
	for i, r := range text {
		dot := fixed.P(i*emPixels, 3*emPixels/2)
		(&font.Drawer{Dst: ink, Src: image.Opaque, Face: face, Dot: dot}).DrawString(string(r))
	}

	return ink
}

// comparePixels counts the black pixels of the cell's character in got, and the pixels that are
// black in one picture and white in the other.
func comparePixels(got image.Image, want *image.Alpha, cell int) (ink, wrong int) {
	for y := range 2 * emPixels {
		for x := cell * emPixels; x < (cell+1)*emPixels; x++ {
			red, _, _, _ := got.At(x, y).RGBA()
			black := 255 - int(red>>8)
			if black > 127 {
				ink++
			}

			if d := black - int(want.AlphaAt(x, y).A); d > 200 || d < -200 {
				wrong++
			}
		}
	}

	return ink, wrong
}

// A PDF with an embedded font subset keeps its text, and Poppler and MuPDF draw each character
// almost exactly as package opentype draws it from the font file. A character that the font lacks
// must still leave a visible mark.
func TestViewers(t *testing.T) {
	noto, err := os.ReadFile(tier.RequireTool(t, "/usr/share/fonts/opentype/noto/NotoSerifCJK-Regular.ttc"))
	if err != nil {
		t.Fatal(err)
	}

	for _, row := range []struct {
		name, text        string
		file              []byte
		indexInCollection int
	}{{"TrueType", "Hg8é", gomono.TTF, 0}, {"OpenType collection", "王𠅤明直骨", noto, 2}} {
		set, err := fonts.New(row.file)
		if err != nil {
			t.Fatal(err)
		}

		const absent = '\U0010FF00'
		text := append([]rune(row.text), absent)
		file := filepath.Join(t.TempDir(), "text.pdf")
		if err := os.WriteFile(file, newPDFWithText(set.NewSubset(), text), 0o600); err != nil {
			t.Fatal(err)
		}

		got := strings.Join(strings.Fields(string(runProgram(t, "pdftotext", "-raw", file, "-"))), "")
		if got != string(text) {
			t.Errorf("%s: pdftotext = %+q, want %+q", row.name, got, string(text))
		}

		for _, viewer := range [][]string{
			{"pdftoppm", "-r", "72", "-png", file},
			{"mutool", "draw", "-q", "-r", "72", "-F", "png", "-o", "-", file},
		} {
			got, err := png.Decode(bytes.NewReader(runProgram(t, viewer[0], viewer[1:]...)))
			if err != nil {
				t.Fatal(err)
			}

			want := drawWithOpenType(t, row.file, row.indexInCollection, []rune(row.text))
			for i, r := range text {
				blackPixels, differingPixels := comparePixels(got, want, i)
				if blackPixels < emPixels || (r != absent && differingPixels > blackPixels/10) {
					t.Errorf("%s, %s: %U has %d black pixels, and %d differ from the font's",
						row.name, viewer[0], r, blackPixels, differingPixels)
				}
			}
		}
	}
}
