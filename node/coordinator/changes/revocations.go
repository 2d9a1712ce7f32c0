package changes

import (
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A day is unusual if its revocations exceed both minRevocationThreshold and unusualFactor times
// the daily average of the preceding baselineDays.
const (
	minRevocationThreshold = 100
	unusualFactor          = 10
	baselineDays           = 28

	beijingOffset    = 8 * 3600 // days are counted in Beijing time
	leafBytesPerStep = 1 << 20
)

// A revocationCounter holds a member's daily revocation counts for recent days, and records which
// leaves they cover.
type revocationCounter struct {
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"` // of the next leaf to read

	// Began is when the node first read the log. Leaves that were no longer recent at that time do
	// not raise warnings.
	Began trust.Time `json:"began,omitzero"`
	// Today is the day of the last counted leaf, in days since 1970.
	Today int64 `json:"today"`
	// Days[n] is the count for the day n days before Today.
	Days []uint64 `json:"days"`

	FirstLoads firstLoads `json:"firstLoads,omitzero"`

	hasBacklog bool // the last step left leaves unread
}

func (c *revocationCounter) hasUnreadLeaves(member *registry.Province) bool {
	return member.Log.Size > 0 && (c.Index < member.Log.Size || c.Epoch != member.Entry.Epoch)
}

// syncEpoch moves to the member's current log. A new epoch may truncate leaves and use their
// indexes again.
func (c *revocationCounter) syncEpoch(member *registry.Province) {
	if c.Epoch != member.Entry.Epoch {
		retainedSize := uint64(0)
		if s := member.Entry.LogState; s != nil {
			retainedSize = s.Size
		}

		c.Index = min(c.Index, retainedSize)
	}

	c.Epoch = member.Entry.Epoch
}

// add counts n revocations. It reports whether they make their day unusual, which happens once a
// day at most.
func (c *revocationCounter) add(recordedAt trust.Time, n uint64) (threshold uint64, crossedThreshold bool) {
	if today := int64(recordedAt+beijingOffset) / day; today > c.Today || c.Days == nil {
		days := make([]uint64, baselineDays+1)
		copy(days[min(today-c.Today, baselineDays+1):], c.Days)
		c.Today = today
		c.Days = days
	}

	var baselineTotal uint64
	for _, count := range c.Days[1:] {
		baselineTotal += count
	}

	threshold = max(minRevocationThreshold, unusualFactor*baselineTotal/baselineDays)
	c.Days[0] = c.Days[0] + n
	return threshold, c.Days[0] > threshold && c.Days[0]-n <= threshold
}

// examineNextLeaves counts the revocations in the next leaves of the member's log. Every adverse
// event counts as a revocation, whatever its status, unless it is part of a first load.
func (e *memberExaminer) examineNextLeaves() error {
	counter := &e.Log
	member := e.member
	heartbeatOf := newHeartbeatLookup(e.view, member)
	defer func() {
		if counter.hasBacklog = counter.hasUnreadLeaves(member); !counter.hasBacklog {
			counter.FirstLoads.removeFinished(heartbeatOf)
		}
	}()

	if !counter.hasUnreadLeaves(member) {
		return nil
	}

	counter.syncEpoch(member)
	if counter.Began.IsZero() {
		counter.Began = e.now
	}

	leaves, err := state.Leaves(e.db, member.Code, counter.Index, member.Log.Size, leafBytesPerStep)
	if err != nil {
		return err
	}

	isRelevant := func(l statuslog.Leaf) bool { return l.Recorded >= counter.Began-recentPeriod-baselineDays*day }
	for _, raw := range leaves {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return err
		}

		if !isRelevant(leaf) { // years of older leaves may follow
			nextIndex, err := searchLog(e.db, member, isRelevant)
			counter.Index = max(counter.Index+1, nextIndex)
			return err
		}

		counter.Index++
		batch, err := statuslog.ReadBatch(leaf.RawBatch)
		if err != nil {
			continue // an unreadable batch revokes nothing
		}

		count := counter.countRevocations(&batch.Batch, leaf.Recorded, heartbeatOf)
		threshold, crossedThreshold := counter.add(leaf.Recorded, count)
		if crossedThreshold && leaf.Recorded > counter.Began-recentPeriod {
			e.raiseWarning(
				api.ChangeWarning{Kind: api.WarnRevocations},
				phrase.New("%d or more revocations on %s; up to %d a day would be usual",
					counter.Days[0], time.Unix(counter.Today*day, 0).UTC().Format(time.DateOnly), threshold),
			)
		}
	}

	return nil
}

func (c *revocationCounter) countRevocations(
	batch *statuslog.Batch,
	recordedAt trust.Time,
	heartbeatOf heartbeatLookup,
) (n uint64) {
	isFirstLoad := c.FirstLoads.addBatch(batch, recordedAt, heartbeatOf)
	for i := range batch.Events {
		event := &batch.Events[i]
		isBacklog := isFirstLoad && statement.IsFromConnector(event.SourceStatusCode)
		if event.IsAdverse() && !isBacklog {
			n++
		}
	}

	return n
}
