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
	// MaxError bounds the bytes of an error text that is kept for the status.
	MaxError = 300
	// Probation is how long a blamed peer is the last choice as a source.
	Probation = time.Minute
	// maxSources bounds the peers that are asked for one item.
	maxSources = 8
)

// A PeerState records how an admitted peer has responded. A zero time means never.
type PeerState struct {
	LastOK      time.Time // the last successful stream in either direction
	LastFailure time.Time
	LastError   string
	BlamedAt    time.Time
	Reads       uint64        // the newest format version that the peer supports; 0 if unknown
	Clock       time.Duration // how far the peer's clock was ahead at ClockAt
	ClockAt     time.Time
}

// State returns the state of a peer.
func (t *Transport) State(id peer.ID) PeerState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peers[id]
}

// Update changes the state of a peer. change must not call t.
func (t *Transport) Update(id peer.ID, change func(*PeerState)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	p := t.peers[id]
	change(&p)
	t.peers[id] = p
}

// record records the result of a stream. Cancellation is not the peer's fault.
func (t *Transport) record(id peer.ID, err error) {
	if t.Admitted().Peers[id] == nil {
		return
	}

	t.Update(id, func(p *PeerState) {
		if err == nil {
			p.LastOK = time.Now()
		} else if !errors.Is(err, context.Canceled) {
			p.LastFailure = time.Now()
			p.LastError = wire.Clip(err.Error(), MaxError)
		}
	})
}

// Blame records that a peer lacked or falsified the requested data. It ignores cancellation.
func (t *Transport) Blame(id peer.ID, err error) {
	if !errors.Is(err, context.Canceled) {
		t.Update(id, func(p *PeerState) {
			p.BlamedAt = time.Now()
			p.LastError = wire.Clip(err.Error(), MaxError)
		})
	}
}

// Connected reports whether a connection to the peer is open.
func (t *Transport) Connected(id peer.ID) bool {
	return t.host.Network().Connectedness(id) == network.Connected
}

// PeersOf returns the peers of a province, the most recent responder first.
func (t *Transport) PeersOf(code trust.Province) []peer.ID {
	ids := slices.Clone(t.Admitted().PeerIDsByProvince[code])
	responded := make(map[peer.ID]time.Time, len(ids))
	for _, id := range ids {
		if p := t.State(id); p.LastOK.After(p.LastFailure) {
			responded[id] = p.LastOK
		}
	}

	slices.SortStableFunc(ids, func(x, y peer.ID) int { return responded[y].Compare(responded[x]) })
	return ids
}

// InTurn returns the peers of a province in list order, rotated by turn. Peers whose latest stream
// failed within Probation are last.
func (t *Transport) InTurn(code trust.Province, turn uint32) []peer.ID {
	ids := t.Admitted().PeerIDsByProvince[code]
	first := turn % uint32(max(len(ids), 1))
	failed, good := splitPeers(slices.Concat(ids[first:], ids[:first]), func(id peer.ID) bool {
		p := t.State(id)
		return p.LastFailure.After(p.LastOK) && time.Since(p.LastFailure) < Probation
	})

	return append(good, failed...)
}

// ConnectedOf is like PeersOf but returns only connected peers.
func (t *Transport) ConnectedOf(code trust.Province) []peer.ID {
	connected, _ := splitPeers(t.PeersOf(code), t.Connected)
	return connected
}

// Sources returns the peers to ask for the data that a province's head pins. The order is: the
// sender of the head, the peers of the province, random connected peers, random other peers.
// Recently blamed peers are last.
func (t *Transport) Sources(code trust.Province, sender peer.ID) []peer.ID {
	a := t.Admitted()
	all := slices.Collect(maps.Keys(a.Peers))
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	connected, others := splitPeers(all, t.Connected)
	ids := slices.Concat([]peer.ID{sender}, a.PeerIDsByProvince[code], connected, others)
	blamed, good := splitPeers(ids, func(id peer.ID) bool { return time.Since(t.State(id).BlamedAt) < Probation })
	return t.limitSources(append(good, blamed...))
}

// Holders returns the peers to ask for a province's subject key: its own peers, then connected
// peers of other provinces.
func (t *Transport) Holders(code trust.Province) []peer.ID {
	ids := t.PeersOf(code)
	for _, other := range t.Admitted().TargetProvinces {
		ids = append(ids, t.ConnectedOf(other)...)
	}

	return t.limitSources(ids)
}

// limitSources returns the first maxSources distinct admitted peers.
func (t *Transport) limitSources(ids []peer.ID) (first []peer.ID) {
	for _, id := range ids {
		if len(first) < maxSources && t.Admitted().Peers[id] != nil && !slices.Contains(first, id) {
			first = append(first, id)
		}
	}

	return first
}

func splitPeers(ids []peer.ID, match func(peer.ID) bool) (yes, no []peer.ID) {
	for _, id := range ids {
		if match(id) {
			yes = append(yes, id)
		} else {
			no = append(no, id)
		}
	}

	return yes, no
}
