package draw

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// familyWords lists words in the names of fonts.
var familyWords = [...][]string{
	FangSong: {"仿宋", "fangsong"},
	Kai:      {"楷", "kai"},
	Hei:      {"黑", "hei", "圆"},
	Courier:  {"courier"},
	Times:    {"times"},
	Arial:    {"arial", "helvetica", "calibri", "tahoma"},
}

func familyOf(font *node) Family {
	name := strings.ToLower(font.attr("FontName") + " " + font.attr("FamilyName"))
	return Family(max(0, slices.IndexFunc(familyWords[:], func(words []string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(name, w) })
	})))
}

// width returns the ems of a character. The Latin letters of Chinese fonts are half an em wide.
func (f Family) width(char rune) float64 {
	switch {
	case char > unicode.MaxASCII:
		return 1
	case f == Courier:
		return 0.6
	}

	return 0.5
}

// shapeless reports whether no font can be trusted to show a character. unicode.IsGraphic would
// also exclude new characters of names.
func shapeless(char rune) bool {
	return !unicode.IsSpace(char) &&
		(unicode.In(char, unicode.Co, unicode.Cc, unicode.Noncharacter_Code_Point) || char == unicode.ReplacementChar)
}

// A cell is one position of a text.
type cell struct {
	chars []rune
	glyph int // its number in the file, or −1
}

// A typesetter turns one text object into a Text (GB/T 33190, 11).
type typesetter struct {
	*drawing
	run        *Text
	font       *font         // nil unless it is embedded and readable
	look       Matrix        // of each glyph, before it is put in its place
	forward    Matrix        // turns a width in ems into the step to the next glyph
	transforms map[int]*node // the CGTransform elements, by the position of their first character
}

func (d *drawing) text(n *node, at place) []Element {
	entry := d.resource("Font", n.attr("Font"))
	style := d.style(n, at)
	size := number(n.attr("Size"), 0)
	run := &Text{
		Matrix: at.matrix,
		Paint:  style.line(),
		Family: familyOf(entry),
		Bold:   number(n.attr("Weight"), 400) > 500 || entry.flag("Bold", false),
		Italic: n.flag("Italic", false),
	}
	if n.flag("Fill", true) {
		run.Paint.Fill = d.plain(style.child("FillColor"), black, at)
	}

	if n.flag("Stroke", false) {
		run.Paint.Stroke = d.plain(style.child("StrokeColor"), black, at)
	}

	direction := func(name string) Matrix { return turn(number(n.attr(name), 0) * math.Pi / 180) }
	em := scale(size*number(n.attr("HScale"), 1), size)
	t := &typesetter{
		d,
		run,
		d.embedded(entry),
		em.Then(direction("CharDirection")),
		em.Then(direction("ReadDirection")),
		map[int]*node{},
	}
	t.set(t.codes(n))
	if len(run.Glyphs) == 0 {
		return nil
	}

	if size <= 0 || em[0] == 0 {
		d.omit(misplaced)
		return nil
	}

	if !d.paper.contains(run.extent()) && !at.repeated {
		d.omit(misplaced)
	}

	return []Element{run}
}

// embedded returns the font file of a font resource, or nil.
func (d *drawing) embedded(entry *node) *font {
	ref := entry.one("FontFile")
	if ref.value() == "" {
		return nil
	}

	file, data := d.resourceFile(ref)
	if _, seen := d.fonts[file]; !seen {
		d.fonts[file] = readFont(data, d.budget)
	}

	if d.fonts[file] == nil {
		d.omit(substitute)
	}

	return d.fonts[file]
}

// A code is a TextCode element with its characters.
type code struct {
	*node
	chars []rune
}

