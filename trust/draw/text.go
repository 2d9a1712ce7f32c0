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

// familyKeywords lists the words that identify each family in a font's name.
var familyKeywords = [...][]string{
	FangSong: {"仿宋", "fangsong"},
	Kai:      {"楷", "kai"},
	Hei:      {"黑", "hei", "圆"},
	Courier:  {"courier"},
	Times:    {"times"},
	Arial:    {"arial", "helvetica", "calibri", "tahoma"},
}

func familyOf(font *xmlNode) FontFamily {
	name := strings.ToLower(font.attr("FontName") + " " + font.attr("FamilyName"))
	return FontFamily(max(0, slices.IndexFunc(familyKeywords[:], func(words []string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(name, w) })
	})))
}

// charWidth returns the width of a character in ems. The Latin letters of Chinese fonts are half an
// em wide.
func (f FontFamily) charWidth(char rune) float64 {
	switch {
	case char > unicode.MaxASCII:
		return 1
	case f == Courier:
		return 0.6
	}

	return 0.5
}

// needsPlaceholder reports whether no font can be trusted to show a character. unicode.IsGraphic
// would also exclude newly encoded characters that occur in names.
func needsPlaceholder(char rune) bool {
	return !unicode.IsSpace(char) &&
		(unicode.In(char, unicode.Co, unicode.Cc, unicode.Noncharacter_Code_Point) || char == unicode.ReplacementChar)
}

// A textCell is one position of a text.
type textCell struct {
	chars           []rune
	declaredGlyphID int // as given in the OFD file, or −1
}

// A typesetter turns one text object into a Text (GB/T 33190, 11).
type typesetter struct {
	*pageRenderer
	textRun       *Text
	font          *font            // nil unless it is embedded and readable
	glyphMatrix   Matrix           // applied to each glyph before it is positioned
	advanceMatrix Matrix           // turns a width in ems into the step to the next glyph
	cgTransforms  map[int]*xmlNode // the CGTransform elements, by the position of their first character
}

func (r *pageRenderer) drawText(n *xmlNode, state drawState) []Element {
	fontNode := r.resource("Font", n.attr("Font"))
	style := r.resolveStyle(n, state)
	fontSize := parseNumber(n.attr("Size"), 0)
	textRun := &Text{
		Matrix: state.matrix,
		Paint:  style.basePaint(),
		Family: familyOf(fontNode),
		Bold:   parseNumber(n.attr("Weight"), 400) > 500 || fontNode.boolAttr("Bold", false),
		Italic: n.boolAttr("Italic", false),
	}
	if n.boolAttr("Fill", true) {
		textRun.Paint.Fill = r.solidColor(style.findChild("FillColor"), black, state)
	}

	if n.boolAttr("Stroke", false) {
		textRun.Paint.Stroke = r.solidColor(style.findChild("StrokeColor"), black, state)
	}

	rotationFromAttr := func(name string) Matrix { return rotation(parseNumber(n.attr(name), 0) * math.Pi / 180) }
	emMatrix := scaling(fontSize*parseNumber(n.attr("HScale"), 1), fontSize)
	t := &typesetter{
		r,
		textRun,
		r.loadEmbeddedFont(fontNode),
		emMatrix.Then(rotationFromAttr("CharDirection")),
		emMatrix.Then(rotationFromAttr("ReadDirection")),
		map[int]*xmlNode{},
	}
	t.layOutGlyphs(t.readTextCodes(n))
	if len(textRun.Glyphs) == 0 {
		return nil
	}

	if fontSize <= 0 || emMatrix[0] == 0 {
		r.recordOmission(omissionMisplaced)
		return nil
	}

	if !r.pageBounds.contains(textRun.extent()) && !state.inPattern {
		r.recordOmission(omissionMisplaced)
	}

	return []Element{textRun}
}

// loadEmbeddedFont returns the font file of a font resource, or nil.
func (r *pageRenderer) loadEmbeddedFont(fontNode *xmlNode) *font {
	ref := fontNode.find("FontFile")
	if ref.trimmedText() == "" {
		return nil
	}

	file, data := r.resourceFile(ref)
	if _, seen := r.fonts[file]; !seen {
		r.fonts[file] = readFont(data, r.budget)
	}

	if r.fonts[file] == nil {
		r.recordOmission(omissionFont)
	}

	return r.fonts[file]
}

// A textCode is a TextCode element with its characters.
type textCode struct {
	*xmlNode
	chars []rune
}

// readTextCodes returns the TextCode elements of an object and fills t.cgTransforms. Some writers
// count CodePosition from the start of the object, and others from the TextCode that follows. A
// position that lies before that TextCode indicates the second convention.
func (t *typesetter) readTextCodes(n *xmlNode) (codes []textCode) {
	var pendingTransforms []*xmlNode
	codePositionOf := func(transform *xmlNode) int { return int(parseNumber(transform.attr("CodePosition"), 0)) }
	storePendingTransforms := func(offset int) {
		for _, transform := range pendingTransforms {
			t.cgTransforms[offset+codePositionOf(transform)] = transform
		}

		pendingTransforms = nil
	}

	charCount := 0
	for _, child := range n.children {
		if child.name == "CGTransform" {
			pendingTransforms = append(pendingTransforms, child)
		}

		if child.name != "TextCode" || t.budget.Charge(len(child.text), 20*budget.CostPerByte) != nil {
			continue
		}

		if len(pendingTransforms) > 0 && codePositionOf(pendingTransforms[0]) < charCount {
			storePendingTransforms(charCount)
		}

		storePendingTransforms(0)
		chars := []rune(ofd.DecodeText(child.text))
		codes = append(codes, textCode{child, chars})
		charCount += len(chars)
	}

	storePendingTransforms(0)
	return codes
}

