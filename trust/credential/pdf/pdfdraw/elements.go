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
// a picture that could not be decoded or that exceeded the budget.
func (p *Page) Draw(elements []draw.Element, b *budget.Budget) (complete bool) {
	complete = true
	for _, element := range elements {
		p.writeOp("q")
		switch elem := element.(type) {
		case *draw.Group:
			p.beginGroup(elem)
			complete = p.Draw(elem.Elements, b) && complete
		case *draw.Shape:
			p.writeOp("cm", elem.Matrix[:]...)
			p.setPaint(elem.Paint)
			p.drawShape(elem.Path, elem.Paint)
		case *draw.Text:
			p.writeOp("cm", elem.Matrix[:]...)
			p.setPaint(elem.Paint)
			p.drawText(elem)
		case *draw.Picture:
			complete = p.drawPicture(elem, b) && complete
		}

		p.writeOp("Q")
	}

	return complete
}

func (p *Page) beginGroup(g *draw.Group) {
	if g.Clip != nil {
		p.writePath(g.Clip)
		p.writeOp("W" + fillRuleSuffix(g.EvenOdd) + " n")
	}

	if g.Multiply {
		p.setGraphicsState("/BM/Multiply")
	}
}

func fillRuleSuffix(evenOdd bool) string {
	if evenOdd {
		return "*"
	}

	return ""
}

var pathOperators = map[draw.Op]string{draw.Move: "m", draw.Line: "l", draw.Curve: "c", draw.Close: "h"}

func (p *Page) writePath(path draw.Path) {
	for _, s := range path {
		p.writeOp(pathOperators[s.Op], s.Points...)
	}
}

func (p *Page) setPaint(paint draw.Paint) {
	fill := paint.Fill
	stroke := paint.Stroke
	if fill.A > 0 && fill.A < 1 {
		p.setGraphicsState("/ca %.2f", fill.A)
	}

	p.writeOp("rg", fill.R, fill.G, fill.B)
	if stroke.A == 0 {
		return
	}

	if stroke.A < 1 {
		p.setGraphicsState("/CA %.2f", stroke.A)
	}

	p.writeOp("RG", stroke.R, stroke.G, stroke.B)
	p.writeOp("w", paint.StrokeWidth)
	p.writeOp("j", float64(paint.Join))
	p.writeOp("J", float64(paint.Cap))
	p.writeOp("M", max(1, paint.MiterLimit))
	fmt.Fprintf(&p.content, "[%s]", appendNumbers(nil, paint.Dashes...))
	p.writeOp("d", paint.DashOffset)
}

// The text rendering modes (9.3.6).
const (
	modeFill = iota
	modeStroke
	modeFillAndStroke
	modeInvisible
)

func renderingMode(paint draw.Paint) int {
	hasFill := paint.Fill.A > 0
	hasStroke := paint.Stroke.A > 0
	switch {
	case hasFill && hasStroke:
		return modeFillAndStroke
	case hasFill:
		return modeFill
	case hasStroke:
		return modeStroke
	}

	return modeInvisible
}

func (p *Page) drawShape(path draw.Path, paint draw.Paint) {
	p.writePath(path)
	paintOps := [...]string{"f" + fillRuleSuffix(paint.EvenOdd), "S", "B" + fillRuleSuffix(paint.EvenOdd), "n"}
	p.writeOp(paintOps[renderingMode(paint)])
}

// drawText draws t. Glyph outlines that the licence embeds are drawn as shapes, and their
// characters are laid over them invisibly, so that the text can be searched.
func (p *Page) drawText(t *draw.Text) {
	var outlines draw.Path
	for _, g := range t.Glyphs {
		outlines = append(outlines, g.Outline.Transform(g.Matrix)...)
	}

	if paint := t.Paint; len(outlines) > 0 {
		paint.EvenOdd = false
		p.drawShape(outlines, paint)
	}

	mode := renderingMode(t.Paint)
	// Imitate bold only for opaque text, because a translucent stroke would show as an edge.
	if t.Bold && mode == modeFill && t.Paint.Fill.A == 1 && len(t.Glyphs) > 0 {
		emMatrix := t.Glyphs[0].Matrix
		p.setPaint(
			draw.Paint{
				Fill:        t.Paint.Fill,
				Stroke:      t.Paint.Fill,
				StrokeWidth: 0.03 * math.Hypot(emMatrix[2], emMatrix[3]),
				Join:        1,
			},
		)
		mode = modeFillAndStroke
	}

	p.writeOp("BT /F 1 Tf")
	font := p.doc.font
	for i, g := range t.Glyphs {
		for _, r := range g.Chars {
			switch {
			case unicode.IsSpace(r):
			case g.Outline == nil:
				p.drawGlyph(font.WidenGlyph(font.AddGlyph(r), cellWidth(t.Glyphs[i:])), g, mode, t.Italic)
			default:
				p.drawGlyph(
					font.WidenGlyph(font.AddInvisibleGlyph(r), cellWidth(t.Glyphs[i:])),
					g,
					modeInvisible,
					false,
				)
			}
		}
	}

	p.writeOp("ET")
}

// cellWidth returns the width in ems that the first glyph occupies on its line. For a proportional
// font, Width is only an upper limit of one em.
func cellWidth(glyphs []draw.Glyph) float64 {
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

// drawGlyph draws fontGlyph at the position of g, and squeezes it if it is wider than g.
func (p *Page) drawGlyph(fontGlyph fonts.Glyph, g draw.Glyph, mode int, italic bool) {
	upright := draw.Matrix{1, 0, 0, -1, 0, 0}
	if g.Width > 0 && fontGlyph.Advance > g.Width {
		upright[0] = g.Width / fontGlyph.Advance
	}

	if italic {
		upright[2] = 0.2
	}

	textMatrix := upright.Then(g.Matrix)
	p.writeOp("Tm", textMatrix[:]...)
	fmt.Fprintf(&p.content, "%d Tr<%04x>Tj\n", mode, fontGlyph.Code)
}

// WriteText writes one line in black. fontSize is the size of an em, and y is the baseline.
func (p *Page) WriteText(x, y, fontSize float64, line string) {
	p.WriteTransformedText(draw.Matrix{fontSize, 0, 0, fontSize, x, y}, draw.Color{A: 1}, line)
}

// WriteTransformedText writes one line of text. m maps text coordinates to the page. In text
// coordinates, an em is 1, the line starts at the origin, and y points down.
func (p *Page) WriteTransformedText(m draw.Matrix, color draw.Color, line string) {
	p.writeOp("q")
	p.setPaint(draw.Paint{Fill: color})
	p.writeOp("BT /F 1 Tf")
	textMatrix := draw.Matrix{1, 0, 0, -1, 0, 0}.Then(m)
	p.writeOp("Tm <", textMatrix[:]...)
	for _, r := range line {
		fmt.Fprintf(&p.content, "%04x", p.doc.font.AddGlyph(r).Code)
	}

	p.writeOp(">Tj ET Q")
}
