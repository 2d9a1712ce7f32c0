package transport

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

const (
	// MaxErrorBytes bounds the bytes of an error text that is kept for the status.
	MaxErrorBytes = 300
	// ProbationPeriod is how long a blamed peer is the last choice as a source.
	ProbationPeriod = time.Minute
	// maxSources bounds the peers that are asked for one item.
	maxSources = 8
)

// A PeerState records how an admitted peer has responded. A zero time means never.
type PeerState struct {
	LastSuccessAt    time.Time // the last successful stream in either direction
	LastFailureAt    time.Time
	LastError        string
	BlamedAt         time.Time
	MaxFormatVersion uint64        // the newest format version that the peer supports; 0 if unknown
	ClockOffset      time.Duration // how far the peer's clock was ahead at ClockSampledAt
	ClockSampledAt   time.Time
}

// PeerState returns the state of a peer.
func (t *Transport) PeerState(id peer.ID) PeerState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peerStates[id]
}

// UpdatePeerState changes the state of a peer. change must not call t.
func (t *Transport) UpdatePeerState(id peer.ID, change func(*PeerState)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	p := t.peerStates[id]
	change(&p)
	t.peerStates[id] = p
}

// recordStreamResult records the result of a stream. Cancellation is not the peer's fault.
func (t *Transport) recordStreamResult(id peer.ID, err error) {
	if t.AdmittedSet().Peers[id] == nil {
		return
	}

	t.UpdatePeerState(id, func(p *PeerState) {
		if err == nil {
			p.LastSuccessAt = time.Now()
		} else if !errors.Is(err, context.Canceled) {
			p.LastFailureAt = time.Now()
			p.LastError = wire.TruncateText(err.Error(), MaxErrorBytes)
		}
	})
}

// BlamePeer records that a peer did not have the requested data or falsified it. It ignores
// cancellation.
func (t *Transport) BlamePeer(id peer.ID, err error) {
	if !errors.Is(err, context.Canceled) {
		t.UpdatePeerState(id, func(p *PeerState) {
			p.BlamedAt = time.Now()
			p.LastError = wire.TruncateText(err.Error(), MaxErrorBytes)
		})
	}
}

// IsConnected reports whether a connection to the peer is open.
func (t *Transport) IsConnected(id peer.ID) bool {
	return t.host.Network().Connectedness(id) == network.Connected
}

// PeersOf returns the peers of a province, the most recent responder first.
func (t *Transport) PeersOf(province trust.Province) []peer.ID {
	ids := slices.Clone(t.AdmittedSet().PeerIDsByProvince[province])
	respondedAt := make(map[peer.ID]time.Time, len(ids))
	for _, id := range ids {
		if p := t.PeerState(id); p.LastSuccessAt.After(p.LastFailureAt) {
			respondedAt[id] = p.LastSuccessAt
		}
	}

	slices.SortStableFunc(ids, func(x, y peer.ID) int { return respondedAt[y].Compare(respondedAt[x]) })
	return ids
}

// RotatedPeersOf returns the peers of a province in list order, rotated by rotation positions.
// Peers whose latest stream failed within ProbationPeriod are last.
func (t *Transport) RotatedPeersOf(province trust.Province, rotation uint32) []peer.ID {
	ids := t.AdmittedSet().PeerIDsByProvince[province]
	start := rotation % uint32(max(len(ids), 1))
	failedPeers, healthyPeers := partitionPeers(slices.Concat(ids[start:], ids[:start]), func(id peer.ID) bool {
		p := t.PeerState(id)
		return p.LastFailureAt.After(p.LastSuccessAt) && time.Since(p.LastFailureAt) < ProbationPeriod
	})

	return append(healthyPeers, failedPeers...)
}

// ConnectedPeersOf is like PeersOf but returns only connected peers.
func (t *Transport) ConnectedPeersOf(province trust.Province) []peer.ID {
	connected, _ := partitionPeers(t.PeersOf(province), t.IsConnected)
	return connected
}

// FetchSourcesFor returns the peers to ask for the data that a province's head pins. The order is:
// the province's peers that seem reachable, the sender of the head, the province's other peers,
// random connected peers, random other peers. Recently blamed peers are last, but are not displaced
// by random peers, which may not have the data.
func (t *Transport) FetchSourcesFor(province trust.Province, sender peer.ID) []peer.ID {
	admittedSet := t.AdmittedSet()
	ownPeers := admittedSet.PeerIDsByProvince[province]

	// A node that has just started is still connecting. If it began with a relay, the province's
	// next push would make it discard a partly received response.
	notFailedPeers, _ := partitionPeers(ownPeers, func(id peer.ID) bool {
		p := t.PeerState(id)
		return !p.LastFailureAt.After(p.LastSuccessAt)
	})

	firstPeers := slices.Concat(t.ConnectedPeersOf(province), notFailedPeers, []peer.ID{sender})
	if slices.Contains(ownPeers, sender) {
		firstPeers = slices.Insert(firstPeers, 0, sender)
	}

	allPeers := slices.Collect(maps.Keys(admittedSet.Peers))
	rand.Shuffle(len(allPeers), func(i, j int) { allPeers[i], allPeers[j] = allPeers[j], allPeers[i] })
	connectedPeers, otherPeers := partitionPeers(allPeers, t.IsConnected)
	randomPeers := t.withBlamedLast(slices.Concat(connectedPeers, otherPeers))
	return t.withBlamedLast(t.limitSources(slices.Concat(firstPeers, ownPeers, randomPeers)))
}

// IsBlamed reports whether the peer was blamed within ProbationPeriod.
func (t *Transport) IsBlamed(id peer.ID) bool {
	return time.Since(t.PeerState(id).BlamedAt) < ProbationPeriod
}

func (t *Transport) withBlamedLast(ids []peer.ID) []peer.ID {
	blamedPeers, otherPeers := partitionPeers(ids, t.IsBlamed)
	return append(otherPeers, blamedPeers...)
}

// SubjectKeySources returns the peers to ask for a province's subject key: its own peers, then
// connected peers of other provinces.
func (t *Transport) SubjectKeySources(province trust.Province) []peer.ID {
	ids := t.PeersOf(province)
	for _, otherProvince := range t.AdmittedSet().TargetProvinces {
		ids = append(ids, t.ConnectedPeersOf(otherProvince)...)
	}

	return t.limitSources(ids)
}

// limitSources returns the first maxSources distinct admitted peers.
func (t *Transport) limitSources(ids []peer.ID) (sources []peer.ID) {
	for _, id := range ids {
		if len(sources) < maxSources && t.AdmittedSet().Peers[id] != nil && !slices.Contains(sources, id) {
			sources = append(sources, id)
		}
	}

	return sources
}

func partitionPeers(ids []peer.ID, match func(peer.ID) bool) (matching, rest []peer.ID) {
	for _, id := range ids {
		if match(id) {
			matching = append(matching, id)
		} else {
			rest = append(rest, id)
		}
	}

	return matching, rest
}
