package charset

import (
	"bytes"
	"unicode/utf8"
)

// A Guesser finds the one encoding of a file that has no means to declare it, such as CSV. The zero
// value is ready.
//
// A byte order mark decides. Otherwise the file is UTF-8, unless it is invalid as such, or all its
// characters outside ASCII are common Han characters in GBK and some would not be Latin letters in
// UTF-8. For example, 失效 in GBK is also the UTF-8 of ʧЧ.
type Guesser struct {
	started, marked bool
	invalid         bool // as UTF-8
	notHan          bool // a character cannot be one of GB 2312's Han characters
	notLatin        bool
}

// firstNotLatin follows the block Latin Extended-B.
const firstNotLatin = 0x250

// Add looks at the next part of the file. Parts must end between characters, as lines do.
func (g *Guesser) Add(part []byte) {
	g.marked = g.marked || (!g.started && bytes.HasPrefix(part, []byte("\ufeff")))
	g.started = true
	g.invalid = g.invalid || !utf8.Valid(part)
	for !g.invalid && !g.notHan && len(part) > 0 {
		r, size := utf8.DecodeRune(part)
		if size > 1 {
			g.notHan = size > 2 || part[1] < 0xa1
			g.notLatin = g.notLatin || r >= firstNotLatin
		}

		part = part[size:]
	}
}

// Encoding returns the encoding of the parts so far.
func (g *Guesser) Encoding() Encoding {
	if !g.marked && (g.invalid || (!g.notHan && g.notLatin)) {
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
