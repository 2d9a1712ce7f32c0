package local

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

// maxGroup bounds the rows that Remove holds in memory.
const maxGroup = 1 << 16

// A Share names the rows of one kind and day that count for one sender.
type Share struct {
	Kind   row.Kind
	Day    row.Day
	Sender string
}

func (sh Share) key() []byte {
	return append(binary.BigEndian.AppendUint32([]byte{spaceUsage, byte(sh.Kind)}, uint32(sh.Day)), sh.Sender...)
}

// Usage describes the rows of a Share. It is an upper bound: a row that was written twice counts twice.
type Usage struct {
	_      struct{} `cbor:",toarray"`
	Rows   int64
	Bytes  int64 // before compression
	Oldest trust.Time
}

func (u Usage) plus(other Usage) Usage {
	return Usage{
		Rows:   u.Rows + other.Rows,
		Bytes:  u.Bytes + other.Bytes,
		Oldest: min(cmp.Or(u.Oldest, other.Oldest), other.Oldest),
	}
}

func (s *Store) loadUsage() error {
	var malformed error
	err := s.scan([]byte{spaceUsage}, []byte{spaceUsage + 1}, func(key, value []byte) bool {
		var u Usage
		if malformed = cbor.Unmarshal(value, &u); malformed == nil {
			s.usage[Share{row.Kind(key[1]), row.Day(binary.BigEndian.Uint32(key[2:])), string(key[6:])}] = u
		}

		return malformed == nil
	})
	if err != nil {
		return err
	}

	return malformed
}

// Usage returns a copy of the usage of every share that has rows.
func (s *Store) Usage() map[Share]Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.usage)
}

func partitionKey(p row.Partition) []byte {
	return binary.BigEndian.AppendUint32(
		append(make([]byte, 0, 6+row.KeySize), spaceRows, byte(p.Kind)),
		uint32(p.First),
	)
}

func rowKey(kind row.Kind, subject trust.Subject, at wire.UsagePosition) []byte {
	key := row.KeyAt(subject, at)
	return append(partitionKey(kind.Partition(row.DayOf(at.Time()))), key[:]...)
}

func parse(key, value []byte) (wire.UsageRecord, error) {
	return row.Parse(row.Key(key[len(key)-row.KeySize:]), value)
}

// Write adds well-formed records as rows, and reorders uses. sender says for whom a record counts.
// Sync must follow.
func (s *Store) Write(kind row.Kind, uses []wire.UsageRecord, sender func(*wire.UsageRecord) string) error {
	if len(uses) == 0 {
		return nil
	} else if err := s.checkSpace(); err != nil {
		return err
	}

	// Pebble takes sorted keys faster
	slices.SortFunc(uses, func(a, b wire.UsageRecord) int { return bytes.Compare(a.Subject[:], b.Subject[:]) })
	s.mu.Lock()
	defer s.mu.Unlock()

	added := map[Share]Usage{}
	err := s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		var value []byte
		for i := range uses {
			u := &uses[i]
			key := rowKey(kind, u.Subject, u.Position())
			share := Share{kind, row.DayOf(u.Time), sender(u)}
			value = row.AppendValue(value[:0], u)
			added[share] = added[share].plus(Usage{Rows: 1, Bytes: int64(row.KeySize + len(value)), Oldest: u.Time})
			if err := b.Set(key, value, nil); err != nil {
				return err
			}
		}

		for share, usage := range added {
			if err := put(b, share.key(), s.usage[share].plus(usage)); err != nil {
				return err
			}
		}

		return nil
	})
	if err != nil {
		return err
	}

	for share, usage := range added {
		s.usage[share] = s.usage[share].plus(usage)
		if s.recent != nil {
			s.recent[share] = s.recent[share].plus(usage)
		}
	}

	return nil
}

// Has reports whether a record is among the rows of a kind. It returns false if the store fails.
func (s *Store) Has(kind row.Kind, u *wire.UsageRecord) (has bool) {
	key := rowKey(kind, u.Subject, u.Position())
	_ = s.scan(key, after(key), func(_, _ []byte) bool {
		has = true
		return false
	})

	return has
}

// Find runs a search. It fails if ctx ends or the store has failed.
func (s *Store) Find(ctx context.Context, search *row.Search) error {
	if err := s.Err(); err != nil {
		return err
	}

	it, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}

	for r := range search.Ranges() {
		if err = ctx.Err(); err != nil {
			break
		}

		if err = it.Error(); err != nil {
			break
		}

		kind := r.Partition.Kind
		newest := wire.UsagePositionAfter(min(r.Last.Last(), search.Query.EndPosition.Time()))
		if kind == row.Gaps { // a gap that began earlier or later on the day may still overlap the period
			newest = wire.UsagePositionAfter(r.Last.Last())
		}

		lower := row.KeyAt(r.Subject, newest)
		upper := row.KeyAt(r.Subject, wire.UsagePositionAfter(r.First.First()-1))
		it.SetBounds(
			append(partitionKey(r.Partition), lower[:]...),
			after(append(partitionKey(r.Partition), upper[:]...)),
		)
		search.Collect(r, func(yield func(wire.UsageRecord, error) bool) {
			for ok := it.First(); ok && yield(parse(it.Key(), it.Value())); {
				ok = it.Next()
			}
		})
	}

	closeErr := it.Close()
	if err != nil {
		return err
	}

	return closeErr
}