// layOutGlyphs places the glyphs. A TextCode without X or Y inherits it from the previous TextCode.
func (t *typesetter) layOutGlyphs(codes []textCode) {
	var startX, startY float64
	charOffset := 0
	for _, code := range codes {
		cells := t.splitIntoCells(code.chars, charOffset)
		charOffset += len(code.chars)
		startX = parseNumber(code.attr("X"), startX)
		startY = parseNumber(code.attr("Y"), startY)
		dx := parseNumbers(code.attr("DeltaX"), len(cells))
		dy := parseNumbers(code.attr("DeltaY"), len(cells))
		x, y := startX, startY
		for i, c := range cells {
			if !t.chargeElement() {
				return
			}

			width := t.addCell(c, t.glyphMatrix.Then(translation(x, y)), len(dx) > 0)
			stepX, stepY := t.advanceMatrix.Apply(width, 0)
			if len(dx)+len(dy) > 0 {
				stepX = deltaAt(dx, i, true)
				stepY = deltaAt(dy, i, len(dx) == 0)
			}

			x, y = x+stepX, y+stepY
		}
	}
}

// deltaAt returns steps[i]. If the list is too short and runs along the line of text, its last step
// is repeated, so that no glyph hides another.
func deltaAt(steps []float64, i int, isAlongLine bool) float64 {
	if len(steps) == 0 || (i >= len(steps) && !isAlongLine) {
		return 0
	}

	return steps[min(i, len(steps)-1)]
}

// splitIntoCells pairs characters with the glyph IDs that the OFD file declares for them.
// charOffset is the number of the object's characters that precede chars.
func (t *typesetter) splitIntoCells(chars []rune, charOffset int) (cells []textCell) {
	for len(chars) > 0 && len(cells) <= maxElements {
		transform := t.cgTransforms[charOffset]
		charCount := min(len(chars), max(1, int(parseNumber(transform.attr("CodeCount"), 1))))
		glyphIDs := parseNumbers(transform.find("Glyphs").trimmedText(), min(maxElements, 4*charCount))
		if t.font == nil || len(glyphIDs) == 0 { // glyph IDs are meaningless unless the font is embedded
			glyphIDs = []float64{-1}
			charCount = 1
		}

		for i, glyphID := range glyphIDs {
			cellChars := chars[min(i, charCount):min(i+1, charCount)]
			if i == len(glyphIDs)-1 {
				cellChars = chars[min(i, charCount):charCount]
			}

			cells = append(cells, textCell{cellChars, int(glyphID)})
		}

		chars = chars[charCount:]
		charOffset += charCount
	}

	return cells
}

// addCell adds a cell to the run and returns its width in ems. Where the embedded font has nothing
// to show, the viewer's font shows the characters. hasDeltas says that the file gives the steps
// between glyphs.
func (t *typesetter) addCell(cell textCell, matrix Matrix, hasDeltas bool) (width float64) {
	firstChar := ' '
	if len(cell.chars) > 0 {
		firstChar = cell.chars[0]
	}

	fontGlyphIndex := t.font.lookupGlyph(cell.declaredGlyphID, firstChar)
	if outline := t.font.outline(fontGlyphIndex); outline != nil {
		if t.textRun.Italic {
			matrix = Matrix{1, 0, -0.2, 1, 0, 0}.Then(matrix)
		}

		width = cmp.Or(t.font.advance(fontGlyphIndex), t.textRun.Family.charWidth(firstChar))
		t.textRun.Glyphs = append(
			t.textRun.Glyphs,
			Glyph{Chars: string(cell.chars), Matrix: matrix, Outline: outline, Width: width},
		)
		t.chargeSegments(len(outline))
		return width
	}

	for i, char := range cell.chars {
		if i > 0 && !t.chargeElement() {
			break
		}

		if needsPlaceholder(char) {
			t.recordOmission(omissionPrivateChar)
			t.chargeSegments(maxPlaceholderSegments)
		} else if cell.declaredGlyphID >= 0 && !unicode.IsSpace(char) {
			t.recordOmission(omissionFont)
		}

		g := Glyph{
			Chars:  string(char),
			Matrix: translation(width, 0).Then(matrix),
			Width:  t.textRun.Family.charWidth(char),
		}
		width += g.Width
		if hasDeltas && t.textRun.Family > Courier { // the steps are those of a proportional font
			g.Width = 1
		}

		t.textRun.Glyphs = append(t.textRun.Glyphs, g)
	}

	return width
}
