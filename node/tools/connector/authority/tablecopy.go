package authority

import (
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// readOverlap is how long a change keeps being read again, because its transaction may commit late
// or the source's clock may lag. A comparison finds the changes that appear even later.
const readOverlap = time.Minute

// A tableCopy is what an authority knows about the age of its stored rows.
//
// Polls and comparisons reach an authority in any order, and a busy one misses polls. So the authority decides what
// it may do with a snapshot, by the snapshot's ID.
type tableCopy struct {
	comparison    *storedComparison // nil if the authority must start with a comparison
	comparisonErr error             // why a later comparison has failed, or nil
	shareSize     int               // the authority's rows in the last snapshot of the whole table
	misnamedCount int               // the new rows with a doubtful name that polls have found since the comparison

	cursor         time.Time // where the next incremental read must start
	latestChangeAt int64     // in Unix microseconds

	storedID        uint64 // the snapshot that was stored last; a comparison may lower it
	minIDToSend     uint64 // see canSend
	minComparisonID uint64 // see discardComparisons
}

// A storedComparison is what remains of a comparison once its rows are stored.
type storedComparison struct {
	source.ReadResult
	info        *remote.Authority // as it was before the table was read
	counts      parse.Counts
	census      parse.PackedCensus
	orphanCount int
	signs       limit.Signs
}

// canPoll reports whether incremental reads can keep the copy up to date.
func (t *tableCopy) canPoll() bool { return t.comparison != nil && t.comparison.SupportsIncremental }

// canStorePoll reports whether a poll continues the copy. It does not if the authority has missed earlier polls,
// or if a comparison has been stored while the poll was running.
func (t *tableCopy) canStorePoll(s *snapshot.Snapshot) bool {
	return t.canPoll() && s.ID > t.storedID && !s.Since.After(t.cursor)
}

// canSend reports whether the copy is recent enough to send events from.
//
// Its snapshot must have begun after the last read of the log. Otherwise a second connector could have sent
// a newer status in between, and this one would take its own older row for a change and undo that status.
// An old copy of the log is harmless, because the node then refuses the batch's number. The snapshot must
// also not be older than a poll that has brought new rows.
func (t *tableCopy) canSend() bool { return t.storedID >= t.minIDToSend }

// recordComparison records that the rows of c have been stored.
func (t *tableCopy) recordComparison(c *Comparison) {
	read := c.differences.Read
	t.comparison = &storedComparison{
		ReadResult:  read.ReadResult,
		info:        c.info,
		counts:      read.Counts,
		census:      read.Census.Pack(),
		orphanCount: c.differences.OrphanCount,
		signs:       c.signs,
	}
	t.comparisonErr = nil
	t.misnamedCount = 0
	t.storedID = c.share.ID
	t.latestChangeAt = read.LatestChangeAt

	// The rows are older than those of the polls since the comparison started, and may have replaced them.
	// So those polls must be repeated.
	t.cursor = nextReadSince(read.AsOf, read.LatestChangeAt)
	if !c.cursor.IsZero() && c.cursor.Before(t.cursor) {
		t.cursor = c.cursor
	}
}

// advanceCursor records that the copy has all its rows of a poll.
func (t *tableCopy) advanceCursor(s *snapshot.Snapshot, latestChangeAt int64) {
	t.latestChangeAt = max(t.latestChangeAt, latestChangeAt)
	t.cursor = nextReadSince(s.AsOf, t.latestChangeAt)
	t.storedID = s.ID
}

// nextReadSince returns the time from which the next incremental read must start. It takes the
// latest time of change so far into account, in case the source's clock or time zone is far behind.
func nextReadSince(asOf time.Time, latestChangeAt int64) time.Time {
	overlapStart := asOf.Add(-readOverlap).UnixMicro()
	justAfterLatestChange := latestChangeAt + time.Second.Microseconds()
	return time.UnixMicro(min(overlapStart, justAfterLatestChange))
}

// discardComparisons makes the authority wait for a comparison that has not started yet, because the earlier
// ones rest on something that has changed.
func (a *Authority) discardComparisons() {
	a.table.comparison = nil
	a.table.minComparisonID = a.shared.NextSnapshotID()
}
