package federation

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust"
)

const (
	// sampleLifetime is how long a measurement of a peer's clock is used.
	sampleLifetime = 10 * time.Minute
	// minClocks is the number of provinces needed to judge this node's clock. One province alone
	// must not stop a node from signing.
	minClocks = 2
)

// A ClockOffset is how far a peer's clock is ahead of this node's. Its error is at most half the
// round trip of an exchange.
type ClockOffset struct {
	Peer     peer.ID
	Province trust.Province // the first that names the peer
	Offset   time.Duration
}

// clockSample returns a peer's offset from one exchange. sent and received are local times; theirs
// is in Unix milliseconds.
func clockSample(sent, received time.Time, theirs uint64) time.Duration {
	middle := sent.Add(received.Sub(sent) / 2)
	return time.UnixMilli(int64(theirs)).Sub(middle)
}

// Clocks returns the offsets measured in the last ten minutes, sorted by peer. Only a leader
// measures them.
func (n *Node) Clocks() []ClockOffset {
	a := n.net.Admitted()
	var all []ClockOffset
	for id := range a.Peers {
		state := n.net.State(id)
		if home, ok := a.Home(id); ok && !state.ClockAt.IsZero() && time.Since(state.ClockAt) < sampleLifetime {
			all = append(all, ClockOffset{Peer: id, Province: home, Offset: state.Clock})
		}
	}

	slices.SortFunc(all, func(x, y ClockOffset) int { return cmp.Compare(x.Peer, y.Peer) })
	return all
}

// ClockOffset returns how far this node's clock is behind the median of the other provinces; a
// negative value means ahead. Each province counts once, and more than half must disagree with this
// clock to move the result. ok is false with fewer than two provinces.
func (n *Node) ClockOffset() (offset time.Duration, ok bool) {
	byProvince := map[trust.Province][]time.Duration{}
	for _, c := range n.Clocks() {
		byProvince[c.Province] = append(byProvince[c.Province], c.Offset)
	}

	var medians []time.Duration
	for _, offsets := range byProvince {
		medians = append(medians, medianNearestZero(offsets))
	}

	if len(medians) < minClocks {
		return 0, false
	}

	return medianNearestZero(medians), true
}

// medianNearestZero returns the median. For an even count it returns the value nearest to zero
// between the two middle ones.
func medianNearestZero(offsets []time.Duration) time.Duration {
	slices.Sort(offsets)
	low := offsets[(len(offsets)-1)/2]
	high := offsets[len(offsets)/2]
	switch {
	case low <= 0 && high >= 0 && low != high:
		return 0
	case low.Abs() < high.Abs():
		return low
	}

	return high
}
