package ledger

import (
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// MaxExamined bounds the rows of one subject and shelf that a query reads. A province can invent any number.
const MaxExamined = 1 << 16

// Found is what one store answers to a query.
type Found struct {
	_      struct{}   `cbor:",toarray"`
	Uses   []wire.Use // see Newest
	Gaps   []wire.Use // all of the days that the query concerns
	Unread []Shelf    // damaged, or with more than MaxExamined rows; the store's marks do not count for them
}

// Subjects returns the subjects that q looks for on a shelf of this kind.
func Subjects(q *wire.UseQuery, kind Kind) []trust.Subject {
	if kind == Gaps {
		return []trust.Subject{GapSubject}
	}
	return q.Subjects
}

// Collect adds the rows of one subject and shelf that match q.
func (f *Found) Collect(q *wire.UseQuery, shelf Shelf, subject trust.Subject, rows Rows) {
	examined, matches := 0, uint64(0)
	for row, err := range rows {
		var u wire.Use
		if err == nil {
			u, err = row.Use(shelf.Day)
		}
		u.Subject = subject
		switch examined++; {
		case err != nil || examined > MaxExamined:
			f.Unread = append(f.Unread, shelf)
			return
		case shelf.Kind == Gaps:
			f.Gaps = append(f.Gaps, u)
		case u.Time < q.From || matches == q.Limit:
			return
		case u.Home == q.Home && (q.Authority == "" || u.Authority == q.Authority) && u.Position().Compare(q.Before) < 0:
			f.Uses, matches = append(f.Uses, u), matches+1
		}
	}
}

// Newest returns at most limit records, the newest first and each once. It reorders uses.
func Newest(uses []wire.Use, limit uint64) []wire.Use {
	slices.SortFunc(uses, func(a, b wire.Use) int { return b.Position().Compare(a.Position()) })
	uses = slices.CompactFunc(uses, func(a, b wire.Use) bool { return a.Position() == b.Position() })
	return uses[:min(uint64(len(uses)), limit)]
}
