package source

import (
	"strings"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// StatusWords maps a source's own status words to statuses.
type StatusWords map[string]statuslog.Status

// Parse converts a status word. It accepts the codes of certState only if no mapping is
// configured, because another system may give the same digits different meanings.
func (w StatusWords) Parse(cell string) (statuslog.Status, bool) {
	if s, mapped := w[cell]; mapped {
		return s, true
	}

	word := sheet.Compact(cell)
	if s, mapped := w[word]; mapped {
		return s, true
	}

	word = strings.ToLower(word)
	if word == "正常" {
		return statuslog.StatusValid, true
	}

	s, err := statuslog.ParseStatus(word)
	if err != nil {
		return s, false
	}

	isNumeric := word[0] <= '9'
	return s, !isNumeric || len(w) == 0
}

// MaxUnmappedWords is the maximum number of words that an error quotes. A column with more is
// probably the wrong column, and may contain personal data.
const MaxUnmappedWords = 20
