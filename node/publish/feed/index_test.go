//go:build integration

package feed

import (
	"log/slog"
	"os"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// These two names have the same CRC-32.
const (
	rareAuthority      = "plumless"
	collidingAuthority = "buckeroo"
)

// A sparseLog has a few leaves of rareAuthority, and one of collidingAuthority at index 7.
type sparseLog struct {
	rareIndexes []uint64
	root        trust.Digest
	reads       int
}

const sparseSegments, sparseTail = 10, 20

func (*sparseLog) size() uint64 { return sparseSegments*leavesPerSegment + sparseTail }

func (l *sparseLog) segmentRoot(uint64) (trust.Digest, error) { return l.root, nil }

func (l *sparseLog) eachAuthority(from, to uint64, f func(uint64, string) error) error {
	for index := from; index < to; index++ {
		authority := "other"
		if slices.Contains(l.rareIndexes, index) {
			authority = rareAuthority
		} else if index == 7 {
			authority = collidingAuthority
		}

		l.reads++
		if err := f(index, authority); err != nil {
			return err
		}
	}

	return nil
}

// assertSearchFindsRareLeaves reads the leaves of rareAuthority in pages of two.
func assertSearchFindsRareLeaves(t *testing.T, when string, x *authorityIndex, log *sparseLog, maxReads int) {
	t.Helper()

	var got []uint64
	for next := uint64(0); next < log.size(); {
		full := len(got) + 2
		next = trusttest.Must(x.searchForward(log, rareAuthority, next, func(index uint64) error {
			if len(got) == full {
				return errPageFull
			}

			got = append(got, index)
			return nil
		}))
	}

	if !slices.Equal(got, log.rareIndexes) || log.reads > maxReads {
		t.Errorf("%s: search = %v in %d reads, want %v in at most %d", when, got, log.reads, log.rareIndexes, maxReads)
	}

	log.reads = 0
}

// The log has sparseSegments full segments and sparseTail more leaves, of which only those at
// rareIndexes belong to the authority that is searched for. The search always finds them, and scans
// a segment only if its index file is unusable.
func TestSearchSkipsOtherAuthorities(t *testing.T) {
	const (
		maxIndexedReads = sparseTail + 12
		maxScanReads    = sparseSegments*leavesPerSegment + maxIndexedReads
	)
	log := &sparseLog{
		rareIndexes: []uint64{0, 1, 2, leavesPerSegment - 1, leavesPerSegment, sparseSegments*leavesPerSegment + 3},
	}
	x := &authorityIndex{dir: t.TempDir(), logger: slog.New(slog.DiscardHandler)}
	buildIndex := func() {
		for segment := range uint64(sparseSegments) {
			x.ensureSegmentFile(log, segment)
		}
	}

	buildIndex()
	log.reads = 0
	buildIndex()
	assertSearchFindsRareLeaves(t, "after a restart", x, log, maxIndexedReads)

	file := trusttest.Must(os.ReadFile(x.segmentPath(1)))
	file[0]++
	for _, corrupt := range [][]byte{file, file[:100]} {
		if err := os.WriteFile(x.segmentPath(1), corrupt, 0o600); err != nil {
			t.Fatal(err)
		}

		assertSearchFindsRareLeaves(t, "with a corrupt file", x, log, leavesPerSegment+maxIndexedReads)
	}

	log.rareIndexes = []uint64{3, 5 * leavesPerSegment}
	log.root[0]++ // no index file matches the log any more
	assertSearchFindsRareLeaves(t, "after a truncation", x, log, maxScanReads)
	assertSearchFindsRareLeaves(t, "once more", x, log, maxIndexedReads)

	x.dir = x.segmentPath(0) // a file, not a directory
	assertSearchFindsRareLeaves(t, "without a writable directory", x, log, maxScanReads)
}

// A backward search in pages of two finds all leaves of a rare authority. It reads little more than
// the sparseTail leaves after the last indexed segment.
func TestSearchBackward(t *testing.T) {
	index := &authorityIndex{dir: t.TempDir(), logger: slog.New(slog.DiscardHandler)}
	log := &sparseLog{
		rareIndexes: []uint64{0, 8, leavesPerSegment - 1, leavesPerSegment, sparseSegments*leavesPerSegment + 3},
	}
	for segment := range uint64(sparseSegments) {
		index.ensureSegmentFile(log, segment)
	}

	log.reads = 0
	var got []uint64
	for before := log.size() + 1; before > 0; {
		pageEnd := len(got) + 2
		before = trusttest.Must(index.searchBackward(log, rareAuthority, before, func(leaf uint64) error {
			if len(got) == pageEnd {
				return errPageFull
			}

			got = slices.Insert(got, 0, leaf)
			return nil
		}))
	}

	const maxReads = 2 * sparseTail
	if !slices.Equal(got, log.rareIndexes) || log.reads > maxReads {
		t.Errorf("searchBackward = %v in %d reads, want %v in at most %d", got, log.reads, log.rareIndexes, maxReads)
	}
}
