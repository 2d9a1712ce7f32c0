package charset

import (
	"bytes"
	"unicode/utf8"
)

// A Guesser determines the encoding of a file that cannot declare one, such as a CSV file. The zero
// value is ready to use.
//
// A file with a byte order mark is UTF-8. Any other file is also taken for UTF-8, unless it is not
// valid UTF-8, or all its characters outside ASCII are common Han characters in GBK and some would
// not be Latin letters in UTF-8. For example, 失效 in GBK is also the UTF-8 of ʧЧ.
type Guesser struct {
	hasStarted, hasBOM bool
	hasInvalidUTF8     bool
	hasNonHan          bool // a character cannot be one of GB 2312's Han characters
	hasNonLatin        bool
}

// firstNonLatinRune is the first code point after the Latin Extended-B block.
const firstNonLatinRune = 0x250

// Add looks at the next part of the file. Parts must end between characters, as lines do.
func (g *Guesser) Add(part []byte) {
	g.hasBOM = g.hasBOM || (!g.hasStarted && bytes.HasPrefix(part, []byte("\ufeff")))
	g.hasStarted = true
	g.hasInvalidUTF8 = g.hasInvalidUTF8 || !utf8.Valid(part)
	for !g.hasInvalidUTF8 && !g.hasNonHan && len(part) > 0 {
		r, size := utf8.DecodeRune(part)
		if size > 1 {
			g.hasNonHan = size > 2 || part[1] < 0xa1
			g.hasNonLatin = g.hasNonLatin || r >= firstNonLatinRune
		}

		part = part[size:]
	}
}

// Encoding returns the encoding of the parts so far.
func (g *Guesser) Encoding() Encoding {
	if !g.hasBOM && (g.hasInvalidUTF8 || (!g.hasNonHan && g.hasNonLatin)) {
		return GBK
	}

	return UTF8
}

// Guess returns the encoding of a whole file or path; see Guesser.
func Guess(b []byte) Encoding {
	var g Guesser
	g.Add(b)
	return g.Encoding()
}
