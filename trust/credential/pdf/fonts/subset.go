package fonts

import (
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
)

// ObjectCount is the number of objects that Subset.Objects returns.
const ObjectCount = 5

// A Glyph is a character's place in a Subset.
type Glyph struct {
	Code    uint16  // written as two big-endian bytes in a string of the content stream
	Advance float64 // in em
}

// A Subset collects the glyphs of one PDF. It is not safe for concurrent use.
type Subset struct {
	set                    *Set
	codesByRune            map[rune]uint16
	widenedCodes           map[Glyph]uint16 // by the original's code and the new advance
	runes                  []rune           // by code; code 0 stands for no character
	shapes                 []glyphShape     // by code
	missingRunes           []rune
	unreportedMissingRunes map[rune]bool // characters without a glyph that are not yet in missingRunes
}

// NewSubset returns an empty Subset.
func (s *Set) NewSubset() *Subset {
	return &Subset{
		set:                    s,
		codesByRune:            map[rune]uint16{},
		widenedCodes:           map[Glyph]uint16{},
		unreportedMissingRunes: map[rune]bool{},
		runes:                  []rune{0},
		shapes:                 []glyphShape{placeholderShape("")},
	}
}

// AddGlyph adds r to the subset. If no font has r, its glyph is a box of one em with the code
// point; copied text still has r itself. A font has at most 65,535 glyphs, so additional characters
// share an empty box.
func (s *Subset) AddGlyph(r rune) Glyph {
	g := s.AddInvisibleGlyph(r)
	if s.unreportedMissingRunes[r] {
		delete(s.unreportedMissingRunes, r)
		s.missingRunes = append(s.missingRunes, r)
	}

	return g
}

// AddInvisibleGlyph is like AddGlyph, but for text that is only searched and copied. Nobody sees
// its boxes, so MissingRunes omits them.
func (s *Subset) AddInvisibleGlyph(r rune) Glyph {
	code, ok := s.codesByRune[r]
	if !ok {
		code = s.allocateCode(r)
		s.codesByRune[r] = code
	}

	return Glyph{code, float64(s.shapes[code].advance) / unitsPerEm}
}

// WidenGlyph returns a glyph that looks like g and has nearly the given advance, or g if g is
// already wide enough. A viewer copies the gap after a narrow glyph as a space, unless the glyph's
// own advance fills it.
func (s *Subset) WidenGlyph(g Glyph, advance float64) Glyph {
	const step = unitsPerEm / 20 // viewers ignore gaps below a tenth of an em
	units := int(math.Round(min(advance, 2)*unitsPerEm)) / step * step
	if advance = float64(units) / unitsPerEm; advance <= g.Advance || g.Code == 0 {
		return g
	}

	code, ok := s.widenedCodes[Glyph{g.Code, advance}]
	if !ok {
		if len(s.shapes) >= math.MaxUint16/2 { // the remaining codes are reserved for characters
			return g
		}

		code = uint16(len(s.shapes))
		s.runes = append(s.runes, s.runes[g.Code])
		s.shapes = append(s.shapes, glyphShape{s.shapes[g.Code].outline, units})
		s.widenedCodes[Glyph{g.Code, advance}] = code
	}

	return Glyph{code, advance}
}

func (s *Subset) allocateCode(r rune) uint16 {
	if len(s.shapes) == math.MaxUint16 {
		s.unreportedMissingRunes[r] = true
		return 0
	}

	glyph, found := s.set.findShape(r)
	if !found {
		glyph = placeholderShape(fmt.Sprintf("%04X", r))
		s.unreportedMissingRunes[r] = true
	}

	s.runes = append(s.runes, r)
	s.shapes = append(s.shapes, glyph)
	return uint16(len(s.shapes) - 1)
}

// MissingRunes returns the characters that became boxes, in the order of their first use. They may
// be part of a name, so do not log them.
func (s *Subset) MissingRunes() []rune { return slices.Clone(s.missingRunes) }

