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
	Code    uint16  // a string of the content stream has it as two bytes, the high one first
	Advance float64 // in em
}

// A Subset collects the glyphs of one PDF. It is not safe for concurrent use.
type Subset struct {
	set     *Set
	codes   map[rune]uint16
	widened map[Glyph]uint16 // by the original's code and the new advance
	runes   []rune           // by code; code 0 stands for no character
	shapes  []shape          // by code
	missing []rune
	unshown map[rune]bool // boxes that are not yet in missing
}

// Subset returns an empty Subset.
func (s *Set) Subset() *Subset {
	return &Subset{
		set:     s,
		codes:   map[rune]uint16{},
		widened: map[Glyph]uint16{},
		unshown: map[rune]bool{},
		runes:   []rune{0},
		shapes:  []shape{standIn("")},
	}
}

// Glyph adds r to the subset. If no font has r, its glyph is a box of one em with the code point;
// copied text still has r itself. A font has at most 65,535 glyphs, so further characters share an
// empty box.
func (u *Subset) Glyph(r rune) Glyph {
	g := u.Invisible(r)
	if u.unshown[r] {
		delete(u.unshown, r)
		u.missing = append(u.missing, r)
	}

	return g
}

// Invisible is Glyph for text that is only searched and copied. Nobody sees its boxes, so Missing
// leaves them out.
func (u *Subset) Invisible(r rune) Glyph {
	code, known := u.codes[r]
	if !known {
		code = u.add(r)
		u.codes[r] = code
	}

	return Glyph{code, float64(u.shapes[code].advance) / em}
}

// Widened returns a glyph that looks like g and has nearly the given advance, or g if that is as wide.
// A viewer copies the gap after a narrow glyph as a space, unless the glyph's own advance fills it.
func (u *Subset) Widened(g Glyph, advance float64) Glyph {
	const step = em / 20 // viewers ignore gaps below a tenth of an em
	units := int(math.Round(min(advance, 2)*em)) / step * step
	if advance = float64(units) / em; advance <= g.Advance || g.Code == 0 {
		return g
	}

	code, known := u.widened[Glyph{g.Code, advance}]
	if !known {
		if len(u.shapes) >= math.MaxUint16/2 { // the rest is for characters
			return g
		}

		code = uint16(len(u.shapes))
		u.runes = append(u.runes, u.runes[g.Code])
		u.shapes = append(u.shapes, shape{u.shapes[g.Code].outline, units})
		u.widened[Glyph{g.Code, advance}] = code
	}

	return Glyph{code, advance}
}

func (u *Subset) add(r rune) uint16 {
	if len(u.shapes) == math.MaxUint16 {
		u.unshown[r] = true
		return 0
	}

	glyph, found := u.set.shape(r)
	if !found {
		glyph = standIn(fmt.Sprintf("%04X", r))
		u.unshown[r] = true
	}

	u.runes = append(u.runes, r)
	u.shapes = append(u.shapes, glyph)
	return uint16(len(u.shapes) - 1)
}

// Missing returns the characters that became boxes, in the order of their first use. They may be
// part of a name, so do not log them.
func (u *Subset) Missing() []rune { return slices.Clone(u.missing) }

// Objects returns the font as the ObjectCount objects from first on. A page's resources name object
// first.
func (u *Subset) Objects(first int) pdfbuild.Objects {
	name := u.tag() + "+Hutong"
	var widths strings.Builder
	for _, s := range u.shapes {
		fmt.Fprintf(&widths, "%d ", s.advance)
	}

	return pdfbuild.Objects{
		first: fmt.Sprintf(
			"<</Type/Font/Subtype/Type0/BaseFont/%s/Encoding/Identity-H/DescendantFonts[%d 0 R]/ToUnicode %d 0 R>>",
			name, first+1, first+4,
		),
		first + 1: fmt.Sprintf(
			"<</Type/Font/Subtype/CIDFontType0/BaseFont/%s/CIDSystemInfo<</Registry(Adobe)/Ordering(Identity)/Supplement 0>>"+
				"/FontDescriptor %d 0 R/W[0[%s]]>>",
			name,
			first+2,
			&widths,
		),
		first + 2: fmt.Sprintf(
			"<</Type/FontDescriptor/FontName/%s/Flags 4/FontBBox%v/ItalicAngle 0/Ascent 880/Descent -120/CapHeight 730/StemV 80"+
				"/FontFile3 %d 0 R>>",
			name,
			bounds(u.shapes),
			first+3,
		),
		first + 3: pdfbuild.Deflated("/Subtype/CIDFontType0C", compactFont(name, u.shapes)),
		first + 4: pdfbuild.Deflated("", u.toUnicode()),
	}
}

// tag returns the six capitals that mark a subset and tell it from others (9.9.2). Tools that merge
// files rely on them.
func (u *Subset) tag() string {
	var letters [6]byte
	for i, sum := 0, crc32.ChecksumIEEE([]byte(string(u.runes))); i < len(letters); i, sum = i+1, sum/26 {
		letters[i] = 'A' + byte(sum%26)
	}

	return string(letters[:])
}

// toUnicode returns the map by which viewers search and copy text (9.10.3).
func (u *Subset) toUnicode() []byte {
	const maxBlock = 100 // entries; Adobe Technical Note 5014
	b := []byte("/CIDInit /ProcSet findresource begin\n12 dict begin\nbegincmap\n" +
		"/CIDSystemInfo << /Registry (Adobe) /Ordering (UCS) /Supplement 0 >> def\n/CMapName /Adobe-Identity-UCS def\n/CMapType 2 def\n" +
		"1 begincodespacerange\n<0000> <FFFF>\nendcodespacerange\n")
	code := 0
	for block := range slices.Chunk(u.runes[1:], maxBlock) {
		b = fmt.Appendf(b, "%d beginbfchar\n", len(block))
		for _, r := range block {
			code++
			b = fmt.Appendf(b, "<%04X> <%s>\n", code, pdfbuild.Text(string(r)))
		}

		b = append(b, "endbfchar\n"...)
	}

	return append(b, "endcmap\nCMapName currentdict /CMap defineresource pop\nend\nend\n"...)
}

// bounds returns the left, lower, right and upper edge of all shapes, with the y axis up.
func bounds(shapes []shape) (box [4]int) {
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
