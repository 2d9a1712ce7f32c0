// Package row defines what the two usage record stores, packages local and postgres, have in
// common: how records are partitioned by kind and time, how a record is encoded as a key and a
// value, and how a search filters and orders records. Both stores therefore give the same result
// for the same records, and the results of several stores can be merged.
//
// The key of a row has 22 bytes: the first 12 of the subject, the time in 5 bytes (big-endian), and the
// first 5 of the id. Time and id are inverted, so that the newest record sorts first. The value is the
// result as one byte and eight texts, each with its length as a uvarint: the requester, the authority,
// the verifier, the home, the reasons joined by spaces, the matter, the case and the purpose.
//
// A partition has the rows of one kind from consecutive UTC days, counted since 1970: 7 days of
// verdicts (kind 'v'), or 28 of queries ('q') or of gaps ('g'). Its first day is a multiple of its
// length.
package row

import "github.com/hutong-project/hutong/trust"

// A Day counts UTC days since 1970.
type Day uint32

const secondsPerDay = 86400

// DayOf returns the day of t.
func DayOf(t trust.Time) Day { return Day(max(t, 0) / secondsPerDay) }

// FirstSecond returns the day's first second.
func (d Day) FirstSecond() trust.Time { return trust.Time(d) * secondsPerDay }

// LastSecond returns the day's last second.
func (d Day) LastSecond() trust.Time { return d.FirstSecond() + secondsPerDay - 1 }

// A Kind separates records that expire at different ages, or must not evict each other.
type Kind byte

// The kinds.
const (
	KindGap     Kind = 'g' // records that describe a loss
	KindQuery   Kind = 'q'
	KindVerdict Kind = 'v'
)

// Kinds lists all kinds. It must not be changed.
var Kinds = []Kind{KindGap, KindQuery, KindVerdict}

// PartitionDays returns the length in days of the kind's partitions. A query reads once from each
// partition, so partitions are longer than a day. Inserts are spread over a whole partition and
// expiry reads a whole partition, so verdicts, which are numerous, have the shortest partitions.
func (k Kind) PartitionDays() Day {
	if k == KindVerdict {
		return 7
	}

	return 28
}

// A Partition has the records of one kind from Kind.PartitionDays consecutive days.
type Partition struct {
	Kind  Kind
	First Day // a multiple of Kind.PartitionDays
}

// PartitionOf returns the partition that has the kind's records of a day.
func (k Kind) PartitionOf(d Day) Partition { return Partition{k, d - d%k.PartitionDays()} }

// LastDay returns the partition's last day.
func (p Partition) LastDay() Day { return p.First + p.Kind.PartitionDays() - 1 }
