package characters

import (
	"slices"
	"strings"
)

// forbiddenRanges lists the inclusive ranges that display text must not contain, in ascending
// order: invisible, formatting and private-use characters, and noncharacters. Unassigned code
// points are allowed, because Unicode adds rare name characters nearly every year.
var forbiddenRanges = [][2]rune{
	{0x0000, 0x001f}, {0x007f, 0x00a0}, // control characters, no-break space
	{0x00ad, 0x00ad}, {0x034f, 0x034f}, // soft hyphen, grapheme joiner
	// format characters
	{0x0600, 0x0605}, {0x061c, 0x061c}, {0x06dd, 0x06dd}, {0x070f, 0x070f}, {0x0890, 0x0891}, {0x08e2, 0x08e2},
	{0x115f, 0x1160}, {0x1680, 0x1680}, {0x17b4, 0x17b5}, {0x180e, 0x180e}, // fillers and spaces
	{0x2000, 0x200f}, {0x2028, 0x202f}, {0x205f, 0x206f}, // spaces, joiners, line ends, direction marks
	{0x2800, 0x2800}, {0x3164, 0x3164}, // blank Braille pattern, Hangul filler
	{0xd800, 0xf8ff},                   // surrogates and private use
	{0xfdd0, 0xfdef}, {0xfeff, 0xfeff}, // noncharacters, byte order mark
	{0xffa0, 0xffa0}, {0xfff0, 0xffff}, // half-width filler, specials, noncharacters
	// format characters
	{0x110bd, 0x110bd}, {0x110cd, 0x110cd}, {0x13430, 0x1343f}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a},
	{0x1fffe, 0x1ffff}, {0x2fffe, 0x2ffff}, // noncharacters
	{0x3fffe, 0xe00ff},  // noncharacters, planes without characters, tags
	{0xe01f0, 0x10ffff}, // the same, and private use; the Han variation selectors before this range are allowed
}

// IsPrintable reports whether display text may contain r.
func IsPrintable(r rune) bool {
	i, exact := slices.BinarySearchFunc(
		forbiddenRanges,
		r,
		func(span [2]rune, r rune) int { return int(span[0]) - int(r) },
	)
	return r >= 0 && r <= 0x10ffff && !exact && (i == 0 || r > forbiddenRanges[i-1][1])
}

// FindUnprintable returns the first character of s that IsPrintable rejects, if any. It reports
// invalid UTF-8 as U+FFFD.
func FindUnprintable(s string) (r rune, found bool) {
	for _, r := range s {
		if !IsPrintable(r) {
			return r, true
		}
	}

	return 0, false
}

// HasSurroundingSpace reports whether s begins or ends with one of the two spaces that IsPrintable
// allows.
func HasSurroundingSpace(s string) bool { return strings.Trim(s, " \u3000") != s }

// Character sets for ConsistsOf.
const (
	Digits       = "0123456789"
	Upper        = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	Lower        = "abcdefghijklmnopqrstuvwxyz"
	Alphanumeric = Digits + Upper + Lower
)

// ConsistsOf reports whether s consists of 1 to maxLen characters from set, which must be ASCII.
func ConsistsOf(s, set string, maxLen int) bool {
	return s != "" && len(s) <= maxLen && strings.TrimLeft(s, set) == ""
}
