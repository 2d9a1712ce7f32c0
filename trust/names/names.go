// Package names decides whether the name and number that somebody states are those of a licence's
// holder.
//
// Comparing bytes would reject many genuine holders. Chinese systems store the same rare character
// under different code points, lose it, or mask part of a number. So two code points for one
// character compare as equal, and a damaged value can give the result "cannot tell". Two different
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
// The result is CannotTell if a name has nothing but marks and dots, or the stored one is masked.
// It is also CannotTell if the names agree except at lost or private characters. The order of the
// arguments matters: a stated mark stands only for a rare character, so that it is no wildcard.
func Compare(stated, stored string) query.Match {
	a := letters(stated)
	b := letters(stored)
	switch {
	case blank(a) || blank(b) || Masked(stored):
		return query.CannotTell
	case slices.Equal(a, b) && !slices.Contains(a, lost):
		return query.Same
	case max(len(a), len(b)) <= query.MaxText && mayAgree(a, b):
		return query.CannotTell
	}

	return query.Different
}

// blank reports whether a name has no character but marks and dots. Stores write them where they
// have no name.
func blank(name []letter) bool {
	return !slices.ContainsFunc(name, func(l letter) bool { return l != lost && l != dot })
}

// Key returns one text for all names that are the same, for indexes and counters. It is empty if
// name has nothing visible. Equal keys do not prove that names are the same: each run of lost and
// private characters becomes one mark, so that a guesser cannot vary them.
func Key(name string) string {
	var key strings.Builder
	for _, l := range slices.CompactFunc(letters(name), func(a, b letter) bool { return a.unknown() && b.unknown() }) {
		if l.unknown() {
			l = lost
		}

		key.WriteString(string(l))
	}

	return key.String()
}

// Masked reports whether a store has hidden a part of a value behind asterisks.
func Masked(value string) bool { return strings.ContainsAny(value, "*＊") }

// Doubtful reports whether a stated name has a lost or private character, or nothing visible but dots.
func Doubtful(name string) bool {
	all := letters(name)
	return (name != "" && blank(all)) || slices.ContainsFunc(all, letter.unknown)
}

// Finds reports whether a search by the stated name returns a licence with this match. A store's
// defect does not hide a licence, and the requester gains nothing by stating one.
func Finds(stated string, match query.Match) bool {
	return match == query.Same || (match == query.CannotTell && !Doubtful(stated))
}

// Tidy removes invisible characters, and spaces at both ends. It keeps variation selectors and all
// codes, for stores that compare bytes. Only a text of spaces becomes empty, because an empty name
// demands nothing.
func Tidy(text string) string {
	text = strings.TrimFunc(text, spaces.has)
	if !utf8.ValidString(text) {
		return text // for the caller's check to refuse
	}

	return cmp.Or(strings.TrimFunc(strings.Map(func(r rune) rune {
		if formatting.has(r) {
			return -1
		}

		return r
	}, text), spaces.has), text)
}

// mayAgree reports whether the names can be one name. It takes len(stated) × len(stored) steps.
func mayAgree(stated, stored []letter) bool {
	// agree[i][j] says that stated[:i] and stored[:j] can be one text.
	agree := make([][]bool, len(stated)+1)
	for i := range agree {
		agree[i] = make([]bool, len(stored)+1)
	}

	agree[0][0] = true
	for i, a := range stated {
		for j, b := range stored {
			if !agree[i][j] {
				continue
			}

			if a == b || (a.unknown() && b.rare()) || (b.unknown() && !a.ascii()) {
				agree[i+1][j+1] = true
			}

			for _, marks := range []int{2, 4} { // one for each UTF-16 unit, or for each byte
				if b.wide() && startsLost(stated[i:], marks) {
					agree[i+marks][j+1] = true
				}

				if a.wide() && startsLost(stored[j:], marks) {
					agree[i+1][j+marks] = true
				}
			}
		}
	}

	return agree[len(stated)][len(stored)]
}

func startsLost(name []letter, marks int) bool {
	return len(name) >= marks && !slices.ContainsFunc(name[:marks], func(l letter) bool { return l != lost })
}
