package pdfdraw

import (
	"fmt"
	"math"
	"unicode"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
	"github.com/hutong-project/hutong/trust/draw"
)

// Draw adds elements to the page and charges b for their pictures. It reports false if it left out
// a picture that it could not decode or pay for.
func (p *Page) Draw(elements []draw.Element, b *budget.Budget) (complete bool) {
	complete = true
	for _, element := range elements {
		p.op("q")
		switch m := element.(type) {
		case *draw.Group:
			p.enter(m)
			complete = p.Draw(m.Elements, b) && complete
		case *draw.Shape:
			p.op("cm", m.Matrix[:]...)
			p.paint(m.Paint)
			p.shape(m.Path, m.Paint)
		case *draw.Text:
			p.op("cm", m.Matrix[:]...)
			p.paint(m.Paint)
			p.text(m)
		case *draw.Picture:
			complete = p.picture(m, b) && complete
		}

		p.op("Q")
	}

	return complete
}

func (p *Page) enter(g *draw.Group) {
	if g.Clip != nil {
		p.path(g.Clip)
		p.op("W" + star(g.EvenOdd) + " n")
	}

	if g.Multiply {
		p.state("/BM/Multiply")
	}
}

func star(evenOdd bool) string {
	if evenOdd {
		return "*"
	}

	return ""
}

var pathOperators = map[draw.Op]string{draw.Move: "m", draw.Line: "l", draw.Curve: "c", draw.Close: "h"}

func (p *Page) path(path draw.Path) {
	for _, s := range path {
		p.op(pathOperators[s.Op], s.Points...)
	}
}

func (p *Page) paint(paint draw.Paint) {
	fill := paint.Fill
	stroke := paint.Stroke
	if fill.A > 0 && fill.A < 1 {
		p.state("/ca %.2f", fill.A)
	}

	p.op("rg", fill.R, fill.G, fill.B)
	if stroke.A == 0 {
		return
	}

	if stroke.A < 1 {
		p.state("/CA %.2f", stroke.A)
	}

	p.op("RG", stroke.R, stroke.G, stroke.B)
	p.op("w", paint.Width)
	p.op("j", float64(paint.Join))
	p.op("J", float64(paint.Cap))
	p.op("M", max(1, paint.MiterLimit))
	fmt.Fprintf(&p.content, "[%s]", appendNumbers(nil, paint.Dashes...))
	p.op("d", paint.DashOffset)
}

// The modes of text rendering (9.3.6).
const (
	filled = iota
	stroked
	filledAndStroked
	invisible
)

func modeOf(paint draw.Paint) int {
	fill := paint.Fill.A > 0
	stroke := paint.Stroke.A > 0
	switch {
	case fill && stroke:
		return filledAndStroked
	case fill:
		return filled
	case stroke:
		return stroked
	}

	return invisible
}

func (p *Page) shape(path draw.Path, paint draw.Paint) {
	p.path(path)
	p.op([...]string{"f" + star(paint.EvenOdd), "S", "B" + star(paint.EvenOdd), "n"}[modeOf(paint)])
}

// text draws the outlines that the licence embeds as shapes. Their characters lie over them
// invisibly, so that a search finds them.
func (p *Page) text(t *draw.Text) {
	var outlines draw.Path
	for _, g := range t.Glyphs {
		outlines = append(outlines, g.Outline.Moved(g.Matrix)...)
	}

	if paint := t.Paint; len(outlines) > 0 {
		paint.EvenOdd = false
		p.shape(outlines, paint)
	}

	mode := modeOf(t.Paint)
	// a translucent stroke would show as an edge
	if t.Bold && mode == filled && t.Paint.Fill.A == 1 && len(t.Glyphs) > 0 {
		em := t.Glyphs[0].Matrix
		p.paint(draw.Paint{Fill: t.Paint.Fill, Stroke: t.Paint.Fill, Width: 0.03 * math.Hypot(em[2], em[3]), Join: 1})
		mode = filledAndStroked
	}

	p.op("BT /F 1 Tf")
	font := p.doc.font
	for i, g := range t.Glyphs {
		for _, r := range g.Chars {
			switch {
			case unicode.IsSpace(r):
			case g.Outline == nil:
				p.glyph(font.WidenGlyph(font.AddGlyph(r), cell(t.Glyphs[i:])), g, mode, t.Italic)
			default:
				p.glyph(font.WidenGlyph(font.AddInvisibleGlyph(r), cell(t.Glyphs[i:])), g, invisible, false)
			}
		}
	}

	p.op("ET")
}

// cell returns the ems that the first glyph fills on its line. For a proportional font, Width is
// only an upper limit of one em.
func cell(glyphs []draw.Glyph) float64 {
	g := glyphs[0]
	if len(glyphs) > 1 {
		next := glyphs[1].Matrix
		step := math.Hypot(next[4]-g.Matrix[4], next[5]-g.Matrix[5]) / math.Hypot(g.Matrix[0], g.Matrix[1])
		if step < g.Width {
			return step
		}
	} else if g.Width == 1 {
		return 0
	}

	return g.Width
}

// glyph draws own in the place of g, squeezed if it is wider.
func (p *Page) glyph(own fonts.Glyph, g draw.Glyph, mode int, italic bool) {
	upright := draw.Matrix{1, 0, 0, -1, 0, 0}
	if g.Width > 0 && own.Advance > g.Width {
		upright[0] = g.Width / own.Advance
	}

	if italic {
		upright[2] = 0.2
	}

	placed := upright.Then(g.Matrix)
	p.op("Tm", placed[:]...)
	fmt.Fprintf(&p.content, "%d Tr<%04x>Tj\n", mode, own.Code)
}

// Text writes one line in black. size is that of an em, and y is the baseline.
func (p *Page) Text(x, y, size float64, line string) {
	p.Line(draw.Matrix{size, 0, 0, size, x, y}, draw.Color{A: 1}, line)
}

// Line writes one line. m leads to the page from coordinates in which an em is 1, the line starts
// at the origin, and y points down.
func (p *Page) Line(m draw.Matrix, color draw.Color, line string) {
	p.op("q")
	p.paint(draw.Paint{Fill: color})
	p.op("BT /F 1 Tf")
	placed := draw.Matrix{1, 0, 0, -1, 0, 0}.Then(m)
	p.op("Tm <", placed[:]...)
	for _, r := range line {
		fmt.Fprintf(&p.content, "%04x", p.doc.font.AddGlyph(r).Code)
	}

	p.op(">Tj ET Q")
}
