package memo

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/hutong-project/hutong/node/tools/connector/state"
)

// The records are stored in blocks, because the database would take longer to yield a single record than the source
// takes to yield its row. A block's number is the ID of its last record, and no later block has that ID.

// recordsPerBlock is the size of a new block. A block is split when it has grown to twice as many.
const recordsPerBlock = 32

// blockChecksum returns the share of a block in the header's checksum. That is a sum, so an update need not read the
// other blocks.
func blockChecksum(number uint64, block []byte) uint64 { return xxhash.Sum64(block) ^ number }

// Save replaces the stale records by the new ones. The comparison must have finished without an error.
func (m *Memo) Save(ctx context.Context) error {
	if m.IsDisposable {
		return nil
	}

	w := &blockWriter{db: m.Store.NewMemoWriter(), blocksSum: m.blocksSum}
	if err := m.updateBlocks(ctx, w); err != nil {
		return err
	}

	if err := m.View.Err(); err != nil { // a record may rest on a failed read
		return err
	}

	journalNumber := m.View.JournalNumber()
	isUnchanged := w.blocksSum == m.blocksSum && journalNumber == m.stored.JournalNumber
	if isUnchanged && !m.dirty.isEverything() {
		return nil
	}

	value, err := encodeHeader(header{
		Revision:      revision,
		Terms:         xxhash.Sum64String(m.Terms),
		JournalNumber: journalNumber,
		ComparedAt:    max(m.Now, m.stored.ComparedAt),
		TypeCodes:     m.stored.TypeCodes,
	}, w.blocksSum)
	if err != nil {
		return err
	}

	return w.db.Finish(value, m.View)
}

// updateBlocks rewrites, in ascending order, each block that has a stale record or that a new record belongs in.
func (m *Memo) updateBlocks(ctx context.Context, w *blockWriter) error {
	if m.dirty.isEverything() {
		return m.replaceAllBlocks(ctx, w)
	}

	for {
		minNumber, hasWork, err := m.nextBlockToRewrite()
		if err != nil || !hasWork {
			return err
		}

		number, block := m.View.MemoBlockFrom(minNumber)
		if block == nil { // the new records come after the last block
			return m.writeRemainingRecords(ctx, w)
		}

		if len(m.staleBlocks) > 0 && m.staleBlocks[0] == number {
			m.staleBlocks = m.staleBlocks[1:]
		}

		if err := m.rewriteBlock(ctx, w, number, block); err != nil {
			return err
		}
	}
}

// nextBlockToRewrite returns the number of the first stale block that is left, or the ID of the next new record if
// that is lower. It reports false if neither is left.
func (m *Memo) nextBlockToRewrite() (minNumber uint64, ok bool, _ error) {
	nextNew, err := m.newRecords.peek()
	switch {
	case len(m.staleBlocks) == 0 && nextNew == nil:
		return 0, false, err
	case len(m.staleBlocks) == 0:
		return nextNew.id(), true, err
	case nextNew == nil:
		return m.staleBlocks[0], true, err
	}

	return min(m.staleBlocks[0], nextNew.id()), true, err
}

// replaceAllBlocks trusts none of the stored blocks, nor their checksum.
func (m *Memo) replaceAllBlocks(ctx context.Context, w *blockWriter) error {
	for number := range m.View.MemoBlocks() {
		if err := w.db.DeleteBlock(number); err != nil {
			return err
		}
	}

	w.blocksSum = 0
	return m.writeRemainingRecords(ctx, w)
}

// rewriteBlock merges the fresh records of a stored block with the new records up to its number.
func (m *Memo) rewriteBlock(ctx context.Context, w *blockWriter, number uint64, block []byte) error {
	w.oldNumber, w.oldBlock = number, block
	for r := range recordsIn(block) {
		if m.dirty.touches(r) { // all subjects of a stale record are dirty by now
			continue
		}

		if err := m.writeNewRecords(ctx, w, r.id()); err != nil {
			return err
		}

		if err := w.add(r); err != nil {
			return err
		}
	}

	if err := m.writeNewRecords(ctx, w, number); err != nil {
		return err
	}

	return w.flush()
}

func (m *Memo) writeRemainingRecords(ctx context.Context, w *blockWriter) error {
	if err := m.writeNewRecords(ctx, w, math.MaxUint64); err != nil {
		return err
	}

	return w.flush()
}

// writeNewRecords passes the new records with IDs up to maxID to w.
func (m *Memo) writeNewRecords(ctx context.Context, w *blockWriter, maxID uint64) error {
	for ctx.Err() == nil {
		r, err := m.newRecords.peek()
		if err != nil || r == nil || r.id() > maxID {
			return err
		}

		m.newRecords.drop()
		if err := w.add(r); err != nil {
			return err
		}
	}

	return ctx.Err()
}

// A blockWriter packs records with ascending IDs into blocks.
type blockWriter struct {
	db        *state.MemoWriter
	blocksSum uint64 // of the blocks in the database, with the writes so far

	queued []record
	block  []byte // is reused

	// The stored block that the queued records replace. oldBlock is nil if there is none, or it has been replaced.
	oldNumber uint64
	oldBlock  []byte
}

// add queues a record, which must stay unchanged until flush. Once there are enough for two blocks, it writes the
// first. It waits with that while the block would end between two records with the same ID.
func (w *blockWriter) add(r record) error {
	w.queued = append(w.queued, r)
	if len(w.queued) < 2*recordsPerBlock {
		return nil
	}

	end := len(w.queued) - recordsPerBlock
	if w.queued[end-1].id() == w.queued[end].id() {
		return nil
	}

	return w.write(end)
}

// flush writes all queued records.
func (w *blockWriter) flush() error { return w.write(len(w.queued)) }

// write takes count records from the queue, and stores them as one block in place of any old block. With a count of 0,
// it only deletes the old block.
func (w *blockWriter) write(count int) error {
	number, block := w.takeBlock(count)
	if bytes.Equal(block, w.oldBlock) { // as for rows that are parsed in every comparison
		w.oldBlock = nil
		return nil
	}

	if err := w.deleteOldBlock(); err != nil || count == 0 {
		return err
	}

	w.blocksSum += blockChecksum(number, block)
	return w.db.SetBlock(number, block)
}

// takeBlock removes the first count records from the queue, and joins them. The result is valid until the next call.
func (w *blockWriter) takeBlock(count int) (number uint64, block []byte) {
	w.block = w.block[:0]
	for _, r := range w.queued[:count] {
		number = r.id()
		w.block = append(w.block, r...)
	}

	w.queued = slices.Delete(w.queued, 0, count)
	return number, w.block
}

func (w *blockWriter) deleteOldBlock() error {
	if w.oldBlock == nil {
		return nil
	}

	w.blocksSum -= blockChecksum(w.oldNumber, w.oldBlock)
	w.oldBlock = nil
	return w.db.DeleteBlock(w.oldNumber)
}
