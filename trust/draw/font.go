package draw

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"

	"golang.org/x/image/font/sfnt"
	"golang.org/x/image/math/fixed"

	"github.com/hutong-project/hutong/trust/budget"
)

var bigEndian = binary.BigEndian

// Limits on one glyph. A Chinese glyph has about a hundred segments in a few hundred bytes.
const (
	maxGlyphSegments     = 8192
	maxTrueTypeReadBytes = 16 << 10  // two bytes can produce 256 points
	maxCFFReadBytes      = 512 << 10 // the rest of a routine is read again after each call
)

// A meteredReader reads a font file and charges the budget for each read. The parts of a glyph can
// refer to each other, so that a few bytes take hours to load. Package sfnt does not limit this,
// but it reads each part again on every use.
type meteredReader struct {
	data                        *bytes.Reader
	budget                      *budget.Budget
	maxBytesPerGlyph, bytesLeft int
}

func (m *meteredReader) ReadAt(p []byte, offset int64) (int, error) {
	const readOverhead = 16 // charged for each read in addition to its bytes
	if m.bytesLeft -= readOverhead + len(p); m.bytesLeft < 0 {
		return 0, errors.New("the glyph is too large")
	}

	if err := m.budget.Charge(readOverhead+len(p), budget.CostPerByte); err != nil {
		return 0, err
	}

	return m.data.ReadAt(p, offset)
}

// A font is an embedded font.
type font struct {
	*sfnt.Font
	buffer      sfnt.Buffer
	reader      *meteredReader
	glyphByCID  map[int]int // for a CID-keyed CFF font, where a file's glyph numbers are CIDs
	hmtxEntries []byte      // the full entries of hmtx
	outlines    map[sfnt.GlyphIndex]Path
}

// lookupGlyph returns the font's index of the glyph that the OFD file calls declaredGlyphID or, if
// that ID is negative, of the glyph for char. It returns 0 if there is none.
func (f *font) lookupGlyph(declaredGlyphID int, char rune) sfnt.GlyphIndex {
	switch {
	case f == nil || declaredGlyphID > 0xffff:
		return 0
	case declaredGlyphID < 0:
		f.reader.bytesLeft = f.reader.maxBytesPerGlyph
		index, _ := f.GlyphIndex(&f.buffer, char)
		return index
	case f.glyphByCID != nil:
		return sfnt.GlyphIndex(f.glyphByCID[declaredGlyphID])
	}

	return sfnt.GlyphIndex(declaredGlyphID)
}

// advance returns the width of a glyph in ems, or 0 if the font does not say.
func (f *font) advance(index sfnt.GlyphIndex) float64 {
	if len(f.hmtxEntries) < 4 {
		return 0
	}

	return float64(
		bigEndian.Uint16(f.hmtxEntries[min(4*int(index), len(f.hmtxEntries)&^3-4):]),
	) / float64(
		f.UnitsPerEm(),
	)
}

// outline returns a glyph in ems. It is nil for glyph 0, which stands for a missing character, and
// for an empty or broken one.
func (f *font) outline(index sfnt.GlyphIndex) (p Path) {
	if index == 0 {
		return nil
	}

	if cachedOutline, ok := f.outlines[index]; ok {
		return cachedOutline
	}

	f.reader.bytesLeft = f.reader.maxBytesPerGlyph
	unitsPerEm := float64(f.UnitsPerEm())
	segments, err := f.LoadGlyph(&f.buffer, index, fixed.Int26_6(unitsPerEm), nil)
	if err != nil && f.reader.bytesLeft < 0 { // LoadGlyph may have produced a million points before it was stopped
		_ = f.reader.budget.Charge(1, budget.Second/10) // RenderPage returns the budget's error
	}

	if f.reader.budget.Charge(len(segments), budget.CostPerElement/2) != nil || len(segments) > maxGlyphSegments {
		segments = nil
	}

	for _, segment := range segments {
		coords := make([]float64, 0, 6)
		for _, point := range segment.Args {
			coords = append(coords, float64(point.X)/unitsPerEm, float64(point.Y)/unitsPerEm)
		}

		switch {
		case segment.Op == sfnt.SegmentOpMoveTo:
			p = append(p, Segment{Move, coords[:2]})
		case len(p) == 0: // a contour of one point, as in some spaces
		case segment.Op == sfnt.SegmentOpLineTo:
			p = append(p, Segment{Line, coords[:2]})
		case segment.Op == sfnt.SegmentOpQuadTo:
			p = p.appendQuadratic(coords)
		default:
			p = append(p, Segment{Curve, coords})
		}
	}

	if e := p.extent(identity); e.right <= e.left || e.bottom <= e.top {
		p = nil
	}

	f.outlines[index] = p
	return p
}

