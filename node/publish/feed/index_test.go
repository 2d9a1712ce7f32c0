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
	rare      = "plumless"
	colliding = "buckeroo"
)

// A sparseLog has a few leaves of the authority rare, and one of colliding at the index 7.
type sparseLog struct {
	own   []uint64
	root  trust.Digest
	reads int
}

const sparseSegments, sparseTail = 10, 20

func (*sparseLog) size() uint64 { return sparseSegments*leavesPerSegment + sparseTail }

func (l *sparseLog) segmentRoot(uint64) (trust.Digest, error) { return l.root, nil }

func (l *sparseLog) eachAuthority(from, to uint64, f func(uint64, string) error) error {
	for index := from; index < to; index++ {
		authority := "other"
		if slices.Contains(l.own, index) {
			authority = rare
		} else if index == 7 {
			authority = colliding
		}

		l.reads++
		if err := f(index, authority); err != nil {
			return err
		}
	}

	return nil
}

// checkSearch reads the leaves of rare in pages of two.
func checkSearch(t *testing.T, when string, x *authorityIndex, log *sparseLog, maxReads int) {
	t.Helper()

	var got []uint64
	for next := uint64(0); next < log.size(); {
		full := len(got) + 2
		next = trusttest.Must(x.searchForward(log, rare, next, func(index uint64) error {
			if len(got) == full {
				return errPageFull
			}

			got = append(got, index)
			return nil
		}))
	}

	if !slices.Equal(got, log.own) || log.reads > maxReads {
		t.Errorf("%s: search = %v in %d reads, want %v in at most %d", when, got, log.reads, log.own, maxReads)
	}

	log.reads = 0
}

func TestSearchSkipsOtherAuthorities(t *testing.T) {
	const (
		few = sparseTail + 12
		all = sparseSegments*leavesPerSegment + few
	)
	log := &sparseLog{
		own: []uint64{0, 1, 2, leavesPerSegment - 1, leavesPerSegment, sparseSegments*leavesPerSegment + 3},
	}
	x := &authorityIndex{dir: t.TempDir(), logger: slog.New(slog.DiscardHandler)}
	start := func() {
		for segment := range uint64(sparseSegments) {
			x.ensureSegmentFile(log, segment)
		}
	}

	start()
	log.reads = 0
	start()
	checkSearch(t, "after a restart", x, log, few)

	file := trusttest.Must(os.ReadFile(x.segmentPath(1)))
	file[0]++
	for _, damaged := range [][]byte{file, file[:100]} {
		if err := os.WriteFile(x.segmentPath(1), damaged, 0o600); err != nil {
			t.Fatal(err)
		}

		checkSearch(t, "with a corrupt file", x, log, leavesPerSegment+few)
	}

	log.own = []uint64{3, 5 * leavesPerSegment}
	log.root[0]++
	checkSearch(t, "after a truncation", x, log, all)
	checkSearch(t, "once more", x, log, few)

	x.dir = x.segmentPath(0)
	checkSearch(t, "without a writable directory", x, log, all)
}

func TestSearchBackward(t *testing.T) {
	index := &authorityIndex{dir: t.TempDir(), logger: slog.New(slog.DiscardHandler)}
	log := &sparseLog{own: []uint64{0, 8, leavesPerSegment - 1, leavesPerSegment, sparseSegments*leavesPerSegment + 3}}
	for segment := range uint64(sparseSegments) {
		index.ensureSegmentFile(log, segment)
	}

	log.reads = 0
	var got []uint64
	for before := log.size() + 1; before > 0; {
		pageEnd := len(got) + 2
		before = trusttest.Must(index.searchBackward(log, rare, before, func(leaf uint64) error {
			if len(got) == pageEnd {
				return errPageFull
			}

			got = slices.Insert(got, 0, leaf)
			return nil
		}))
	}

	const maxReads = 2 * sparseTail
	if !slices.Equal(got, log.own) || log.reads > maxReads {
		t.Errorf("searchBackward = %v in %d reads, want %v in at most %d", got, log.reads, log.own, maxReads)
	}
}
