package fonts

import (
	"encoding/binary"
	"slices"

	"golang.org/x/image/font/sfnt"
	"golang.org/x/image/math/fixed"
)

// The operators of dictionaries in the Compact Font Format (Adobe Technical Note 5176, tables 9, 10
// and 23).
const (
	opFontBBox      = "\x05"
	opCharset       = "\x0f"
	opCharStrings   = "\x11"
	opPrivate       = "\x12"
	opNominalWidthX = "\x15"
	opROS           = "\x0c\x1e"
	opCIDCount      = "\x0c\x22"
	opFDArray       = "\x0c\x24"
	opFDSelect      = "\x0c\x25"
)

// The operators of glyph programs (Adobe Technical Note 5177, appendix A).
const (
	rlineto   = 5
	rrcurveto = 8
	endchar   = 14
	rmoveto   = 21
)

// compactFont returns a CID-keyed font in which each shape's position is its CID. That format takes
// curves of both kinds, so one writer serves TrueType and OpenType sources.
func compactFont(name string, shapes []shape) []byte {
	const firstString = 391 // the numbers below are predefined
	count := len(shapes)
	programs := make([][]byte, count)
	for i, s := range shapes {
		programs[i] = program(s)
	}

	charset := []byte{0} // format 0: the CID of each glyph after the first
	for cid := 1; cid < count; cid++ {
		charset = binary.BigEndian.AppendUint16(charset, uint16(cid))
	}

	// format 3: one range, all in dictionary 0
	selection := binary.BigEndian.AppendUint16([]byte{3, 0, 1, 0, 0, 0}, uint16(count))
	glyphs := index(programs...)
	private := entry(opNominalWidthX, 0)
	box := bounds(shapes)

	// Every operand has five bytes, so the head's length does not depend on the offsets in it.
	head := func(at int) []byte {
		top := slices.Concat(
			entry(opROS, firstString, firstString+1, 0),
			entry(opCIDCount, count),
			entry(opFontBBox, box[:]...),
			entry(opCharset, at+len(private)),
			entry(opFDSelect, at+len(private)+len(charset)),
			entry(opCharStrings, at+len(private)+len(charset)+len(selection)),
			entry(opFDArray, at+len(private)+len(charset)+len(selection)+len(glyphs)),
		)
		return slices.Concat(
			[]byte{1, 0, 4, 4},
			index([]byte(name)),
			index(top),
			index([]byte("Adobe"), []byte("Identity")),
			index(),
		)
	}

	at := len(head(0))
	return slices.Concat(head(at), private, charset, selection, glyphs, index(entry(opPrivate, len(private), at)))
}

func entry(operator string, operands ...int) (b []byte) {
	for _, n := range operands {
		b = binary.BigEndian.AppendUint32(append(b, 29), uint32(n))
	}

	return append(b, operator...)
}

// index returns an INDEX with offsets of four bytes (5176, section 5).
func index(items ...[]byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(len(items)))
	if len(items) == 0 {
		return b
	}

	offset := uint32(1)
	b = binary.BigEndian.AppendUint32(append(b, 4), offset)
	for _, item := range items {
		offset += uint32(len(item))
		b = binary.BigEndian.AppendUint32(b, offset)
	}

	return append(b, slices.Concat(items...)...)
}

// program returns the Type 2 charstring of s: its width, and then its outline in relative steps
// with the y axis up.
func program(s shape) (b []byte) {
	number := func(n int) { b = binary.BigEndian.AppendUint16(append(b, 28), uint16(n)) }
	var pen fixed.Point26_6
	step := func(operator byte, points ...fixed.Point26_6) {
		for _, p := range points {
			number(int(p.X - pen.X))
			number(int(pen.Y - p.Y))
			pen = p
		}

		b = append(b, operator)
	}

	number(s.advance)
	for _, segment := range s.outline {
		switch p := segment.Args; segment.Op {
		case sfnt.SegmentOpMoveTo:
			step(rmoveto, p[0])
		case sfnt.SegmentOpLineTo:
			step(rlineto, p[0])
		case sfnt.SegmentOpQuadTo:
			step(rrcurveto, twoThirds(pen, p[0]), twoThirds(p[1], p[0]), p[1])
		case sfnt.SegmentOpCubeTo:
			step(rrcurveto, p[:]...)
		}
	}

	return append(b, endchar)
}

// twoThirds returns the control point of a cubic curve that equals a quadratic one with this end
// and control point.
func twoThirds(end, control fixed.Point26_6) fixed.Point26_6 {
	return fixed.Point26_6{X: (end.X + 2*control.X) / 3, Y: (end.Y + 2*control.Y) / 3}
}