// codes returns the TextCode elements of an object and fills t.transforms. Some writers count
// CodePosition through the object, and others from the TextCode that follows. A position that lies
// before that TextCode shows the second kind.
func (t *typesetter) codes(n *node) (all []code) {
	var pending []*node
	position := func(transform *node) int { return int(number(transform.attr("CodePosition"), 0)) }
	flush := func(offset int) {
		for _, transform := range pending {
			t.transforms[offset+position(transform)] = transform
		}

		pending = nil
	}

	count := 0
	for _, k := range n.kids {
		if k.name == "CGTransform" {
			pending = append(pending, k)
		}

		if k.name != "TextCode" || t.budget.Charge(len(k.text), 20*budget.Byte) != nil {
			continue
		}

		if len(pending) > 0 && position(pending[0]) < count {
			flush(count)
		}

		flush(0)
		chars := []rune(ofd.DecodeText(k.text))
		all = append(all, code{k, chars})
		count = count + len(chars)
	}

	flush(0)
	return all
}

// set places the glyphs. A TextCode without X or Y has that of the previous one.
func (t *typesetter) set(codes []code) {
	var startX, startY float64
	position := 0
	for _, code := range codes {
		cells := t.cells(code.chars, position)
		position += len(code.chars)
		startX = number(code.attr("X"), startX)
		startY = number(code.attr("Y"), startY)
		dx := numbers(code.attr("DeltaX"), len(cells))
		dy := numbers(code.attr("DeltaY"), len(cells))
		x, y := startX, startY
		for i, c := range cells {
			if !t.addElement() {
				return
			}

			width := t.put(c, t.look.Then(shift(x, y)), len(dx) > 0)
			stepX, stepY := t.forward.Apply(width, 0)
			if len(dx)+len(dy) > 0 {
				stepX = delta(dx, i, true)
				stepY = delta(dy, i, len(dx) == 0)
			}

			x, y = x+stepX, y+stepY
		}
	}
}

// delta returns step i of a list. If the list along the line is too short, it repeats its last
// step, so that no glyph hides another.
func delta(steps []float64, i int, along bool) float64 {
	if len(steps) == 0 || (i >= len(steps) && !along) {
		return 0
	}

	return steps[min(i, len(steps)-1)]
}

// cells pairs characters with the glyph numbers that the file gives them. position counts the
// object's characters before these.
func (t *typesetter) cells(chars []rune, position int) (cells []cell) {
	for len(chars) > 0 && len(cells) <= maxElements {
		transform := t.transforms[position]
		count := min(len(chars), max(1, int(number(transform.attr("CodeCount"), 1))))
		glyphs := numbers(transform.one("Glyphs").value(), min(maxElements, 4*count))
		if t.font == nil || len(glyphs) == 0 { // the numbers of a font that is not embedded mean nothing here
			glyphs = []float64{-1}
			count = 1
		}

		for i, glyph := range glyphs {
			own := chars[min(i, count):min(i+1, count)]
			if i == len(glyphs)-1 {
				own = chars[min(i, count):count]
			}

			cells = append(cells, cell{own, int(glyph)})
		}

		chars = chars[count:]
		position = position + count
	}

	return cells
}

// put adds a cell to the run and returns its width in ems. Where the embedded font has nothing to show,
// the viewer's font shows the characters. spaced says that the file gives the steps between glyphs.
func (t *typesetter) put(c cell, at Matrix, spaced bool) (width float64) {
	lead := ' '
	if len(c.chars) > 0 {
		lead = c.chars[0]
	}

	index := t.font.index(c.glyph, lead)
	if outline := t.font.outline(index); outline != nil {
		if t.run.Italic {
			at = Matrix{1, 0, -0.2, 1, 0, 0}.Then(at)
		}

		width = cmp.Or(t.font.advance(index), t.run.Family.width(lead))
		t.run.Glyphs = append(t.run.Glyphs, Glyph{Chars: string(c.chars), Matrix: at, Outline: outline, Width: width})
		t.addSegments(len(outline))
		return width
	}

	for i, char := range c.chars {
		if i > 0 && !t.addElement() {
			break
		}

		if shapeless(char) {
			t.omit(privateChar)
			t.addSegments(standInSegments)
		} else if c.glyph >= 0 && !unicode.IsSpace(char) {
			t.omit(substitute)
		}

		g := Glyph{Chars: string(char), Matrix: shift(width, 0).Then(at), Width: t.run.Family.width(char)}
		width += g.Width
		if spaced && t.run.Family > Courier { // the steps are those of a proportional font
			g.Width = 1
		}

		t.run.Glyphs = append(t.run.Glyphs, g)
	}

	return width
}
