package list

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// Limits of heartbeat intervals, which are in seconds.
const (
	MinHeartbeatSeconds   = 3
	MaxHeartbeatSeconds   = 31 * 24 * 3600
	MaxHeartbeatIntervals = 2048 // authorities of one list; each takes a few bytes in every head
)

// A HeartbeatInterval says that an authority's latest heartbeat must never be older than Interval
// seconds.
type HeartbeatInterval struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Interval  uint32
}

// HeartbeatIntervals returns one heartbeat interval for each authority that has one, in ascending
// order of the authorities. If an authority has several anchors, the shortest interval applies,
// whatever their status, so the heartbeat interval does not depend on the certificate that signed a
// credential.
func (l *List) HeartbeatIntervals() (intervals []HeartbeatInterval) {
	for i := range l.Anchors {
		if a := &l.Anchors[i]; a.StatusCoverage.Interval > 0 {
			intervals = append(
				intervals,
				HeartbeatInterval{Authority: a.Authority, Interval: a.StatusCoverage.Interval},
			)
		}
	}

	slices.SortStableFunc(intervals, func(a, b HeartbeatInterval) int {
		return cmp.Or(cmp.Compare(a.Authority, b.Authority), cmp.Compare(a.Interval, b.Interval))
	})

	return slices.CompactFunc(intervals, func(a, b HeartbeatInterval) bool { return a.Authority == b.Authority })
}

// HeartbeatIndex returns the index of an authority's heartbeat interval in s.HeartbeatIntervals.
func (s *Summary) HeartbeatIndex(authority string) (index int, found bool) {
	return slices.BinarySearchFunc(s.HeartbeatIntervals, authority, func(p HeartbeatInterval, code string) int {
		return cmp.Compare(p.Authority, code)
	})
}

func (l *List) checkHeartbeatIntervals() error {
	if n := len(l.HeartbeatIntervals()); n > MaxHeartbeatIntervals {
		return trust.BadField("anchors", "%d authorities have a heartbeat interval, but the limit is %d",
			n, MaxHeartbeatIntervals)
	}

	return nil
}
