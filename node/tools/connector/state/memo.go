package state

import (
	"iter"
	"slices"
)

// MemoHeader returns the header that package memo has stored, or nil.
func (v *View) MemoHeader() []byte { return v.singleValue(tableMemoHeader) }

// MemoBlocks yields the blocks that package memo has stored, in the order of their numbers. The slice is reused.
func (v *View) MemoBlocks() iter.Seq2[uint64, []byte] { return v.numberedValues(tableMemoBlocks, 0) }

// MemoBlockFrom returns a copy of the first block whose number is at least minNumber. It is nil if there is none.
func (v *View) MemoBlockFrom(minNumber uint64) (number uint64, block []byte) {
	for number, block := range v.numberedValues(tableMemoBlocks, minNumber) {
		return number, slices.Clone(block)
	}

	return 0, nil
}

// A MemoWriter updates what package memo has stored. Any goroutine may use one. A large update is not atomic, so the
// header must show whether the blocks belong to it.
type MemoWriter struct{ sideBatch }

// NewMemoWriter returns a writer, whose writes are complete only after Finish.
func (s *Store) NewMemoWriter() *MemoWriter { return &MemoWriter{sideBatch{store: s}} }

// SetBlock stores a block under a number.
func (w *MemoWriter) SetBlock(number uint64, block []byte) error {
	return w.set(tableMemoBlocks, numberKey(number), block)
}

// DeleteBlock removes the block with a number.
func (w *MemoWriter) DeleteBlock(number uint64) error {
	return w.delete(tableMemoBlocks, numberKey(number))
}

// Finish stores the header, and removes the journal entries of v, which the new memo has taken into account.
func (w *MemoWriter) Finish(header []byte, v *View) error {
	if err := w.set(tableMemoHeader, nil, header); err != nil {
		return err
	}

	for number := range v.numberedValues(tableJournal, 0) {
		if err := w.delete(tableJournal, numberKey(number)); err != nil {
			return err
		}
	}

	return w.Flush()
}

// singleValue returns a copy of the value of a table that has only one, or nil.
func (v *View) singleValue(table Table) (value []byte) {
	it := v.newIterator(table)
	if it.First() {
		value = slices.Clone(it.Value())
	}

	v.recordError(it.Close())
	return value
}
