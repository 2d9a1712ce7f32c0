package source

import (
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// StatusWords maps a source's own status words to statuses. A word for statuslog.StatusExpired means valid if the
// row's last day has passed, so that a renewal can follow.
type StatusWords map[string]statuslog.Status

// adverseVerbs are the names of statuses that a table may write with 已.
var adverseVerbs = []string{"暂扣", "撤销", "注销", "失效", "转出", "吊销"}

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

	if name, isPast := strings.CutPrefix(word, "已"); isPast && slices.Contains(adverseVerbs, name) {
		word = name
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

// UnmappedWords counts the rows with each status word that is not mapped. It stops taking new words above
// MaxUnmappedWords.
type UnmappedWords map[string]int

// Add counts the status of a row that StatusWords.Parse has refused, unless no mapping would repair the row.
func (u UnmappedWords) Add(row *Row) {
	word := row.Fields[ColumnStatus]
	hasRoom := u[word] > 0 || len(u) <= MaxUnmappedWords
	if word != "" && !row.Malformed && hasRoom {
		u[strings.Clone(word)]++ // word may point into a large buffer
	}
}

// HasExpired reports whether the row has a readable last day that has passed.
func (r *Row) HasExpired(zone *time.Location, now time.Time) bool {
	expires, err := statement.ParseExpiry(sheet.Fold(r.Fields[ColumnExpires]), zone)
	return err == nil && expires <= trust.TimeOf(now)
}
