package draw

import "fmt"

// maxPlaceholderSegments is the maximum number of segments that placeholderGlyph returns.
const maxPlaceholderSegments = 5 + 6*8

// digitStrokes gives each hexadecimal digit as one line through the points of a grid. The points
// are numbered by rows, two to a row.
var digitStrokes = map[rune]string{
	'0': "01540", '1': "15", '2': "013245", '3': "0132354", '4': "023135", '5': "102354", '6': "104532",
	'7': "015", '8': "0154023", '9': "320154", 'A': "401532", 'B': "04532", 'C': "1045", 'D': "15423",
	'E': "1023245", 'F': "102324",
}

// glyphFrame is slightly smaller than the em square of a Chinese character.
var glyphFrame = box{0.04, -0.84, 0.92, 0.92}

// placeholderGlyph returns the lines of a box with a character's code in it, in a glyph's
// coordinates. It needs no font.
func placeholderGlyph(char rune) Path {
	digits := fmt.Sprintf("%04X", char)
	if len(digits) == 5 {
		digits = "0" + digits
	}

	p := glyphFrame.path()
	columns := len(digits) / 2
	pitch := 0.78 / float64(columns)
	for i, digit := range digits {
		left := 0.17 + float64(i%columns)*pitch
		top := -0.73 + float64(i/columns)*0.41
		op := Move
		for _, point := range digitStrokes[digit] {
			n := int(point - '0')
			p = append(p, Segment{op, []float64{left + float64(n%2)*(pitch-0.12), top + float64(n/2)*0.145}})
			op = Line
		}
	}

	return p
}
