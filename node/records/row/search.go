package row

import (
	"iter"
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// MaxExamined bounds the rows of one subject and partition that a search reads. A province can
// invent any number.
const MaxExamined = 1 << 16

// A Search is a query of one store, and what it has found so far.
type Search struct {
	Query wire.UsageQuery // From must be within the retention of queries, and Before at most minutes ahead
	Since trust.Time      // older records of verdicts have expired
	Found
}

// Found is what one store answers to a query.
type Found struct {
	_      struct{}           `cbor:",toarray"`
	Uses   []wire.UsageRecord // see Newest
	Gaps   []wire.UsageRecord // all of the days that the query concerns
	Unread []Partition        // damaged, or with more than MaxExamined rows of a subject
}

// A Range is what a store must read: the rows of one subject in a partition, on the days from First
// to Last.
type Range struct {
	Partition   Partition
	Subject     trust.Subject
	First, Last Day
}

func (s *Search) from(kind Kind) trust.Time {
	if kind == Verdicts {
		return max(s.Query.StartTime, s.Since)
	}

	return s.Query.StartTime
}

// Ranges yields the ranges of each kind, the newest first. It leaves out those that cannot improve
// a result that is full.
func (s *Search) Ranges() iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for _, kind := range Kinds {
			subjects := s.Query.Subjects
			first := DayOf(s.from(kind))
			if kind == Gaps {
				subjects = []trust.Subject{GapSubject}
			}

			for end := DayOf(s.Query.EndPosition.Time()) + 1; end > first; {
				p := kind.Partition(end - 1)
				if n := uint64(len(s.Uses)); n == s.Query.Limit && s.Uses[n-1].Time >= end.First() {
					break
				}

				for _, subject := range subjects {
					if !yield(Range{p, subject, max(p.First, first), end - 1}) {
						return
					}
				}

				end = p.First
			}
		}
	}
}

// Collect adds the matching rows of a range. rows yields them the newest first.
func (s *Search) Collect(r Range, rows iter.Seq2[wire.UsageRecord, error]) {
	q := &s.Query
	examined := 0
	matches := uint64(0)
	for u, err := range rows {
		u.Subject = r.Subject
		examined++
		if err != nil || examined > MaxExamined {
			s.Unread = append(s.Unread, r.Partition)
			break
		}

		if r.Partition.Kind == Gaps {
			s.Gaps = append(s.Gaps, u)
		} else if u.Time < s.from(r.Partition.Kind) || matches == q.Limit {
			break
		} else if u.HomeProvince == q.HomeProvince &&
			(q.Authority == "" || u.Authority == q.Authority) &&
			u.Position().Compare(q.EndPosition) < 0 {
			s.Uses = append(s.Uses, u)
			matches = matches + 1
		}
	}

	if matches > 0 {
		s.Uses = Newest(s.Uses, q.Limit)
	}
}

// Newest returns at most limit records, the newest first and each once. It reorders uses.
func Newest(uses []wire.UsageRecord, limit uint64) []wire.UsageRecord {
	slices.SortFunc(uses, func(a, b wire.UsageRecord) int { return b.Position().Compare(a.Position()) })
	uses = slices.CompactFunc(uses, func(a, b wire.UsageRecord) bool { return a.Position() == b.Position() })
	return uses[:min(uint64(len(uses)), limit)]
}
