package federation

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust"
)

const (
	// clockSampleLifetime is how long a measurement of a peer's clock is used.
	clockSampleLifetime = 10 * time.Minute
	// minClockProvinces is the number of provinces needed to judge this node's clock. One province
	// alone must not stop a node from signing.
	minClockProvinces = 2
)

// A ClockOffset is how far a peer's clock is ahead of this node's. Its error is at most half the
// round trip of an exchange.
type ClockOffset struct {
	Peer     peer.ID
	Province trust.Province // the first province that lists the peer
	Offset   time.Duration
}

// estimateClockOffset returns a peer's clock offset as measured by one exchange. sentAt and
// receivedAt are local times.
func estimateClockOffset(sentAt, receivedAt time.Time, peerUnixMilli uint64) time.Duration {
	midpoint := sentAt.Add(receivedAt.Sub(sentAt) / 2)
	return time.UnixMilli(int64(peerUnixMilli)).Sub(midpoint)
}

// PeerClockOffsets returns the offsets measured in the last ten minutes, sorted by peer. Only a
// leader measures them.
func (n *Node) PeerClockOffsets() []ClockOffset {
	admittedSet := n.net.AdmittedSet()
	var offsets []ClockOffset
	for id := range admittedSet.Peers {
		state := n.net.PeerState(id)
		province, isAdmitted := admittedSet.ProvinceOf(id)
		hasRecentSample := !state.ClockSampledAt.IsZero() && time.Since(state.ClockSampledAt) < clockSampleLifetime
		if isAdmitted && hasRecentSample {
			offsets = append(offsets, ClockOffset{Peer: id, Province: province, Offset: state.ClockOffset})
		}
	}

	slices.SortFunc(offsets, func(x, y ClockOffset) int { return cmp.Compare(x.Peer, y.Peer) })
	return offsets
}

// MedianClockOffset returns how far this node's clock is behind the median of the other provinces;
// a negative value means ahead. Each province counts once, and more than half must disagree with
// this clock to move the result. ok is false with fewer than two provinces.
func (n *Node) MedianClockOffset() (offset time.Duration, ok bool) {
	byProvince := map[trust.Province][]time.Duration{}
	for _, c := range n.PeerClockOffsets() {
		byProvince[c.Province] = append(byProvince[c.Province], c.Offset)
	}

	var medians []time.Duration
	for _, offsets := range byProvince {
		medians = append(medians, medianNearestZero(offsets))
	}

	if len(medians) < minClockProvinces {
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
