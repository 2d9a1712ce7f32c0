package sheet

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// Fold undoes what an input method or a web page adds to a date or a code: it replaces full-width forms by
// ASCII, and drops invisible characters. It is not for names, reasons or paths, which may have both.
func Fold(text string) string { return strings.Map(foldRune, text) }

// Compact is like Fold, but also drops white space, which no code and no fixed word has.
func Compact(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return -1
		}

		return foldRune(r)
	}, text)
}

// Word returns a cell that holds a fixed word, such as a status, as it is compared: compact and in lower case.
func Word(text string) string { return strings.ToLower(Compact(text)) }

// foldRune returns a negative number for a character to drop.
func foldRune(r rune) rune {
	if r < utf8.RuneSelf {
		return r
	}

	if unicode.Is(unicode.Cf, r) {
		return -1
	}

	if folded := width.LookupRune(r).Folded(); folded != 0 {
		return folded
	}

	return r
}
