package row

import (
	"iter"
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// MaxScannedRows bounds the rows of one subject and partition that a search reads. A province can
// invent any number of records.
const MaxScannedRows = 1 << 16

// A Search holds a query against one store and the results found so far.
type Search struct {
	// Query.From must be within the retention period of query records, and Query.Before must be at
	// most a few minutes in the future.
	Query         wire.UsageQuery
	VerdictsSince trust.Time // older records of verdicts have expired
	Result
}

// Result is the result of a query against one store.
type Result struct {
	_                    struct{}           `cbor:",toarray"`
	Records              []wire.UsageRecord // see Newest
	Gaps                 []wire.UsageRecord // all gaps on the days that the query covers
	IncompletePartitions []Partition        // corrupt, or with more than MaxScannedRows rows for a subject
}

// A Range is what a store must read: the rows of one subject in a partition, on the days from
// FirstDay to LastDay.
type Range struct {
	Partition         Partition
	Subject           trust.Subject
	FirstDay, LastDay Day
}

func (s *Search) startTime(kind Kind) trust.Time {
	if kind == Verdicts {
		return max(s.Query.StartTime, s.VerdictsSince)
	}

	return s.Query.StartTime
}

// Ranges yields the ranges of each kind, the newest first. Once the result is full, it skips the
// ranges that cannot improve it.
func (s *Search) Ranges() iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for _, kind := range Kinds {
			subjects := s.Query.Subjects
			firstDay := DayOf(s.startTime(kind))
			if kind == Gaps {
				subjects = []trust.Subject{GapSubject}
			}

			for end := DayOf(s.Query.EndPosition.Time()) + 1; end > firstDay; {
				p := kind.Partition(end - 1)
				if n := uint64(len(s.Records)); n == s.Query.Limit && s.Records[n-1].Time >= end.FirstSecond() {
					break
				}

				for _, subject := range subjects {
					if !yield(Range{p, subject, max(p.First, firstDay), end - 1}) {
						return
					}
				}

				end = p.First
			}
		}
	}
}

// Collect adds the matching rows of a range. rows must yield them newest first.
func (s *Search) Collect(r Range, rows iter.Seq2[wire.UsageRecord, error]) {
	q := &s.Query
	scannedCount := 0
	matchCount := uint64(0)
	for record, err := range rows {
		record.Subject = r.Subject
		scannedCount++
		if err != nil || scannedCount > MaxScannedRows {
			s.IncompletePartitions = append(s.IncompletePartitions, r.Partition)
			break
		}

		if r.Partition.Kind == Gaps {
			s.Gaps = append(s.Gaps, record)
		} else if record.Time < s.startTime(r.Partition.Kind) || matchCount == q.Limit {
			break
		} else if record.HomeProvince == q.HomeProvince &&
			(q.Authority == "" || record.Authority == q.Authority) &&
			record.Position().Compare(q.EndPosition) < 0 {
			s.Records = append(s.Records, record)
			matchCount++
		}
	}

	if matchCount > 0 {
		s.Records = Newest(s.Records, q.Limit)
	}
}

// Newest returns at most limit records, newest first and without duplicates. It reorders the slice.
func Newest(records []wire.UsageRecord, limit uint64) []wire.UsageRecord {
	slices.SortFunc(records, func(a, b wire.UsageRecord) int { return b.Position().Compare(a.Position()) })
	records = slices.CompactFunc(records, func(a, b wire.UsageRecord) bool { return a.Position() == b.Position() })
	return records[:min(uint64(len(records)), limit)]
}
