package memo

import (
	"context"

	"github.com/hutong-project/hutong/node/tools/connector/state"
)

// A dirtySet holds the subjects about which a comparison must decide. The zero value holds everything.
type dirtySet struct {
	subjects map[state.ShortSubject]struct{}
	maxSize  int
}

// maxDirtySubjects returns the number above which everything counts as dirty in a share of rowCount rows. A larger set
// would save less time than its memory is worth.
func maxDirtySubjects(rowCount int) int { return max(rowCount/2, 10_000) }

func newDirtySet(rowCount int) dirtySet {
	return dirtySet{subjects: map[state.ShortSubject]struct{}{}, maxSize: maxDirtySubjects(rowCount)}
}

func (d *dirtySet) isEverything() bool { return d.subjects == nil }

func (d *dirtySet) addEverything() { d.subjects = nil }

func (d *dirtySet) add(subject state.ShortSubject) {
	if d.isEverything() {
		return
	}

	d.subjects[subject] = struct{}{}
	if len(d.subjects) > d.maxSize {
		d.addEverything()
	}
}

// touches reports whether a subject of r is dirty.
func (d *dirtySet) touches(r record) bool {
	for subject := range r.subjects() {
		if _, isDirty := d.subjects[subject]; isDirty {
			return true
		}
	}

	return d.isEverything()
}

// scan reads all stored records. It lets rows skip each row that has a fresh record, adds up the fresh records, and
// makes the subjects of the stale ones dirty. Those may concern a record that it has passed already, so its results are
// final only if no subject has become dirty.
func (m *Memo) scan(ctx context.Context, rows *rowIndex) error {
	m.forgetScan(rows)
	if m.dirty.isEverything() {
		return nil
	}

	if err := rows.load(ctx); err != nil {
		return err
	}

	var blocksSum uint64
	for number, block := range m.View.MemoBlocks() {
		blocksSum += blockChecksum(number, block)
		if hasStaleRecord := m.scanBlock(block, rows); hasStaleRecord {
			m.staleBlocks = append(m.staleBlocks, number)
		}
	}

	if blocksSum != m.blocksSum {
		m.dirty.addEverything()
	}

	if m.dirty.isEverything() {
		m.forgetScan(rows)
	}

	return ctx.Err()
}

// forgetScan restores the state in which nothing is skipped.
func (m *Memo) forgetScan(rows *rowIndex) {
	rows.rewind()
	m.skipped = recordSum{byTypeIndex: make([]int, len(m.stored.TypeCodes))}
	m.staleBlocks = nil
}

func (m *Memo) scanBlock(block []byte, rows *rowIndex) (hasStaleRecord bool) {
	for r := range recordsIn(block) {
		rowNumber, hasRow := 0, false
		if r.has(isSourceRowFlag) {
			rowNumber, hasRow = rows.take(r.id())
		}

		hasLostRow := r.has(isSourceRowFlag) && !hasRow
		if hasLostRow || r.dueAt() <= m.Now || m.dirty.touches(r) {
			hasStaleRecord = true
			for subject := range r.subjects() {
				m.dirty.add(subject)
			}

			continue
		}

		m.skipped.add(r)
		if hasRow {
			rows.skip(rowNumber)
		}
	}

	return hasStaleRecord
}
