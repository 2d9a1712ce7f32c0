//go:build integration

package pdfdraw

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func filledShape(path draw.Path, c draw.Color) *draw.Shape {
	return &draw.Shape{Matrix: draw.Matrix{1, 0, 0, 1, 0, 0}, Path: path, Paint: draw.Paint{Fill: c, EvenOdd: true}}
}

// TestMuPDFShowsTheElements renders at one pixel a millimetre.
func TestMuPDFShowsTheElements(t *testing.T) {
	halves := image.NewNRGBA(image.Rect(0, 0, 1, 8)) // blue above, transparent below
	for y := range 4 {
		halves.Set(0, y, color.NRGBA{B: 255, A: 255})
	}

	var encoded bytes.Buffer
	if err := png.Encode(&encoded, halves); err != nil {
		t.Fatal(err)
	}

	red := draw.Color{R: 1, A: 1}
	yellow := draw.Color{R: 1, G: 1, A: 1}
	cyan := draw.Color{G: 1, B: 1, A: 1}
	d := New(nil)
	d.AddPage(100, 40).Draw([]draw.Element{
		&draw.Group{Clip: square(0, 0, 10), Elements: []draw.Element{filledShape(square(0, 0, 20), red)}},
		filledShape(append(square(20, 0, 20), square(26, 6, 8)...), red),
		filledShape(square(40, 0, 20), yellow),
		&draw.Group{Multiply: true, Elements: []draw.Element{filledShape(square(40, 0, 20), cyan)}},
		&draw.Picture{
			Matrix: draw.Matrix{20, 0, 0, 20, 60, 0},
			Image:  &draw.Image{Type: "png", Data: encoded.Bytes(), Width: 1, Height: 8},
			Alpha:  1,
		},
		&draw.Text{
			Matrix: draw.Matrix{1, 0, 0, 1, 80, 0},
			Paint:  draw.Paint{Fill: cyan},
			Glyphs: []draw.Glyph{
				{Chars: "证", Matrix: draw.Matrix{20, 0, 0, 20, 0, 20}, Outline: square(0, -1, 1), Width: 1},
			},
		},
	}, nil)
	mutool := tier.RequireTool(t, "mutool")
	render := exec.Command(mutool, "draw", "-q", "-r", "25.4", "-F", "png", "-o", "-", "page.pdf")
	render.Dir = t.TempDir()
	err := os.WriteFile(
		filepath.Join(render.Dir, "page.pdf"),
		pdfbuild.File{}.AppendRevision(d.Finish("", "")).Data,
		0o600,
	)
	if err != nil {
		t.Fatal(err)
	}

	out, err := render.Output()
	if err != nil {
		t.Fatal(err)
	}

	page, err := png.Decode(bytes.NewReader(out))
	if err != nil {
		t.Fatal(err)
	}

	for name, row := range map[string]struct {
		x, y int
		want uint32
	}{
		"inside a clip":        {5, 5, 0xff0000},
		"outside it":           {15, 15, 0xffffff},
		"a ring":               {22, 2, 0xff0000},
		"its hole":             {30, 10, 0xffffff},
		"multiplied":           {50, 10, 0x00ff00},
		"a picture's top":      {70, 3, 0x0000ff},
		"its transparent part": {70, 17, 0xffffff},
		"an embedded glyph":    {90, 10, 0x00ffff},
		"the paper":            {50, 30, 0xffffff},
	} {
		if r, g, b, _ := page.At(row.x, row.y).RGBA(); r>>8<<16|g>>8<<8|b>>8 != row.want {
			t.Errorf("%s = %02x%02x%02x, want %06x", name, r>>8, g>>8, b>>8, row.want)
		}
	}

	if d.MissingGlyphCount() != 0 {
		t.Error("a glyph with an outline counts as missing")
	}
}