// readFont returns nil unless data is a TrueType, OpenType or bare CFF font. It keeps the outlines
// and replaces the other tables, which the subsets in real files omit or get wrong.
func readFont(data []byte, b *budget.Budget) *font {
	// Charge for the maximum number of glyphs, because a few bytes can name them all.
	if len(data) < 12 || b.Charge(len(data), 2*budget.CostPerScannedPixel) != nil ||
		b.Charge(0x10000, budget.CostPerByte) != nil {
		return nil
	}

	f := &font{
		reader:   &meteredReader{budget: b, maxBytesPerGlyph: maxTrueTypeReadBytes},
		outlines: map[sfnt.GlyphIndex]Path{},
	}
	tables := readSFNTTables(data)
	if data[0] == 1 { // the version of CFF
		var glyphCount int
		glyphCount, f.glyphByCID = readCFFGlyphs(data)
		if b.Charge(len(f.glyphByCID), 5*budget.CostPerByte) != nil {
			return nil
		}

		tables = map[string][]byte{
			"CFF ": data,
			"head": newFontTable(54, map[int]int{18: 1000}),
			"maxp": newFontTable(6, map[int]int{2: 0x5000, 4: glyphCount}),
		}
	}

	if len(tables["maxp"]) < 6 {
		return nil
	}

	if tables["CFF "] != nil {
		f.reader.maxBytesPerGlyph = maxCFFReadBytes
	}

	hhea := tables["hhea"]
	hmtx := tables["hmtx"]
	if len(hhea) >= 36 {
		f.hmtxEntries = hmtx[:min(len(hmtx), 4*int(bigEndian.Uint16(hhea[34:])))]
	}

	tables["hhea"] = newFontTable(36, map[int]int{34: 1})
	tables["post"] = newFontTable(32, map[int]int{0: 3})
	tables["hmtx"] = make([]byte, 2+2*int(bigEndian.Uint16(tables["maxp"][4:])))
	emptyCmap := newFontTable(
		36,
		map[int]int{2: 1, 4: 3, 6: 1, 10: 12, 12: 4, 14: 24, 18: 2, 26: 0xffff, 30: 0xffff, 32: 1},
	)
	for _, cmap := range [][]byte{tables["cmap"], emptyCmap} {
		tables["cmap"] = cmap
		var err error
		f.reader.data = bytes.NewReader(encodeSFNT(tables))
		f.reader.bytesLeft = math.MaxInt
		if f.Font, err = sfnt.ParseReaderAt(f.reader); err == nil {
			return f
		}
	}

	return nil
}

// readSFNTTables returns the tables of an SFNT file that drawing needs.
func readSFNTTables(data []byte) map[string][]byte {
	tables := map[string][]byte{}
	for i, entry := 0, data[12:]; i < int(bigEndian.Uint16(data[4:])) && len(entry) >= 16; i, entry = i+1, entry[16:] {
		tag := string(entry[:4])
		offset := int64(bigEndian.Uint32(entry[8:]))
		size := int64(bigEndian.Uint32(entry[12:]))
		if slices.Contains([]string{"CFF ", "cmap", "glyf", "head", "hhea", "hmtx", "loca", "maxp"}, tag) &&
			offset <= int64(len(data)) {
			tables[tag] = data[offset:min(offset+size, int64(len(data)))]
		}
	}

	return tables
}

// encodeSFNT reverses readSFNTTables.
func encodeSFNT(tables map[string][]byte) []byte {
	file := newFontTable(12+16*len(tables), map[int]int{0: 1, 4: len(tables)})
	if tables["CFF "] != nil {
		copy(file, "OTTO")
	}

	for i, tag := range slices.Sorted(maps.Keys(tables)) {
		entry := file[12+16*i:]
		copy(entry, tag)
		bigEndian.PutUint32(entry[8:], uint32(len(file)))
		bigEndian.PutUint32(entry[12:], uint32(len(tables[tag])))
		file = append(append(file, tables[tag]...), make([]byte, -len(tables[tag])&3)...)
	}

	return file
}

// newFontTable returns size bytes with 16-bit values at the given offsets.
func newFontTable(size int, values map[int]int) []byte {
	b := make([]byte, size)
	for offset, v := range values {
		bigEndian.PutUint16(b[offset:], uint16(v))
	}

	return b
}
