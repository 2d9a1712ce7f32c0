package names

import (
	_ "embed" // for the tables
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// A letter is one character in its canonical form, followed by its accents.
type letter string

const (
	lostLetter letter = "?"
	dotLetter  letter = "·"
)

const (
	lostCharacterMarks = "?\ufffd\u25a1\u3013" // question mark, replacement character, white square, geta mark
	dotVariants        = ".\u00b7\u0387\u1427\u16eb\u2022\u2024\u2027\u2219\u22c5\u25aa\u25cf\u2981\u2e31\u2e33\u30fb\ua78f\ufe52\uff65"
)

// runeRanges is a list of inclusive ranges of code points.
type runeRanges [][2]rune

func (rr runeRanges) contains(r rune) bool {
	return slices.ContainsFunc(rr, func(bounds [2]rune) bool { return bounds[0] <= r && r <= bounds[1] })
}

// spaces is the White_Space property of Unicode 14.0. variationSelectors and formatChars together
// make up the Default_Ignorable_Code_Point property.
var (
	spaces = runeRanges{
		{0x09, 0x0d}, {0x20, 0x20}, {0x85, 0x85}, {0xa0, 0xa0}, {0x1680, 0x1680}, {0x2000, 0x200a},
		{0x2028, 0x2029}, {0x202f, 0x202f}, {0x205f, 0x205f}, {0x3000, 0x3000},
	}
	variationSelectors = runeRanges{{0x180b, 0x180f}, {0xfe00, 0xfe0f}, {0xe0100, 0xe01ef}}
	formatChars        = runeRanges{
		{0xad, 0xad}, {0x34f, 0x34f}, {0x61c, 0x61c}, {0x115f, 0x1160}, {0x17b4, 0x17b5}, {0x200b, 0x200f},
		{0x202a, 0x202e}, {0x2060, 0x206f}, {0x3164, 0x3164}, {0xfeff, 0xfeff}, {0xffa0, 0xffa0},
		{0xfff0, 0xfff8}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe00ff}, {0xe01f0, 0xe0fff},
	}
	privateUse = runeRanges{{0xe000, 0xf8ff}, {0xf0000, 0x10ffff}}
	accents    = runeRanges{{0x300, 0x36f}}
)

var (
	//go:embed equivalents.txt
	equivalentsFile string
	//go:embed common.txt
	commonChars string
)

var equivalents = sync.OnceValue(func() map[rune][]rune {
	table := map[rune][]rune{}
	for line := range strings.Lines(equivalentsFile) {
		line, _, _ = strings.Cut(line, "#")
		for entry := range strings.FieldsSeq(line) {
			var codes []rune
			for code := range strings.FieldsFuncSeq(entry, func(r rune) bool { return r == ':' || r == '+' }) {
				n, _ := strconv.ParseInt(code, 16, 32) // the tests check each entry
				codes = append(codes, rune(n))
			}

			table[codes[0]] = codes[1:]
		}
	}

	return table
})

// foldRune maps a full-width character to its ASCII form, and an ASCII letter to upper case. It
// returns -1 for spaces and invisible characters.
func foldRune(r rune) rune {
	if 0xff01 <= r && r <= 0xff5e {
		r -= 0xff01 - '!'
	}

	switch {
	case 'a' <= r && r <= 'z':
		return r - 'a' + 'A'
	case spaces.contains(r) || variationSelectors.contains(r) || formatChars.contains(r):
		return -1
	}

	return r
}

// splitLetters splits a name into letters. A byte that is not valid UTF-8 counts as a lost
// character.
func splitLetters(name string) (letters []letter) {
	var runes []rune
	for _, r := range strings.Map(foldRune, name) {
		if replacement, ok := equivalents()[r]; ok {
			runes = append(runes, replacement...)
		} else {
			runes = append(runes, r)
		}
	}

	for len(runes) > 0 {
		n := 1
		switch {
		case strings.ContainsRune(lostCharacterMarks, runes[0]):
			letters = append(letters, lostLetter)
		case strings.ContainsRune(dotVariants, runes[0]):
			letters = append(letters, dotLetter)
		default:
			for n < len(runes) && accents.contains(runes[n]) {
				n++
			}

			slices.SortStableFunc(runes[1:n], func(a, b rune) int { return combiningClass(a) - combiningClass(b) })
			letters = append(letters, letter(runes[:n]))
		}

		runes = runes[n:]
	}

	return letters
}

// combiningClass returns the Unicode combining class of the accents in the table. Accents of
// different classes attach at different places and may be typed in any order.
func combiningClass(accent rune) int {
	switch accent {
	case 0x327, 0x328:
		return 202
	case 0x31b:
		return 216
	case 0x323, 0x324, 0x325, 0x326, 0x32d, 0x32e, 0x330, 0x331:
		return 220
	}

	return 230
}

func (l letter) baseRune() rune {
	r, _ := utf8.DecodeRuneInString(string(l))
	return r
}

func (l letter) isASCII() bool { return len(l) == 1 && l != lostLetter }

// isUnknown reports whether l is a lost or private-use character, and so does not identify the
// intended character.
func (l letter) isUnknown() bool { return l == lostLetter || privateUse.contains(l.baseRune()) }

// mayBeOutsideBMP reports whether l may be outside the Basic Multilingual Plane.
func (l letter) mayBeOutsideBMP() bool { return l.baseRune() > 0xffff || l.isUnknown() }

// isRare reports whether l is uncommon enough that a Chinese system may lose it.
func (l letter) isRare() bool {
	return !l.isASCII() && (l.baseRune() < '一' || !strings.ContainsRune(commonChars, l.baseRune()))
}
