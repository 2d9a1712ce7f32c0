package cli

import (
	"strings"

	"github.com/mattn/go-runewidth"
)

// terminal counts characters of ambiguous width, such as ✓ and …, as one column in every locale.
var terminal = &runewidth.Condition{StrictEmojiNeutral: true}

// DisplayWidth returns the width of s on a terminal.
func DisplayWidth(s string) int { return terminal.StringWidth(s) }

// padRight returns s followed by spaces up to width columns.
func padRight(s string, width int) string { return terminal.FillRight(s, width) }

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
		w := terminal.RuneWidth(r)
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
func Truncate(s string, width int) string { return terminal.Truncate(s, width, "…") }
