package head

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// HeartbeatTimes is what a cluster keeps of one authority's heartbeats.
type HeartbeatTimes struct {
	FirstAt  trust.Time // when the cluster accepted the first heartbeat
	LatestAt trust.Time // the log has all of the authority's changes up to this time; zero if no heartbeat counts
}

// IsOverdueAt reports whether, at the time asOf, there is no heartbeat or the latest heartbeat is
// more than intervalSeconds old.
func (t HeartbeatTimes) IsOverdueAt(intervalSeconds uint32, asOf trust.Time) bool {
	return t.LatestAt.IsZero() || asOf-t.LatestAt > trust.Time(intervalSeconds)
}

// A HeartbeatRun is what a head says about consecutive authorities among the heartbeat intervals of
// its trust list (rule F5 of docs/spec.md).
type HeartbeatRun struct {
	End      int // the index after the run's last authority
	IsOnTime bool
	// Time is the first heartbeat if the run is on time, and the latest heartbeat otherwise. It is
	// zero if the run states no time.
	Time trust.Time
}

// HeartbeatRuns is the decoded form of Head.Heartbeats. Each run starts at the End of the previous
// one.
type HeartbeatRuns []HeartbeatRun

// AuthorityCount returns the number of authorities that the runs describe.
func (runs HeartbeatRuns) AuthorityCount() int {
	if len(runs) == 0 {
		return 0
	}

	return runs[len(runs)-1].End
}

// Heartbeat returns what the head says about the authority at index i of intervals, which must be
// those of the trust list that the head pins. The true LatestAt may be later, and the true FirstAt
// earlier. Unless the runs cover exactly these intervals, every authority is overdue.
func (d *Document) Heartbeat(intervals []list.HeartbeatInterval, i int) (_ HeartbeatTimes, isOverdue bool) {
	runs := d.HeartbeatRuns
	if runs.AuthorityCount() != len(intervals) {
		return HeartbeatTimes{}, true
	}

	run := runs[sort.Search(len(runs), func(j int) bool { return runs[j].End > i })]
	if !run.IsOnTime {
		return HeartbeatTimes{LatestAt: run.Time}, true
	}

	return HeartbeatTimes{
		FirstAt:  max(run.Time, intervals[i].Since),
		LatestAt: max(d.Issued-trust.Time(intervals[i].Interval), earliestTime),
	}, false
}

// earliestTime is the earliest time that a run can state.
const earliestTime trust.Time = 1

// Encode returns the value of Head.Heartbeats for a head that is issued at issuedAt. No run may
// state a later time.
func (runs HeartbeatRuns) Encode(issuedAt trust.Time) (encoded []byte) {
	start := 0
	for _, run := range runs {
		encoded = run.appendTo(encoded, start, issuedAt)
		start = run.End
	}

	return encoded
}

// appendTo appends the encoding of a run that begins at the index start.
func (r HeartbeatRun) appendTo(encoded []byte, start int, issuedAt trust.Time) []byte {
	countAndFlag := 2 * uint64(r.End-start)
	if r.IsOnTime {
		countAndFlag++
	}

	var age uint64
	if !r.Time.IsZero() {
		age = uint64(issuedAt-r.Time) + 1
	}

	return binary.AppendUvarint(binary.AppendUvarint(encoded, countAndFlag), age)
}

// decodeHeartbeats reverses HeartbeatRuns.Encode, and accepts no other encoding (rule H1).
func (h *Head) decodeHeartbeats() (HeartbeatRuns, error) {
	var runs HeartbeatRuns
	end := 0
	for reader := bytes.NewReader(h.Heartbeats); reader.Len() > 0; {
		countAndFlag, err := binary.ReadUvarint(reader)
		if err != nil {
			return nil, malformedRunsError()
		}

		age, err := binary.ReadUvarint(reader)
		if err != nil {
			return nil, malformedRunsError()
		}

		count := countAndFlag / 2
		if count == 0 || count > uint64(list.MaxAnchors-end) || age > uint64(max(0, h.Issued)) {
			return nil, malformedRunsError()
		}

		end += int(count)
		run := HeartbeatRun{End: end, IsOnTime: countAndFlag%2 == 1}
		if age > 0 {
			run.Time = h.Issued - trust.Time(age) + 1
		}

		runs = append(runs, run)
	}

	if !slices.Equal(runs.Encode(h.Issued), h.Heartbeats) { // a number is not in its shortest form
		return nil, malformedRunsError()
	}

	return runs, nil
}

func malformedRunsError() error {
	return trust.BadField("heartbeats",
		"must hold runs of 1 to %d authorities in total, with times after 1970 and in the shortest encoding",
		list.MaxAnchors)
}
