package draw

import "strings"

// A Page is a display list. Lengths are millimetres from the top left corner, with y downwards. All
// numbers are finite.
type Page struct {
	Width, Height float64
	Elements      []Element  // later ones cover earlier ones; the paper is white
	Omissions     []Omission // without duplicates, sorted by code
}

// An Element is a *Group, a *Shape, a *Text or a *Picture. Each has its own mapping to the page: a
// Group does not transform its elements.
type Element interface {
	// extent returns a box on the page that contains the element. Strokes may reach beyond it. For
	// a glyph, the box includes only the centre.
	extent() extent
}

// A Group clips or blends other elements.
type Group struct {
	Clip     Path // in the page's coordinates; nil for none
	EvenOdd  bool // Clip uses the even-odd rule instead of the non-zero rule
	Multiply bool // the elements darken what is below them, as ink does
	IsSeal   bool // the elements are the picture of an electronic seal
	Elements []Element
}

// A Shape is a filled or stroked path.
type Shape struct {
	Matrix Matrix // from the coordinates of Path and Paint to the page
	Path   Path   // not empty
	Paint  Paint
}

// A Text is a run of glyphs in reading order.
type Text struct {
	Matrix Matrix // from the coordinates of the run and of Paint to the page
	Glyphs []Glyph
	Paint  Paint

	// These describe the font to use for glyphs without an outline.
	Family       FontFamily
	Bold, Italic bool
}

// A Glyph is one position of a Text.
type Glyph struct {
	// Chars are the characters that the glyph stands for. A glyph without an Outline has exactly
	// one, which may be a space, a private-use character or a control character. A glyph with an
	// Outline may have several (a ligature) or none (an additional part of the previous character).
	Chars string
	// Matrix maps the glyph's coordinates to the run's. In the glyph's coordinates, an em is 1, the
	// origin is on the baseline, and y points down.
	Matrix Matrix
	// Outline is the shape from the file's embedded font, filled by the non-zero rule. If it is
	// nil, the viewer needs a font of its own. Glyphs share outlines.
	Outline Path
	// Width is the room that the file gives the glyph, in ems. A wider glyph of a substitute font
	// must be squeezed to it.
	Width float64
}

// A FontFamily is a kind of typeface.
type FontFamily int

// The families.
const (
	Song     FontFamily = iota // 宋体, and every unknown font
	FangSong                   // 仿宋
	Kai                        // 楷体
	Hei                        // 黑体
	Courier
	Times
	Arial
)

// A Picture is one use of an image.
type Picture struct {
	Matrix Matrix // from the unit square to the page; the image's first pixel is at 0, 0
	Image  *Image // the uses of one image in a Document have the same pointer
	Alpha  float64
}

// An Image is an encoded raster image. Only its header has been checked.
type Image struct {
	Type          string // "png" or "jpeg"
	Data          []byte // must not be changed
	Width, Height int    // pixels; their product is at most MaxPixels
}

// A Color is sRGB with opacity, each from 0 to 1 and not premultiplied. The zero Color paints nothing.
type Color struct{ R, G, B, A float64 }

// Paint says how to fill and stroke. Its lengths are in the coordinates of the element.
type Paint struct {
	Fill, Stroke Color
	EvenOdd      bool // Fill uses the even-odd rule instead of the non-zero rule

	StrokeWidth float64
	Join        int // as in PDF: 0 miter, 1 round, 2 bevel
	Cap         int // as in PDF: 0 butt, 1 round, 2 square
	MiterLimit  float64
	Dashes      []float64 // none is negative, and at least one is positive; nil for a solid line
	DashOffset  float64
}

func (g *Group) extent() extent {
	if g.Clip != nil {
		return g.Clip.extent(identity)
	}

	return extentOf(g.Elements)
}

func (s *Shape) extent() extent { return s.Path.extent(s.Matrix) }

func (p *Picture) extent() extent { return box{0, 0, 1, 1}.path().extent(p.Matrix) }

func (t *Text) extent() extent {
	e := emptyExtent
	for _, g := range t.Glyphs {
		if g.Outline != nil || strings.TrimSpace(g.Chars) != "" {
			e = e.withPoint(g.Matrix.Then(t.Matrix).Apply(g.Width/2, -0.35))
		}
	}

	return e
}

func extentOf(elements []Element) extent {
	e := emptyExtent
	for _, element := range elements {
		if bounds := element.extent(); bounds != emptyExtent {
			e = e.withPoint(bounds.left, bounds.top).withPoint(bounds.right, bounds.bottom)
		}
	}

	return e
}