// Objects returns the font as ObjectCount objects, numbered from firstObjectNumber. A page's
// resources refer to object firstObjectNumber.
func (s *Subset) Objects(firstObjectNumber int) pdfbuild.Objects {
	name := s.tag() + "+Hutong"
	var widths strings.Builder
	for _, glyph := range s.shapes {
		fmt.Fprintf(&widths, "%d ", glyph.advance)
	}

	return pdfbuild.Objects{
		firstObjectNumber: fmt.Sprintf("<</Type/Font/Subtype/Type0/BaseFont/%s/Encoding/Identity-H/DescendantFonts[%d 0 R]/ToUnicode %d 0 R>>",
			name, firstObjectNumber+1, firstObjectNumber+4),
		firstObjectNumber + 1: fmt.Sprintf(
			"<</Type/Font/Subtype/CIDFontType0/BaseFont/%s/CIDSystemInfo<</Registry(Adobe)/Ordering(Identity)/Supplement 0>>"+
				"/FontDescriptor %d 0 R/W[0[%s]]>>",
			name,
			firstObjectNumber+2,
			&widths,
		),
		firstObjectNumber + 2: fmt.Sprintf(
			"<</Type/FontDescriptor/FontName/%s/Flags 4/FontBBox%v/ItalicAngle 0/Ascent 880/Descent -120/CapHeight 730/StemV 80"+
				"/FontFile3 %d 0 R>>",
			name,
			boundingBox(s.shapes),
			firstObjectNumber+3,
		),
		firstObjectNumber + 3: pdfbuild.DeflatedStream("/Subtype/CIDFontType0C", encodeCFF(name, s.shapes)),
		firstObjectNumber + 4: pdfbuild.DeflatedStream("", s.encodeToUnicodeCMap()),
	}
}

// tag returns the six capitals that mark a subset and tell it from others (9.9.2). Tools that merge
// files rely on them.
func (s *Subset) tag() string {
	var letters [6]byte
	for i, sum := 0, crc32.ChecksumIEEE([]byte(string(s.runes))); i < len(letters); i, sum = i+1, sum/26 {
		letters[i] = 'A' + byte(sum%26)
	}

	return string(letters[:])
}

// encodeToUnicodeCMap returns the map by which viewers search and copy text (9.10.3).
func (s *Subset) encodeToUnicodeCMap() []byte {
	const maxBlockEntries = 100 // entries; Adobe Technical Note 5014
	b := []byte("/CIDInit /ProcSet findresource begin\n12 dict begin\nbegincmap\n" +
		"/CIDSystemInfo << /Registry (Adobe) /Ordering (UCS) /Supplement 0 >> def\n/CMapName /Adobe-Identity-UCS def\n/CMapType 2 def\n" +
		"1 begincodespacerange\n<0000> <FFFF>\nendcodespacerange\n")
	code := 0
	for block := range slices.Chunk(s.runes[1:], maxBlockEntries) {
		b = fmt.Appendf(b, "%d beginbfchar\n", len(block))
		for _, r := range block {
			code++
			b = fmt.Appendf(b, "<%04X> <%s>\n", code, pdfbuild.HexUTF16(string(r)))
		}

		b = append(b, "endbfchar\n"...)
	}

	return append(b, "endcmap\nCMapName currentdict /CMap defineresource pop\nend\nend\n"...)
}

// boundingBox returns the left, lower, right and upper edge of all shapes, with the y axis up.
func boundingBox(shapes []glyphShape) (box [4]int) {
	for _, s := range shapes {
		r := s.outline.Bounds()
		box = [4]int{
			min(box[0], int(r.Min.X)),
			min(box[1], -int(r.Max.Y)),
			max(box[2], int(r.Max.X)),
			max(box[3], -int(r.Min.Y)),
		}
	}

	return box
}
