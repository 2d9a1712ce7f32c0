// Package names decides whether the name and number that somebody states are those of a licence's
// holder.
//
// Comparing bytes would reject many genuine holders. Chinese systems store the same rare character
// under different code points, lose it, or mask part of a number. So two code points for one
// character compare as equal, and a corrupt value can give the result "cannot tell". Two different
// characters are never equal, not even a simplified and a traditional one, because they may name
// different people.
//
// Results depend only on the input: the tables are fixed, and do not follow the Unicode version of
// Go or of a library. All functions are safe for concurrent use. Their arguments and results are
// personal data.
package names

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/query"
)

// Compare compares the name that a requester states with a stored one. It returns Same, Different
// or CannotTell.
//
// The result is CannotTell if either name consists only of dots and lost-character marks, or if the
// stored name is masked. It is also CannotTell if the names agree except at lost or private-use
// characters. The order of the arguments matters: a mark in the stated name stands only for a rare
// character, so that it cannot be used as a wildcard.
func Compare(statedName, storedName string) query.Match {
	statedLetters := splitLetters(statedName)
	storedLetters := splitLetters(storedName)
	switch {
	case isPlaceholder(statedLetters) || isPlaceholder(storedLetters) || IsMasked(storedName):
		return query.CannotTell
	case slices.Equal(statedLetters, storedLetters) && !slices.Contains(statedLetters, lostLetter):
		return query.Same
	case max(len(statedLetters), len(storedLetters)) <= query.MaxTextChars && mayBeSame(statedLetters, storedLetters):
		return query.CannotTell
	}

	return query.Different
}

// isPlaceholder reports whether a name consists only of dots and lost-character marks. Stores write
// such values when they have no name.
func isPlaceholder(name []letter) bool {
	return !slices.ContainsFunc(name, func(l letter) bool { return l != lostLetter && l != dotLetter })
}

// Key returns a string that is equal for all spellings of a name, for use in indexes and counters.
// It is empty if name has no visible characters. Equal keys do not prove that two names are the
// same: each run of lost and private-use characters becomes a single mark, so that someone guessing
// names cannot vary them.
func Key(name string) string {
	var key strings.Builder
	bothUnknown := func(a, b letter) bool { return a.isUnknown() && b.isUnknown() }
	for _, l := range slices.CompactFunc(splitLetters(name), bothUnknown) {
		if l.isUnknown() {
			l = lostLetter
		}

		key.WriteString(string(l))
	}

	return key.String()
}

// IsMasked reports whether a store has hidden a part of a value behind asterisks.
func IsMasked(value string) bool { return strings.ContainsAny(value, "*＊") }

// IsAmbiguous reports whether a stated name has a lost or private-use character, or nothing visible
// but dots.
func IsAmbiguous(name string) bool {
	letters := splitLetters(name)
	return (name != "" && isPlaceholder(letters)) || slices.ContainsFunc(letters, letter.isUnknown)
}

// IsSearchHit reports whether a search by statedName returns a licence whose name compared as
// match. A defect in the stored name does not hide a licence, and a requester gains nothing by
// stating a defective name.
func IsSearchHit(statedName string, match query.Match) bool {
	return match == query.Same || (match == query.CannotTell && !IsAmbiguous(statedName))
}

// Clean removes invisible characters and leading and trailing spaces. It keeps variation selectors
// and does not replace any code points, because some stores compare bytes. The result is empty only
// if text has nothing but spaces, because an empty name imposes no requirement.
func Clean(text string) string {
	text = strings.TrimFunc(text, spaces.contains)
	if !utf8.ValidString(text) {
		return text // the caller's validation refuses it
	}

	return cmp.Or(strings.TrimFunc(strings.Map(func(r rune) rune {
		if formatChars.contains(r) {
			return -1
		}

		return r
	}, text), spaces.contains), text)
}

// mayBeSame reports whether the two names could be the same name. It takes len(statedName) ×
// len(storedName) steps.
func mayBeSame(statedName, storedName []letter) bool {
	// prefixesMatch[i][j] is true if statedName[:i] and storedName[:j] could be the same text.
	prefixesMatch := make([][]bool, len(statedName)+1)
	for i := range prefixesMatch {
		prefixesMatch[i] = make([]bool, len(storedName)+1)
	}

	prefixesMatch[0][0] = true
	for i, statedLetter := range statedName {
		for j, storedLetter := range storedName {
			if !prefixesMatch[i][j] {
				continue
			}

			if statedLetter == storedLetter || (statedLetter.isUnknown() && storedLetter.isRare()) ||
				(storedLetter.isUnknown() && !statedLetter.isASCII()) {
				prefixesMatch[i+1][j+1] = true
			}

			for _, markCount := range []int{2, 4} { // one mark per UTF-16 code unit, or one per byte
				if storedLetter.mayBeOutsideBMP() && startsWithLostMarks(statedName[i:], markCount) {
					prefixesMatch[i+markCount][j+1] = true
				}

				if statedLetter.mayBeOutsideBMP() && startsWithLostMarks(storedName[j:], markCount) {
					prefixesMatch[i+1][j+markCount] = true
				}
			}
		}
	}

	return prefixesMatch[len(statedName)][len(storedName)]
}

func startsWithLostMarks(name []letter, markCount int) bool {
	return len(name) >= markCount &&
		!slices.ContainsFunc(name[:markCount], func(l letter) bool { return l != lostLetter })
}
