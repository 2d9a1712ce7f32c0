package parse

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// ErrUnmappedStatus is returned when the table of a first load has a status word that is not mapped
// to a status. Nothing has been sent in that case.
var ErrUnmappedStatus = errors.New("nothing was sent, because the first load contains unmapped status words")

// longNumberPattern matches as many digits as a telephone number has, which no status word does.
var longNumberPattern = regexp.MustCompile(`(\p{Nd}[ -]?){7}`)

// CheckStatusWords returns an ErrUnmappedStatus if some row has a status word that is not mapped. The error quotes
// the words of the whole table with their numbers of rows, unless they may be personal data.
func (r *Result) CheckStatusWords() error {
	if len(r.unmappedWords) == 0 {
		return nil
	}

	words := r.unmappedWords
	if r.tableWords != nil {
		words = r.tableWords
	}

	if len(words) > source.MaxUnmappedWords {
		return fmt.Errorf("%w: more than %d distinct words; check that the column contains the status",
			ErrUnmappedStatus, source.MaxUnmappedWords)
	}

	var quotedWords []string
	for _, word := range slices.Sorted(maps.Keys(words)) {
		if longNumberPattern.MatchString(word) {
			return fmt.Errorf("%w: a word has a long number, which may be personal data; check that the column contains the status",
				ErrUnmappedStatus)
		}

		quotedWords = append(quotedWords, fmt.Sprintf("%.16q (%d)", word, words[word]))
	}

	return fmt.Errorf("%w: %s; map each word with --map WORD=STATUS",
		ErrUnmappedStatus, strings.Join(quotedWords, ", "))
}
