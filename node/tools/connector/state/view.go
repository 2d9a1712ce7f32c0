package state

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// A View reads a snapshot of the database. It is fastest if keys are read in ascending order.
// It remembers its first error, which Close returns.
type View struct {
	*rules.View // reads through this View

	snapshot           *pebble.Snapshot
	iterators          map[Table]*pebble.Iterator
	keyBuf             []byte
	emptyTables        map[Table]bool // the results of IsEmpty so far
	err                error
	prefix, sourceName string // as in Store
	proposedPass       uint64 // see migrationState
}

// NewView returns a View, which the caller must close. Any goroutine may call it.
func (s *Store) NewView() *View {
	terms := *s.terms.Load()
	v := &View{
		View:         &terms,
		snapshot:     s.db.pebble.NewSnapshot(),
		iterators:    map[Table]*pebble.Iterator{},
		emptyTables:  map[Table]bool{},
		prefix:       s.prefix,
		sourceName:   s.sourceName,
		proposedPass: s.ProposedPass,
	}
	terms.Reader = v
	return v
}

// Err returns the first error of a read, or nil. After an error, every result of the view may be wrong.
func (v *View) Err() error { return v.err }

// Close releases the snapshot, and returns the view's first error.
func (v *View) Close() error {
	for _, it := range v.iterators {
		v.recordError(it.Close())
	}

	v.recordError(v.snapshot.Close())
	return v.err
}

func (v *View) recordError(err error) {
	if v.err == nil {
		v.err = err
	}
}

// newIterator returns a new iterator over a table.
func (v *View) newIterator(table Table) *pebble.Iterator {
	// NewIter fails only in a closed batch.
	it, _ := v.snapshot.NewIter(&pebble.IterOptions{
		LowerBound: appendKey(nil, v.prefix, table, nil),
		UpperBound: appendKey(nil, v.prefix, table+1, nil),
	})
	return it
}

// rowKeyOf returns the row key in a database key, where it follows the store's prefix and the table's byte.
func (v *View) rowKeyOf(dbKey []byte) rules.RowKey { return rules.RowKey(dbKey[len(v.prefix)+1:]) }

// forEachValue calls visit with each value that a table has under a row key, and with the remainder
// of its database key. TableLog has a value for each event; the other tables have at most one, and no remainder.
func (v *View) forEachValue(table Table, k rules.RowKey, visit func(keySuffix, value []byte)) {
	// Even in an empty table, a seek reads from each file whose keys lie on both sides of it.
	hasManyDeletions := table == TablePending || table == TableBacklog
	if !hasManyDeletions && v.IsEmpty(table) {
		return
	}

	it := v.iterators[table]
	if it == nil {
		it = v.newIterator(table)
		v.iterators[table] = it
	}

	v.keyBuf = appendKey(v.keyBuf[:0], v.prefix, table, k[:])
	switch {
	case table == TableLog:
		for it.SeekGE(v.keyBuf); it.Valid() && bytes.HasPrefix(it.Key(), v.keyBuf); it.Next() {
			visit(it.Key()[len(v.keyBuf):], it.Value())
		}

	case it.Valid() && bytes.Equal(it.Key(), v.keyBuf): // the rules often ask for the same row again
		visit(nil, it.Value())
	case it.SeekPrefixGE(v.keyBuf): // SeekGE would step over all deleted keys that follow
		visit(nil, it.Value())
	}

	v.recordError(it.Error())
}

// LookupRow returns a row of a table, or nil.
func (v *View) LookupRow(table Table, k rules.RowKey) (result *rules.Row) {
	v.forEachValue(table, k, func(_, value []byte) {
		r, err := decodeRow(value)
		result = &r
		v.recordError(err)
	})

	return result
}

// Rows yields the rows of a table in order. It ends at the view's first error.
func (v *View) Rows(table Table) iter.Seq[*rules.Row] { return v.RowsIn(table, Everything) }

// RowsIn is Rows for the keys in a scope.
func (v *View) RowsIn(table Table, scope Scope) iter.Seq[*rules.Row] {
	return func(yield func(*rules.Row) bool) {
		it := v.newIterator(table)
		for it.First(); v.skipToScope(it, table, scope) && v.err == nil; it.Next() {
			r, err := decodeRow(it.Value())
			if err != nil {
				v.recordError(err)
				break
			}

			if !yield(&r) {
				break
			}
		}

		v.recordError(it.Close())
	}
}

// numberedValues yields the values of a table whose keys are numbers, from first on. The slice is reused.
func (v *View) numberedValues(table Table, first uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		it := v.newIterator(table)
		for it.SeekGE(appendKey(nil, v.prefix, table, numberKey(first))); it.Valid(); it.Next() {
			if !yield(binary.BigEndian.Uint64(it.Key()[len(v.prefix)+1:]), it.Value()) {
				break
			}
		}

		v.recordError(it.Close())
	}
}

// HasEvents implements rules.Reader.
func (v *View) HasEvents() bool { return !v.IsEmpty(TableLog) }

// IsEmpty reports whether a table has no values. The first call steps over the deleted keys at its start.
func (v *View) IsEmpty(table Table) bool {
	isEmpty, isKnown := v.emptyTables[table]
	if !isKnown {
		it := v.newIterator(table)
		isEmpty = !it.First()
		v.recordError(it.Close())
		v.emptyTables[table] = isEmpty
	}

	return isEmpty
}

// CountRows returns the number of rows in a table, but at most limit.
func (v *View) CountRows(table Table, limit int) (count int) {
	it := v.newIterator(table)
	for it.First(); it.Valid() && count < limit; it.Next() {
		count++
	}

	v.recordError(it.Close())
	return count
}

// Reconciled implements rules.Reader.
func (v *View) Reconciled(k rules.RowKey) *rules.Row { return v.LookupRow(TableReconciled, k) }

// Pending implements rules.Reader.
func (v *View) Pending(k rules.RowKey) *rules.Row { return v.LookupRow(TablePending, k) }
