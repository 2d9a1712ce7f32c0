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

// encodeCFF returns a CID-keyed font in which each shape's position is its CID. That format can
// represent curves of both kinds, so one writer serves TrueType and OpenType sources.
func encodeCFF(name string, shapes []glyphShape) []byte {
	const firstCustomStringID = 391 // lower string IDs are predefined
	glyphCount := len(shapes)
	charstrings := make([][]byte, glyphCount)
	for i, s := range shapes {
		charstrings[i] = encodeCharstring(s)
	}

	charset := []byte{0} // format 0: the CID of each glyph after the first
	for cid := 1; cid < glyphCount; cid++ {
		charset = binary.BigEndian.AppendUint16(charset, uint16(cid))
	}

	// FDSelect format 3: a single range assigns all glyphs to font dictionary 0.
	fdSelect := binary.BigEndian.AppendUint16([]byte{3, 0, 1, 0, 0, 0}, uint16(glyphCount))
	charstringIndex := encodeIndex(charstrings...)
	privateDict := encodeDictEntry(opNominalWidthX, 0)
	box := boundingBox(shapes)

	// Every operand has five bytes, so the preamble's length does not depend on the offsets in it.
	encodePreamble := func(offset int) []byte {
		topDict := slices.Concat(
			encodeDictEntry(opROS, firstCustomStringID, firstCustomStringID+1, 0),
			encodeDictEntry(opCIDCount, glyphCount),
			encodeDictEntry(opFontBBox, box[:]...),
			encodeDictEntry(opCharset, offset+len(privateDict)),
			encodeDictEntry(opFDSelect, offset+len(privateDict)+len(charset)),
			encodeDictEntry(opCharStrings, offset+len(privateDict)+len(charset)+len(fdSelect)),
			encodeDictEntry(opFDArray, offset+len(privateDict)+len(charset)+len(fdSelect)+len(charstringIndex)),
		)
		return slices.Concat(
			[]byte{1, 0, 4, 4},
			encodeIndex([]byte(name)),
			encodeIndex(topDict),
			encodeIndex([]byte("Adobe"), []byte("Identity")),
			encodeIndex(),
		)
	}

	preambleSize := len(encodePreamble(0))
	return slices.Concat(
		encodePreamble(preambleSize),
		privateDict,
		charset,
		fdSelect,
		charstringIndex,
		encodeIndex(encodeDictEntry(opPrivate, len(privateDict), preambleSize)),
	)
}

func encodeDictEntry(operator string, operands ...int) (b []byte) {
	for _, n := range operands {
		b = binary.BigEndian.AppendUint32(append(b, 29), uint32(n))
	}

	return append(b, operator...)
}

// encodeIndex returns an INDEX with offsets of four bytes (5176, section 5).
func encodeIndex(items ...[]byte) []byte {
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

// encodeCharstring returns the Type 2 charstring of s: its width, and then its outline in relative
// steps with the y axis up.
func encodeCharstring(s glyphShape) (b []byte) {
	appendNumber := func(n int) { b = binary.BigEndian.AppendUint16(append(b, 28), uint16(n)) }
	var pen fixed.Point26_6
	appendStep := func(operator byte, points ...fixed.Point26_6) {
		for _, p := range points {
			appendNumber(int(p.X - pen.X))
			appendNumber(int(pen.Y - p.Y))
			pen = p
		}

		b = append(b, operator)
	}

	appendNumber(s.advance)
	for _, segment := range s.outline {
		switch p := segment.Args; segment.Op {
		case sfnt.SegmentOpMoveTo:
			appendStep(rmoveto, p[0])
		case sfnt.SegmentOpLineTo:
			appendStep(rlineto, p[0])
		case sfnt.SegmentOpQuadTo:
			appendStep(rrcurveto, cubicControlPoint(pen, p[0]), cubicControlPoint(p[1], p[0]), p[1])
		case sfnt.SegmentOpCubeTo:
			appendStep(rrcurveto, p[:]...)
		}
	}

	return append(b, endchar)
}

// cubicControlPoint returns the control point of a cubic curve that equals a quadratic curve with
// this end and control point.
func cubicControlPoint(end, control fixed.Point26_6) fixed.Point26_6 {
	return fixed.Point26_6{X: (end.X + 2*control.X) / 3, Y: (end.Y + 2*control.Y) / 3}
}