// Page returns at most limit rows of a kind that follow a cursor, and the next cursor. The first
// cursor is empty, and so is the one after the last row.
func (s *Store) Page(kind row.Kind, cursor []byte, limit int) (uses []wire.UsageRecord, next []byte, _ error) {
	var damage error
	prefix := []byte{spaceRows, byte(kind)}
	err := s.scan(slices.Concat(prefix, cursor), []byte{spaceRows, byte(kind) + 1}, func(key, value []byte) bool {
		if len(uses) == limit {
			next = bytes.Clone(key[len(prefix):])
			return false
		}

		var u wire.UsageRecord
		u, damage = parse(key, value)
		uses = append(uses, u)
		return damage == nil
	})
	if err != nil {
		return uses, next, err
	}

	return uses, next, damage
}

// A Removal selects rows of one partition.
type Removal struct {
	Partition row.Partition
	Sender    func(*wire.UsageRecord) string // as for Write
	Selects   func(Share) bool
	// Take, if set, gets the rows before they are deleted, in groups of at most 65,536. Its error
	// ends the removal and keeps that group.
	Take func([]wire.UsageRecord) error
}

// Remove deletes the selected rows that were written before the call. Writes and queries continue
// meanwhile. It does not sync, so a crash may bring rows back. Their remains stay on the disk until
// Purge.
func (s *Store) Remove(ctx context.Context, r Removal) error {
	s.mu.Lock()
	s.recent = map[Share]Usage{}
	s.removed[r.Partition] = true
	s.mu.Unlock()
	var err error
	for from := partitionKey(r.Partition); from != nil && err == nil; {
		from, err = s.removeGroup(ctx, &r, from)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.recent = nil }()

	if err != nil {
		return err
	}

	// Of the selected shares, only rows that were written meanwhile can be left.
	return s.commit(pebble.NoSync, func(b *pebble.Batch) (err error) {
		for share := range s.usage {
			if share.Kind.Partition(share.Day) != r.Partition || !r.Selects(share) {
				continue
			}

			s.usage[share] = s.recent[share]
			if s.recent[share].Rows > 0 {
				err = errors.Join(err, put(b, share.key(), s.recent[share]))
			} else {
				delete(s.usage, share)
				err = errors.Join(err, b.Delete(share.key(), nil))
			}
		}

		return err
	})
}

// removeGroup removes some rows from a key on. It returns where to go on, or nil at the end of the
// partition.
func (s *Store) removeGroup(ctx context.Context, r *Removal, from []byte) (next []byte, _ error) {
	var group []wire.UsageRecord
	var damage error
	kind := r.Partition.Kind
	examined := 0
	err := s.scan(
		from,
		partitionKey(row.Partition{Kind: kind, First: r.Partition.Last() + 1}),
		func(key, value []byte) bool {
			examined++
			if examined > maxGroup {
				next = bytes.Clone(key)
				return false
			}

			var u wire.UsageRecord
			if u, damage = parse(key, value); damage == nil && r.Selects(Share{kind, row.DayOf(u.Time), r.Sender(&u)}) {
				group = append(group, u)
			}

			return damage == nil
		},
	)
	if err != nil {
		return nil, err
	}

	if damage != nil {
		return nil, damage
	}

	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if r.Take != nil && len(group) > 0 {
		if err := r.Take(group); err != nil {
			return nil, err
		}
	}

	return next, s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		for i := range group {
			if err := b.Delete(rowKey(kind, group[i].Subject, group[i].Position()), nil); err != nil {
				return err
			}
		}

		return nil
	})
}

// Purge removes the remains of deleted rows and batches from the disk.
func (s *Store) Purge(ctx context.Context) error {
	if err := s.Err(); err != nil {
		return err
	}

	err := s.db.Compact(ctx, []byte{spaceQueues}, []byte{spaceQueues + 1}, false)
	for p := range s.removed {
		end := append(partitionKey(p), bytes.Repeat([]byte{0xff}, row.KeySize)...)
		compactErr := s.db.Compact(ctx, partitionKey(p), end, false)
		if err == nil {
			err = compactErr
		}

		if err == nil {
			delete(s.removed, p)
		}
	}

	return err
}
