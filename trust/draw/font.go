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

var be = binary.BigEndian

// Limits of one glyph. A Chinese one has about a hundred segments in some hundred bytes.
const (
	maxGlyphSegments = 8192
	maxTrueTypeRead  = 16 << 10  // bytes; two of them can give 256 points
	maxCFFRead       = 512 << 10 // bytes; the rest of a routine is read again after each call
)

// A meter is a font file that charges for each read. The parts of a glyph can name each other, so that
// a few bytes take hours to load. Package sfnt sets no limit to that, but it reads each part anew.
type meter struct {
	data           *bytes.Reader
	budget         *budget.Budget
	perGlyph, left int // bytes
}

func (m *meter) ReadAt(p []byte, offset int64) (int, error) {
	const call = 16 // what a read counts beside its bytes
	if m.left -= call + len(p); m.left < 0 {
		return 0, errors.New("the glyph is too large")
	}

	if err := m.budget.Charge(call+len(p), budget.Byte); err != nil {
		return 0, err
	}

	return m.data.ReadAt(p, offset)
}

// A font is an embedded font.
type font struct {
	*sfnt.Font
	buffer   sfnt.Buffer
	file     *meter
	byCID    map[int]int // for a CID-keyed CFF font, where a file's glyph numbers are CIDs
	metrics  []byte      // the full entries of hmtx
	outlines map[sfnt.GlyphIndex]Path
}

// index returns the glyph with this number in the file or, if that is negative, for this character.
// It is 0 if there is none.
func (f *font) index(number int, char rune) sfnt.GlyphIndex {
	switch {
	case f == nil || number > 0xffff:
		return 0
	case number < 0:
		f.file.left = f.file.perGlyph
		index, _ := f.GlyphIndex(&f.buffer, char)
		return index
	case f.byCID != nil:
		return sfnt.GlyphIndex(f.byCID[number])
	}

	return sfnt.GlyphIndex(number)
}

// advance returns the width of a glyph in ems, or 0 if the font does not say.
func (f *font) advance(index sfnt.GlyphIndex) float64 {
	if len(f.metrics) < 4 {
		return 0
	}

	return float64(be.Uint16(f.metrics[min(4*int(index), len(f.metrics)&^3-4):])) / float64(f.UnitsPerEm())
}

// outline returns a glyph in ems. It is nil for glyph 0, which stands for a missing character, and
// for an empty or broken one.
func (f *font) outline(index sfnt.GlyphIndex) (p Path) {
	if index == 0 {
		return nil
	}

	if known, seen := f.outlines[index]; seen {
		return known
	}

	f.file.left = f.file.perGlyph
	em := float64(f.UnitsPerEm())
	segments, err := f.LoadGlyph(&f.buffer, index, fixed.Int26_6(em), nil)
	if err != nil && f.file.left < 0 { // it may have made a million points before it was stopped
		_ = f.file.budget.Charge(1, budget.Second/10) // Page returns the budget's error
	}

	if f.file.budget.Charge(len(segments), budget.Element/2) != nil || len(segments) > maxGlyphSegments {
		segments = nil
	}

	for _, s := range segments {
		v := make([]float64, 0, 6)
		for _, point := range s.Args {
			v = append(v, float64(point.X)/em, float64(point.Y)/em)
		}

		switch {
		case s.Op == sfnt.SegmentOpMoveTo:
			p = append(p, Segment{Move, v[:2]})
		case len(p) == 0: // a contour of one point, as in some spaces
		case s.Op == sfnt.SegmentOpLineTo:
			p = append(p, Segment{Line, v[:2]})
		case s.Op == sfnt.SegmentOpQuadTo:
			p = p.quadratic(v)
		default:
			p = append(p, Segment{Curve, v})
		}
	}

	if e := p.extent(identity); e.right <= e.left || e.bottom <= e.top {
		p = nil
	}

	f.outlines[index] = p
	return p
}

// readFont returns nil unless data is a TrueType, OpenType or bare CFF font. It keeps the outlines
// and replaces the other tables, which the subsets in real files lack or get wrong.
func readFont(data []byte, b *budget.Budget) *font {
	// a few bytes can name every glyph
	if len(data) < 12 || b.Charge(len(data), 2*budget.PixelScan) != nil || b.Charge(0x10000, budget.Byte) != nil {
		return nil
	}

	f := &font{file: &meter{budget: b, perGlyph: maxTrueTypeRead}, outlines: map[sfnt.GlyphIndex]Path{}}
	tables := readTables(data)
	if data[0] == 1 { // the version of CFF
		var count int
		count, f.byCID = cffGlyphs(data)
		if b.Charge(len(f.byCID), 5*budget.Byte) != nil {
			return nil
		}

		tables = map[string][]byte{
			"CFF ": data,
			"head": table(54, map[int]int{18: 1000}),
			"maxp": table(6, map[int]int{2: 0x5000, 4: count}),
		}
	}

	if len(tables["maxp"]) < 6 {
		return nil
	}

	if tables["CFF "] != nil {
		f.file.perGlyph = maxCFFRead
	}

	hhea := tables["hhea"]
	hmtx := tables["hmtx"]
	if len(hhea) >= 36 {
		f.metrics = hmtx[:min(len(hmtx), 4*int(be.Uint16(hhea[34:])))]
	}

	tables["hhea"] = table(36, map[int]int{34: 1})
	tables["post"] = table(32, map[int]int{0: 3})
	tables["hmtx"] = make([]byte, 2+2*int(be.Uint16(tables["maxp"][4:])))
	emptyMap := table(36, map[int]int{2: 1, 4: 3, 6: 1, 10: 12, 12: 4, 14: 24, 18: 2, 26: 0xffff, 30: 0xffff, 32: 1})
	for _, cmap := range [][]byte{tables["cmap"], emptyMap} {
		tables["cmap"] = cmap
		var err error
		f.file.data = bytes.NewReader(joinTables(tables))
		f.file.left = math.MaxInt
		if f.Font, err = sfnt.ParseReaderAt(f.file); err == nil {
			return f
		}
	}

	return nil
}

// readTables returns the tables of an SFNT file that drawing needs.
func readTables(data []byte) map[string][]byte {
	tables := map[string][]byte{}
	for i, entry := 0, data[12:]; i < int(be.Uint16(data[4:])) && len(entry) >= 16; i, entry = i+1, entry[16:] {
		tag := string(entry[:4])
		from := int64(be.Uint32(entry[8:]))
		size := int64(be.Uint32(entry[12:]))
		if slices.Contains([]string{"CFF ", "cmap", "glyf", "head", "hhea", "hmtx", "loca", "maxp"}, tag) &&
			from <= int64(len(data)) {
			tables[tag] = data[from:min(from+size, int64(len(data)))]
		}
	}

	return tables
}

// joinTables reverses readTables.
func joinTables(tables map[string][]byte) []byte {
	file := table(12+16*len(tables), map[int]int{0: 1, 4: len(tables)})
	if tables["CFF "] != nil {
		copy(file, "OTTO")
	}

	for i, tag := range slices.Sorted(maps.Keys(tables)) {
		entry := file[12+16*i:]
		copy(entry, tag)
		be.PutUint32(entry[8:], uint32(len(file)))
		be.PutUint32(entry[12:], uint32(len(tables[tag])))
		file = append(append(file, tables[tag]...), make([]byte, -len(tables[tag])&3)...)
	}

	return file
}

// table returns size bytes with 16-bit values at the given offsets.
func table(size int, values map[int]int) []byte {
	b := make([]byte, size)
	for at, v := range values {
		be.PutUint16(b[at:], uint16(v))
	}

	return b
}
