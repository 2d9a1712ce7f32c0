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

// Columns returns the width of s on a terminal.
func Columns(s string) int {
	n := 0
	for _, r := range s {
		n += runeWidth(r)
	}

	return n
}

// pad returns s followed by spaces up to width columns.
func pad(s string, width int) string {
	return s + strings.Repeat(" ", max(0, width-Columns(s)))
}

// wrap breaks s into lines of at most width columns. It prefers to break at a space or next to a
// wide character.
func wrap(s string, width int) []string {
	var lines []string
	for Columns(s) > width {
		cut := breakAt(s, width)
		if cut == 0 { // not even one character fits
			break
		}

		lines = append(lines, strings.TrimRight(s[:cut], " "))
		s = strings.TrimLeft(s[cut:], " ")
	}

	return append(lines, s)
}

// breakAt returns where the first line of s ends, in bytes.
func breakAt(s string, width int) int {
	used := 0
	best := 0
	wideBefore := false
	for i, r := range s {
		w := runeWidth(r)
		if r == ' ' || w == 2 || wideBefore {
			best = i
		}

		if used+w > width {
			if best > 0 {
				return best
			}

			return i
		}

		used = used + w
		wideBefore = w == 2
	}

	return len(s)
}

// Truncate shortens s to width columns and ends it with ….
func Truncate(s string, width int) string {
	if Columns(s) <= width {
		return s
	}

	used := 1 // of …
	for i, r := range s {
		if used += runeWidth(r); used > width {
			return s[:i] + "…"
		}
	}

	return s
}
