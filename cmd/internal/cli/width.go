package cli

import (
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

func runeWidth(r rune) int {
	switch kind := width.LookupRune(r).Kind(); {
	case unicode.Is(unicode.Mn, r) || unicode.Is(unicode.Me, r) || unicode.Is(unicode.Cf, r):
		return 0
	case kind == width.EastAsianWide || kind == width.EastAsianFullwidth: // UAX #11
		return 2
	}

	return 1
}

// DisplayWidth returns the width of s on a terminal.
func DisplayWidth(s string) int {
	n := 0
	for _, r := range s {
		n += runeWidth(r)
	}

	return n
}

// padRight returns s followed by spaces up to width columns.
func padRight(s string, width int) string {
	return s + strings.Repeat(" ", max(0, width-DisplayWidth(s)))
}

// wrapText breaks s into lines of at most width columns. It prefers to break at a space or next to
// a wide character.
func wrapText(s string, width int) []string {
	var lines []string
	for DisplayWidth(s) > width {
		cut := lineBreakOffset(s, width)
		if cut == 0 { // not even one character fits
			break
		}

		lines = append(lines, strings.TrimRight(s[:cut], " "))
		s = strings.TrimLeft(s[cut:], " ")
	}

	return append(lines, s)
}

// lineBreakOffset returns where the first line of s ends, in bytes.
func lineBreakOffset(s string, width int) int {
	usedWidth := 0
	lastBreak := 0
	prevIsWide := false
	for i, r := range s {
		w := runeWidth(r)
		if r == ' ' || w == 2 || prevIsWide {
			lastBreak = i
		}

		if usedWidth+w > width {
			if lastBreak > 0 {
				return lastBreak
			}

			return i
		}

		usedWidth += w
		prevIsWide = w == 2
	}

	return len(s)
}

// Truncate shortens s to width columns and ends it with ….
func Truncate(s string, width int) string {
	if DisplayWidth(s) <= width {
		return s
	}

	usedWidth := 1 // the width of …
	for i, r := range s {
		if usedWidth += runeWidth(r); usedWidth > width {
			return s[:i] + "…"
		}
	}

	return s
}
