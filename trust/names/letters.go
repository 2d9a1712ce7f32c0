package names

import (
	_ "embed" // for the tables
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// A letter is one character in its one spelling, followed by its accents.
type letter string

const (
	lost letter = "?"
	dot  letter = "·"
)

const (
	lostCharacterSigns = "?\ufffd\u25a1\u3013" // question mark, replacement character, white square, geta mark
	dots               = ".\u00b7\u0387\u1427\u16eb\u2022\u2024\u2027\u2219\u22c5\u25aa\u25cf\u2981\u2e31\u2e33\u30fb\ua78f\ufe52\uff65"
)

// ranges is a list of inclusive ranges.
type ranges [][2]rune

func (s ranges) has(r rune) bool {
	return slices.ContainsFunc(s, func(in [2]rune) bool { return in[0] <= r && r <= in[1] })
}

// spaces is White_Space of Unicode 14.0. selectors and formatting together are its
// Default_Ignorable_Code_Point.
var (
	spaces = ranges{
		{0x09, 0x0d}, {0x20, 0x20}, {0x85, 0x85}, {0xa0, 0xa0}, {0x1680, 0x1680}, {0x2000, 0x200a},
		{0x2028, 0x2029}, {0x202f, 0x202f}, {0x205f, 0x205f}, {0x3000, 0x3000},
	}
	selectors  = ranges{{0x180b, 0x180f}, {0xfe00, 0xfe0f}, {0xe0100, 0xe01ef}}
	formatting = ranges{
		{0xad, 0xad}, {0x34f, 0x34f}, {0x61c, 0x61c}, {0x115f, 0x1160}, {0x17b4, 0x17b5}, {0x200b, 0x200f},
		{0x202a, 0x202e}, {0x2060, 0x206f}, {0x3164, 0x3164}, {0xfeff, 0xfeff}, {0xffa0, 0xffa0},
		{0xfff0, 0xfff8}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe00ff}, {0xe01f0, 0xe0fff},
	}
	private = ranges{{0xe000, 0xf8ff}, {0xf0000, 0x10ffff}}
	accents = ranges{{0x300, 0x36f}}
)

var (
	//go:embed equivalents.txt
	equivalentsFile string
	//go:embed common.txt
	commonFile string
)

var equivalents = sync.OnceValue(func() map[rune][]rune {
	all := map[rune][]rune{}
	for line := range strings.Lines(equivalentsFile) {
		line, _, _ = strings.Cut(line, "#")
		for entry := range strings.FieldsSeq(line) {
			var codes []rune
			for code := range strings.FieldsFuncSeq(entry, func(r rune) bool { return r == ':' || r == '+' }) {
				n, _ := strconv.ParseInt(code, 16, 32) // the tests check each entry
				codes = append(codes, rune(n))
			}

			all[codes[0]] = codes[1:]
		}
	}

	return all
})

// plain returns the ASCII form of a full-width character, and the capital of an ASCII letter. It
// returns -1 for what nobody sees.
func plain(r rune) rune {
	if 0xff01 <= r && r <= 0xff5e {
		r -= 0xff01 - '!'
	}

	switch {
	case 'a' <= r && r <= 'z':
		return r - 'a' + 'A'
	case spaces.has(r) || selectors.has(r) || formatting.has(r):
		return -1
	}

	return r
}

// letters splits a name. A byte that is not UTF-8 counts as a lost character.
func letters(name string) (all []letter) {
	var runes []rune
	for _, r := range strings.Map(plain, name) {
		if other, ok := equivalents()[r]; ok {
			runes = append(runes, other...)
		} else {
			runes = append(runes, r)
		}
	}

	for len(runes) > 0 {
		n := 1
		switch {
		case strings.ContainsRune(lostCharacterSigns, runes[0]):
			all = append(all, lost)
		case strings.ContainsRune(dots, runes[0]):
			all = append(all, dot)
		default:
			for n < len(runes) && accents.has(runes[n]) {
				n++
			}

			slices.SortStableFunc(runes[1:n], func(a, b rune) int { return place(a) - place(b) })
			all = append(all, letter(runes[:n]))
		}

		runes = runes[n:]
	}

	return all
}

// place returns Unicode's combining class for the accents in the table. Accents at different places
// may be typed in any order.
func place(accent rune) int {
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

func (l letter) base() rune {
	r, _ := utf8.DecodeRuneInString(string(l))
	return r
}

func (l letter) ascii() bool { return len(l) == 1 && l != lost }

// unknown reports whether l does not say which character is meant.
func (l letter) unknown() bool { return l == lost || private.has(l.base()) }

// wide reports whether l may be outside the basic plane.
func (l letter) wide() bool { return l.base() > 0xffff || l.unknown() }

// rare reports whether a Chinese system can lose l.
func (l letter) rare() bool {
	return !l.ascii() && (l.base() < '一' || !strings.ContainsRune(commonFile, l.base()))
}
