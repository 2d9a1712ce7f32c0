package head

import (
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// maxRunsBytes is the size of the longest Head.Heartbeats that a cluster writes. After two rounds of
// base64, it leaves 5 KiB of MaxBytes for the rest of the head.
const maxRunsBytes = 24 << 10

// mergeSteps trade exact times for bytes, because every head goes to every province. A step applies
// only if the runs are still longer than aboveBytes. No step changes whether an authority is overdue.
var mergeSteps = []struct {
	aboveBytes int
	canMerge   func(a, b HeartbeatRun) bool
}{
	// This step does not affect an authority that is on time and whose first heartbeat is in the
	// trust list.
	{2 << 10, func(a, b HeartbeatRun) bool { return a.IsOnTime == b.IsOnTime && a.Time.IsZero() == b.Time.IsZero() }},
	{4 << 10, haveSameState},
}

// haveSameState reports whether two runs are both on time, both overdue since some time, or both
// without a heartbeat. The last two states must stay distinct: a suspension becomes indeterminate
// when the latest heartbeat is old enough, but not when there is none.
func haveSameState(a, b HeartbeatRun) bool {
	return a.IsOnTime == b.IsOnTime && (a.IsOnTime || a.Time.IsZero() == b.Time.IsZero())
}

// NewHeartbeatRuns returns the runs for a head that is issued at issuedAt. times has one element for
// each of intervals. The runs always fit into a head, and never give an authority a better state
// than it has. omittedCount is the number of authorities that are on time but are reported as
// overdue for lack of space.
func NewHeartbeatRuns(
	issuedAt trust.Time,
	intervals []list.HeartbeatInterval,
	times []HeartbeatTimes,
) (runs HeartbeatRuns, omittedCount int) {
	for i, interval := range intervals {
		run := exactRun(issuedAt, interval, times[i])
		run.End = i + 1
		runs = runs.appendOrMerge(run, func(a, b HeartbeatRun) bool {
			return a.IsOnTime == b.IsOnTime && a.Time == b.Time
		})
	}

	for _, step := range mergeSteps {
		if len(runs.Encode(issuedAt)) > step.aboveBytes {
			runs = runs.merge(step.canMerge)
		}
	}

	if len(runs.Encode(issuedAt)) <= maxRunsBytes {
		return runs, 0
	}

	runs = runs.prefixThatFits(issuedAt)
	tail := HeartbeatRun{End: len(intervals), Time: issuedAt}
	for i := runs.AuthorityCount(); i < len(intervals); i++ {
		// The tail always has a time, because without one, old suspensions would stay certain.
		tail.Time = min(tail.Time, max(times[i].LatestAt, earliestTime))
		if !times[i].IsOverdueAt(intervals[i].Interval, issuedAt) {
			omittedCount++
		}
	}

	return append(runs, tail), omittedCount
}

// exactRun returns the run, without End, that describes one authority.
func exactRun(issuedAt trust.Time, interval list.HeartbeatInterval, times HeartbeatTimes) HeartbeatRun {
	overdueRun := HeartbeatRun{Time: min(times.LatestAt, issuedAt)}
	switch {
	case times.IsOverdueAt(interval.Interval, issuedAt):
		return overdueRun
	case times.FirstAt <= interval.Since:
		return HeartbeatRun{IsOnTime: true}
	case times.FirstAt > issuedAt:
		// The first heartbeat overtook the head. A run cannot state its time, so it must wait for the
		// next head.
		return overdueRun
	default:
		return HeartbeatRun{IsOnTime: true, Time: times.FirstAt}
	}
}

// appendOrMerge appends next, or extends the last run and keeps the worse of the two times.
func (runs HeartbeatRuns) appendOrMerge(next HeartbeatRun, canMerge func(a, b HeartbeatRun) bool) HeartbeatRuns {
	if len(runs) == 0 || !canMerge(runs[len(runs)-1], next) {
		return append(runs, next)
	}

	last := &runs[len(runs)-1]
	last.End = next.End
	if last.IsOnTime {
		last.Time = max(last.Time, next.Time)
	} else {
		last.Time = min(last.Time, next.Time)
	}

	return runs
}

func (runs HeartbeatRuns) merge(canMerge func(a, b HeartbeatRun) bool) (merged HeartbeatRuns) {
	for _, run := range runs {
		merged = merged.appendOrMerge(run, canMerge)
	}

	return merged
}

// prefixThatFits returns the first runs that leave room for one more run within maxRunsBytes.
func (runs HeartbeatRuns) prefixThatFits(issuedAt trust.Time) HeartbeatRuns {
	var encoded []byte
	start := 0
	for i, run := range runs {
		encoded = run.appendTo(encoded, start, issuedAt)
		if len(encoded) > maxRunsBytes-2*binary.MaxVarintLen64 {
			return runs[:i]
		}

		start = run.End
	}

	return runs
}

// HasSameStates reports whether both agree on which authorities are on time, which are overdue,
// and which have no heartbeat. It ignores the times.
func (runs HeartbeatRuns) HasSameStates(other HeartbeatRuns) bool {
	return slices.EqualFunc(runs.merge(haveSameState), other.merge(haveSameState), func(a, b HeartbeatRun) bool {
		return a.End == b.End && haveSameState(a, b)
	})
}
