package memo

import (
	"cmp"
	"context"
	"math/bits"
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A rowIndex finds the rows of a share by their fingerprints, and knows which of them must still be parsed.
type rowIndex struct {
	share   snapshot.Share
	entries []indexEntry // sorted by fingerprint; nil until load
	next    int          // the first entry that take has not passed

	skipped, parsed bitSet // by the number of the row
}

// An indexEntry has its fingerprint in halves, so that it takes 12 bytes and not 16.
type indexEntry struct{ high, low, rowNumber uint32 }

func (e indexEntry) fingerprint() uint64 { return uint64(e.high)<<32 | uint64(e.low) }

func newRowIndex(share snapshot.Share) *rowIndex {
	return &rowIndex{share: share, skipped: newBitSet(share.RowCount), parsed: newBitSet(share.RowCount)}
}

// load reads the fingerprints, unless it has done so already.
func (x *rowIndex) load(ctx context.Context) error {
	if x.entries != nil {
		return nil
	}

	x.entries = make([]indexEntry, 0, x.share.RowCount)
	err := x.share.VisitFingerprints(ctx, func(number int, fingerprint uint64) {
		x.entries = append(x.entries, indexEntry{uint32(fingerprint >> 32), uint32(fingerprint), uint32(number)})
	})

	sortEntries(x.entries, 64-8)
	return err
}

// sortEntries sorts entries whose fingerprints agree above the byte at shift. It is a radix sort in place, because
// slices.SortFunc alone takes a tenth of a comparison.
func sortEntries(entries []indexEntry, shift int) {
	if len(entries) < 64 || shift < 0 {
		slices.SortFunc(entries, func(a, b indexEntry) int { return cmp.Compare(a.fingerprint(), b.fingerprint()) })
		return
	}

	var sizes, ends, next [256]int // of the part for each value of the byte; next is its first unsorted entry
	for _, e := range entries {
		sizes[byte(e.fingerprint()>>shift)]++
	}

	end := 0
	for part, size := range sizes {
		next[part] = end
		end += size
		ends[part] = end
	}

	for part := range sizes {
		for next[part] < ends[part] { // each swap puts one entry into its part
			home := byte(entries[next[part]].fingerprint() >> shift)
			entries[next[part]], entries[next[home]] = entries[next[home]], entries[next[part]]
			next[home]++
		}

		sortEntries(entries[ends[part]-sizes[part]:ends[part]], shift-8)
	}
}

// rewind prepares for a scan, in which no row is skipped yet.
func (x *rowIndex) rewind() {
	x.next = 0
	clear(x.skipped)
}

// take returns a row with a fingerprint that no earlier call since rewind has returned, and reports whether there is
// one. Equal rows thus need a record each. The fingerprints of successive calls must not descend.
func (x *rowIndex) take(fingerprint uint64) (rowNumber int, ok bool) {
	for x.next < len(x.entries) && x.entries[x.next].fingerprint() < fingerprint {
		x.next++
	}

	if x.next == len(x.entries) || x.entries[x.next].fingerprint() != fingerprint {
		return 0, false
	}

	x.next++
	return int(x.entries[x.next-1].rowNumber), true
}

func (x *rowIndex) skip(rowNumber int) { x.skipped.add(rowNumber) }

// parseUnskipped calls parse with the rows that are neither skipped nor parsed already, if there are any.
func (x *rowIndex) parseUnskipped(parse func(Visitor) error) error {
	if x.skipped.count()+x.parsed.count() == x.share.RowCount {
		return nil
	}

	claim := func(rowNumber int) bool {
		if x.skipped.has(rowNumber) || x.parsed.has(rowNumber) {
			return false
		}

		x.parsed.add(rowNumber)
		return true
	}

	return parse(func(ctx context.Context, visit func(*source.Row) error) error {
		return x.share.VisitSelected(ctx, claim, visit)
	})
}

// A bitSet is a set of small numbers.
type bitSet []uint64

func newBitSet(size int) bitSet { return make(bitSet, (size+63)/64) }

func (s bitSet) add(n int) { s[n/64] |= 1 << (n % 64) }

func (s bitSet) has(n int) bool { return s[n/64]&(1<<(n%64)) != 0 }

func (s bitSet) count() (count int) {
	for _, word := range s {
		count += bits.OnesCount64(word)
	}

	return count
}
