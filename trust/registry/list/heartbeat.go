package list

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// Limits of heartbeat intervals, which are in seconds.
const (
	MinHeartbeatSeconds = 3
	MaxHeartbeatSeconds = 31 * 24 * 3600
)

// A HeartbeatInterval says that an authority's latest heartbeat must never be older than Interval
// seconds.
type HeartbeatInterval struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Interval  uint32
	Since     trust.Time // the earliest start of coverage among the authority's anchors with an interval
}

// HeartbeatIntervals returns one heartbeat interval for each authority that has one, in ascending
// order of the authorities. If an authority has several anchors, the shortest interval applies,
// whatever their status, so the heartbeat interval does not depend on the certificate that signed a
// credential.
func (l *List) HeartbeatIntervals() (intervals []HeartbeatInterval) {
	indexByAuthority := map[string]int{}
	for i := range l.Anchors {
		authority, coverage := l.Anchors[i].Authority, &l.Anchors[i].StatusCoverage
		if coverage.Interval == 0 {
			continue
		}

		if index, found := indexByAuthority[authority]; found {
			intervals[index].Interval = min(intervals[index].Interval, coverage.Interval)
			intervals[index].Since = min(intervals[index].Since, coverage.Since)
			continue
		}

		indexByAuthority[authority] = len(intervals)
		interval := HeartbeatInterval{Authority: authority, Interval: coverage.Interval, Since: coverage.Since}
		intervals = append(intervals, interval)
	}

	slices.SortStableFunc(intervals, func(a, b HeartbeatInterval) int { return cmp.Compare(a.Authority, b.Authority) })
	return intervals
}

// HeartbeatIndex returns the index of an authority's heartbeat interval in s.HeartbeatIntervals.
func (s *Summary) HeartbeatIndex(authority string) (index int, found bool) {
	return slices.BinarySearchFunc(s.HeartbeatIntervals, authority, func(p HeartbeatInterval, code string) int {
		return cmp.Compare(p.Authority, code)
	})
}
