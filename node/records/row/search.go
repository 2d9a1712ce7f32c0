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

// A Collector holds a query against one store and the results found so far.
type Collector struct {
	// Query.StartTime must be within the retention period of query records, and Query.EndPosition
	// must be at most a few minutes in the future.
	Query         wire.UsageQuery
	VerdictsSince trust.Time // older records of verdicts have expired
	Result
}

// Result is the result of a query against one store.
type Result struct {
	_                    struct{}           `cbor:",toarray"`
	Records              []wire.UsageRecord // see NewestRecords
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

func (c *Collector) startTime(kind Kind) trust.Time {
	if kind == KindVerdict {
		return max(c.Query.StartTime, c.VerdictsSince)
	}

	return c.Query.StartTime
}

// Ranges yields the ranges of each kind, the newest first. Once the result is full, it skips the
// ranges that cannot improve it.
func (c *Collector) Ranges() iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for _, kind := range Kinds {
			subjects := c.Query.Subjects
			firstDay := DayOf(c.startTime(kind))
			if kind == KindGap {
				subjects = []trust.Subject{GapSubject}
			}

			for endDay := DayOf(c.Query.EndPosition.Time()) + 1; endDay > firstDay; {
				p := kind.PartitionOf(endDay - 1)
				if n := uint64(len(c.Records)); n == c.Query.Limit && c.Records[n-1].Time >= endDay.FirstSecond() {
					break
				}

				for _, subject := range subjects {
					if !yield(Range{p, subject, max(p.First, firstDay), endDay - 1}) {
						return
					}
				}

				endDay = p.First
			}
		}
	}
}

// Collect adds the matching rows of a range. rows must yield them newest first.
func (c *Collector) Collect(r Range, rows iter.Seq2[wire.UsageRecord, error]) {
	q := &c.Query
	scannedCount := 0
	matchCount := uint64(0)
	for record, err := range rows {
		record.Subject = r.Subject
		scannedCount++
		if err != nil || scannedCount > MaxScannedRows {
			c.IncompletePartitions = append(c.IncompletePartitions, r.Partition)
			break
		}

		matchesAuthority := q.Authority == "" || record.Authority == q.Authority
		if r.Partition.Kind == KindGap {
			c.Gaps = append(c.Gaps, record)
		} else if record.Time < c.startTime(r.Partition.Kind) || matchCount == q.Limit {
			break
		} else if record.HomeProvince == q.HomeProvince && matchesAuthority &&
			record.Position().Compare(q.EndPosition) < 0 {
			c.Records = append(c.Records, record)
			matchCount++
		}
	}

	if matchCount > 0 {
		c.Records = NewestRecords(c.Records, q.Limit)
	}
}

// NewestRecords returns at most limit records, newest first and without duplicates. It reorders the
// slice.
func NewestRecords(records []wire.UsageRecord, limit uint64) []wire.UsageRecord {
	slices.SortFunc(records, func(a, b wire.UsageRecord) int { return b.Position().Compare(a.Position()) })
	records = slices.CompactFunc(records, func(a, b wire.UsageRecord) bool { return a.Position() == b.Position() })
	return records[:min(uint64(len(records)), limit)]
}
