package pdfdraw

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/draw"
)

func square(x, y, side float64) draw.Path {
	return draw.Path{
		{Op: draw.Move, Points: []float64{x, y}},
		{Op: draw.Line, Points: []float64{x + side, y}},
		{Op: draw.Line, Points: []float64{x + side, y + side}},
		{Op: draw.Line, Points: []float64{x, y + side}},
		{Op: draw.Close},
	}
}

// Draw returns false if it had to leave out a picture.
func TestCorruptPictureIsReported(t *testing.T) {
	broken := &draw.Picture{Image: &draw.Image{Type: "png", Data: []byte("\x89PNG"), Width: 1, Height: 1}, Alpha: 1}
	if New(nil).AddPage(10, 10).Draw([]draw.Element{&draw.Group{Elements: []draw.Element{broken}}}, nil) {
		t.Error("Draw = true, want false")
	}
}

// A glyph that is drawn from its outline also gets invisible text (render mode "3 Tr"), even
// without a font. An archive indexes the text, where 王𠅤明 must not become 王明.
func TestEmbeddedGlyphKeepsItsCharacter(t *testing.T) {
	d := New(nil)
	page := d.AddPage(10, 10)
	page.Draw([]draw.Element{&draw.Text{Glyphs: []draw.Glyph{{Chars: "𠅤", Outline: square(0, -1, 1), Width: 1}}}}, nil)
	if !bytes.Contains(page.content.Bytes(), []byte("3 Tr<0001>Tj")) || d.MissingGlyphCount() != 0 {
		t.Errorf("%d substitute glyphs and the content %q, want none and invisible text",
			d.MissingGlyphCount(), &page.content)
	}

	page.WriteText(0, 0, 1, "𠅤𠅤")
	if d.MissingGlyphCount() != 1 {
		t.Errorf("%d substitute glyphs once the box is shown, want 1", d.MissingGlyphCount())
	}
}
