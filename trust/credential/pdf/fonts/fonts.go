// Package fonts embeds in a PDF the glyphs that its text uses (ISO 32000-2, 9.7 and 9.9).
//
// A copy of a licence must show the holder's name on any viewer, but Chinese names use rare
// characters that few fonts have, and a whole Chinese font is too large to embed. The package takes
// the needed outlines from several TrueType and OpenType files and writes them as one new font. A
// character that no file has becomes a visible box with its code point, because omitting it would
// turn the name into a different name.
//
// It does not shape, kern or hint. It trusts the font files: they are the operator's, never a
// document's.
package fonts

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/sfnt"
	"golang.org/x/image/math/fixed"
)

// unitsPerEm is the number of glyph units in one em, as PDF expects it.
const unitsPerEm = 1000

// A Set is a list of fonts. The first that has a character supplies its glyph, and a built-in Latin
// font comes last. A nil Set has only that font. A Set is safe for concurrent use.
type Set struct{ faces []*sfnt.Font }

var latinFont = sync.OnceValue(func() *sfnt.Font {
	f, _ := sfnt.Parse(goregular.TTF) // cannot fail: the data is constant, and TestLatin parses it
	return f
})

// New parses the contents of .ttf, .otf and .ttc files, which the caller must not change
// afterwards. From a collection it takes the font for simplified Chinese, or else the first font.
// The error gives the position, starting at 1, of the file that cannot be read.
func New(files ...[]byte) (*Set, error) {
	s := new(Set)
	for i, file := range files {
		face, err := parseFont(file)
		if err != nil {
			return nil, fmt.Errorf("reading font %d: %w", i+1, err)
		}

		s.faces = append(s.faces, face)
	}

	return s, nil
}

// parseFont parses a font file. In a collection it prefers a family such as "Noto Serif CJK SC",
// because that collection starts with the Japanese font, in which 直 and 骨 have different strokes.
func parseFont(file []byte) (*sfnt.Font, error) {
	collection, err := sfnt.ParseCollection(file)
	if err != nil {
		return nil, err
	}

	for i := range collection.NumFonts() {
		if face, err := collection.Font(i); err == nil {
			family, _ := face.Name(nil, sfnt.NameIDFamily) // a font without a name is not preferred
			if words := strings.Fields(family); slices.Contains(words, "SC") || slices.Contains(words, "CN") {
				return face, nil
			}
		}
	}

	if face, err := collection.Font(0); err == nil {
		return face, nil
	}

	return sfnt.Parse(alignTables(file))
}

// alignTables returns the first font of a collection with every table at a multiple of four bytes.
// Package sfnt requires this alignment, which the WenQuanYi and Arphic collections do not have.
// Anything else is returned as it is.
func alignTables(file []byte) []byte {
	// Sizes in bytes of the parts of a table directory (ISO/IEC 14496-22, 4.5).
	const (
		headerSize = 12
		recordSize = 16
	)
	readUint32 := binary.BigEndian.Uint32
	if len(file) < 16 || string(file[:4]) != "ttcf" || uint64(readUint32(file[12:]))+headerSize > uint64(len(file)) {
		return file
	}

	directory := file[readUint32(file[12:]):]
	directorySize := headerSize + recordSize*int(binary.BigEndian.Uint16(directory[4:]))
	if directorySize > len(directory) {
		return file
	}

	out := slices.Clone(directory[:directorySize])
	for pos := headerSize; pos < directorySize; pos += recordSize {
		offset := uint64(readUint32(out[pos+8:]))
		length := uint64(readUint32(out[pos+12:]))
		if offset+length > uint64(len(file)) || len(out) > 2*len(file) {
			return file
		}

		out = append(out, make([]byte, -len(out)&3)...)
		binary.BigEndian.PutUint32(out[pos+8:], uint32(len(out)))
		out = append(out, file[offset:offset+length]...)
	}

	return out
}

// A glyphShape is a glyph in glyph units. The y axis points down, as in package sfnt.
type glyphShape struct {
	outline sfnt.Segments
	advance int
}

// HasGlyph reports whether r would be drawn as itself, and not as a box.
func (s *Set) HasGlyph(r rune) bool {
	_, found := s.findShape(r)
	return found
}

func (s *Set) findShape(r rune) (glyphShape, bool) {
	if unicode.In(r, unicode.Variation_Selector, unicode.Join_Control) ||
		r == '\u200b' ||
		r == '\u2060' ||
		r == '\ufeff' {
		return glyphShape{}, true // these characters are invisible
	}

	if s != nil {
		for _, face := range s.faces {
			if glyph, ok := loadShape(face, r, unitsPerEm); ok {
				return glyph, true
			}
		}
	}

	switch {
	case r == '\u3000':
		return glyphShape{advance: unitsPerEm}, true
	case unicode.IsSpace(r):
		return loadShape(latinFont(), ' ', unitsPerEm)
	case unicode.Is(unicode.Co, r): // the Latin font's private characters are not the document's
		return glyphShape{}, false
	}

	return loadShape(latinFont(), r, unitsPerEm)
}

// loadShape returns the glyph of r, scaled so that one em has size units. Some fonts map characters
// to empty glyphs; those count as absent.
func loadShape(face *sfnt.Font, r rune, size fixed.Int26_6) (glyphShape, bool) {
	var b sfnt.Buffer
	index, err := face.GlyphIndex(&b, r)
	if err != nil || index == 0 {
		return glyphShape{}, false
	}

	advance, err := face.GlyphAdvance(&b, index, size, font.HintingNone)
	if err != nil {
		return glyphShape{}, false
	}

	outline, err := face.LoadGlyph(&b, index, size, nil)
	if err != nil || (len(outline) == 0 && !unicode.IsSpace(r)) {
		return glyphShape{}, false
	}

	return glyphShape{outline, int(advance)}, true
}

// placeholderShape returns a frame with the hexadecimal digits in two rows. An empty text gives an
// empty frame.
func placeholderShape(digits string) glyphShape {
	const (
		digitSize  = 400
		pitch      = 250
		lineHeight = 370
	)
	var outline sfnt.Segments
	for _, corners := range [][4][2]fixed.Int26_6{ // the inner rectangle runs the other way, which cuts the hole
		{{40, 100}, {960, 100}, {960, -860}, {40, -860}},
		{{80, 60}, {80, -820}, {920, -820}, {920, 60}},
	} {
		op := sfnt.SegmentOpMoveTo
		for _, c := range corners {
			outline = append(outline, sfnt.Segment{Op: op, Args: [3]fixed.Point26_6{{X: c[0], Y: c[1]}}})
			op = sfnt.SegmentOpLineTo
		}
	}

	columns := (len(digits) + 1) / 2
	for i, r := range digits {
		digit, _ := loadShape(latinFont(), r, digitSize)
		origin := fixed.Point26_6{
			X: fixed.Int26_6((unitsPerEm-columns*pitch)/2 + i%columns*pitch + (pitch-digit.advance)/2),
			Y: fixed.Int26_6(-420 + i/columns*lineHeight),
		}
		for _, segment := range digit.outline {
			for j := range segment.Args {
				segment.Args[j] = segment.Args[j].Add(origin)
			}

			outline = append(outline, segment)
		}
	}

	return glyphShape{outline, unitsPerEm}
}
