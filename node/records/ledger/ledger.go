// Package ledger says which records of use exist and which of them a store holds. All stores share its types.
//
// Each run of a node numbers the batches that it writes to a shelf. A store takes them only in order, so two numbers describe all that it
// holds of them. Stores compare these numbers to copy what they lack, and a query compares them to find out whether its answer is
// complete. See docs/formats/records.md.
package ledger

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// A Day counts UTC days since 1970.
type Day uint32

const daySeconds = 86400

// DayOf returns the day of t.
func DayOf(t trust.Time) Day { return Day(max(t, 0) / daySeconds) }

// First returns the day's first second.
func (d Day) First() trust.Time { return trust.Time(d) * daySeconds }

// Last returns the day's last second.
func (d Day) Last() trust.Time { return d.First() + daySeconds - 1 }

// A Kind separates records that must not evict each other.
type Kind byte

// The kinds. The first three stay in the cluster.
const (
	Gaps           Kind = 'g' // records that name a loss
	Questions      Kind = 'q'
	Verdicts       Kind = 'v'
	Outgoing       Kind = 'w' // wait for delivery to another province
	OutgoingMirror Kind = 'x' // the same, from mirrors
)

// A Shelf has the records of one kind and day, or the outgoing records for one province.
type Shelf struct {
	_    struct{} `cbor:",toarray"`
	Kind Kind
	Day  Day            // 0 if outgoing
	Home trust.Province // empty unless outgoing
}

// Outgoing reports whether the records wait for delivery.
func (s Shelf) Outgoing() bool { return s.Kind >= Outgoing }

// Concerns reports whether the shelf can have records of the period of q.
func (s Shelf) Concerns(q *wire.UseQuery) bool {
	return !s.Outgoing() && s.Day.Last() >= q.From && s.Day.First() <= q.Before.Time()
}

// NewestFirst orders shelves.
func NewestFirst(a, b Shelf) int {
	return cmp.Or(cmp.Compare(b.Day, a.Day), cmp.Compare(a.Kind, b.Kind))
}

// A Run is the random number that a node draws when it starts. No number of a batch is used twice, even if a disk returns to an older state.
type Run uint64

// A Mark describes the batches that one run wrote to one shelf, numbered from 1. A store has those above Dropped, up to Held.
type Mark struct {
	_           struct{}   `cbor:",toarray"`
	Dropped     uint64     // delivered, expired or left to the database
	Held        uint64     // at least Dropped
	Known       uint64     // exist or existed somewhere; at least Held
	From, Until trust.Time // the earliest and the latest record of the known batches
}

// Knowing returns m with what another store knows.
func (m Mark) Knowing(other Mark) Mark {
	if other.Known > 0 {
		m.Known, m.From, m.Until = max(m.Known, other.Known), min(cmp.Or(m.From, other.From), other.From), max(m.Until, other.Until)
	}
	return m
}

// Holding returns m with what another store holds. If the two ranges do not touch, only the later one counts.
func (m Mark) Holding(other Mark) Mark {
	switch {
	case other.Dropped > m.Held:
		m.Dropped = other.Dropped
	case other.Held >= m.Dropped:
		m.Dropped = min(m.Dropped, other.Dropped)
	}
	m.Held = max(m.Held, other.Held)
	return m.Knowing(other)
}

// Reach returns the number up to which the stores with these marks together hold every batch. It sorts marks.
func Reach(marks []Mark) (n uint64) {
	slices.SortFunc(marks, func(a, b Mark) int { return cmp.Compare(a.Dropped, b.Dropped) })
	for _, m := range marks {
		if m.Dropped <= n {
			n = max(n, m.Held)
		}
	}
	return n
}

// A Stream is what one run wrote to one shelf.
type Stream struct {
	_     struct{} `cbor:",toarray"`
	Shelf Shelf
	Run   Run
}

// Marks are the ledger of a store, or a part of it.
type Marks map[Stream]Mark

// Of returns the marks of one shelf.
func (all Marks) Of(shelf Shelf) Marks {
	some := Marks{}
	for s, m := range all {
		if s.Shelf == shelf {
			some[s] = m
		}
	}
	return some
}

// Covers reports whether a store has come at least as far as another in every stream.
func (all Marks) Covers(other Marks) bool {
	for s, m := range other {
		if all[s].Held < m.Held {
			return false
		}
	}
	return true
}

// A Batch has 1 to wire.MaxUses records.
type Batch struct {
	_      struct{} `cbor:",toarray"`
	Stream Stream
	Number uint64
	Uses   []wire.Use
}

// Check returns a refusal if b is malformed.
func (b *Batch) Check() error {
	shelf := b.Stream.Shelf
	stray := func(u wire.Use) bool { return !shelf.Outgoing() && DayOf(u.Time) != shelf.Day }
	if b.Number == 0 || len(b.Uses) == 0 || !slices.Contains([]Kind{Gaps, Questions, Verdicts, Outgoing, OutgoingMirror}, shelf.Kind) || slices.ContainsFunc(b.Uses, stray) {
		return trust.Refuse(trust.Malformed, "a batch of records of use is empty, has no number or is on the wrong shelf")
	}
	return wire.CheckUses(b.Uses)
}

// Mark returns the mark of a store that holds only b.
func (b *Batch) Mark() Mark {
	m := Mark{Dropped: b.Number - 1, Held: b.Number, Known: b.Number, From: b.Uses[0].Time}
	for i := range b.Uses {
		m.From, m.Until = min(m.From, b.Uses[i].Time), max(m.Until, b.Uses[i].Time)
	}
	return m
}

// A Disk is the last sign of life of a node's store. If the store vanishes, it bounds the records that nobody else knows of.
type Disk struct {
	_       struct{} `cbor:",toarray"`
	Node    string
	Created trust.Time
	Late    bool       // the cluster may have given verdicts before Created
	Beat    uint64     // the sign with the higher number counts
	Seen    trust.Time // whoever has this sign knows all batches that the node wrote earlier
	Settled bool       // the node writes no more, or a gap names the time after Seen
}

// Disks are indexed by the run that created the store.
type Disks map[Run]Disk
