// Package admission decides which peers may connect to a node and how much they may use. A node's
// federation port is reachable from other provinces, and neither an unknown peer nor a single
// compromised province may exhaust the node's resources.
//
// A PeerSet of admitted peers is derived from the accepted national list and trust lists alone, so
// a node needs no configuration of peers. The Gater, a libp2p connection gater, enforces the
// PeerSet on connections. Resources limits connections and memory, and Budgets and StreamLimiter
// limit streams. Streams are charged to a peer and to an Account that the peers of a province
// share, so naming more peers gains a province nothing. docs/formats/federation.md lists the
// limits.
//
// Admission says nothing about a peer's data, whose signatures are verified regardless.
package admission

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxPeersPerList bounds the peers that one list can admit for one province.
const maxPeersPerList = 64

// A PeerSet lists the admitted peers and the provinces that name them. It is immutable.
type PeerSet struct {
	IsLocalNodeListed bool // a list of the local province names this node
	// AllowsAnyPeer is set while the node has no national list. Any peer may then connect, but only
	// to offer the pinned list.
	AllowsAnyPeer     bool
	Peers             map[peer.ID]*Peer
	PeerIDsByProvince map[trust.Province][]peer.ID // in list order, entry peers first
	TargetProvinces   []trust.Province             // provinces that receive our heads, in ascending order

	excludedSet *PeerSet // may be nil
}

func newPeerSet() *PeerSet {
	return &PeerSet{Peers: make(map[peer.ID]*Peer), PeerIDsByProvince: make(map[trust.Province][]peer.ID)}
}

var emptySet PeerSet

// ExcludedSet returns the entry peers of suspended and withdrawn provinces. They are not admitted.
// A node dials them only to offer the national list.
func (s *PeerSet) ExcludedSet() *PeerSet { return cmp.Or(s.excludedSet, &emptySet) }

// DialSetFor returns the set that governs an outbound connection to id. That is this set if it
// admits id, and otherwise the set of excluded peers.
func (s *PeerSet) DialSetFor(id peer.ID) *PeerSet {
	if s.Peers[id] != nil {
		return s
	}

	return s.ExcludedSet()
}

// CanConnect reports whether a connection with id may be made in that direction.
func (s *PeerSet) CanConnect(id peer.ID, direction network.Direction) bool {
	if direction == network.DirOutbound {
		return s.DialSetFor(id).Peers[id] != nil
	}

	return s.AllowsAnyPeer || s.Peers[id] != nil
}

// A Peer is an admitted peer.
type Peer struct {
	Addrs []multiaddr.Multiaddr
	// Provinces lists the provinces that name the peer. There may be several, because a trust list
	// may name any peer.
	Provinces []trust.Province
	// Account is charged for the peer's streams. It combines all provinces that name the peer, so a
	// province that names another province's node cannot spend the other province's budget.
	Account Account
	// isEntryPeer is set if the national list names the peer. Trust lists then do not change the
	// peer's account.
	isEntryPeer bool
}

// DerivePeerSet computes the PeerSet for a view. It admits the peers that the national list or an
// accepted trust list names for another admitted province. Entry peers of a suspended or withdrawn
// province are rejected even if a trust list names them.
//
// A province may name any peer in its trust list. That peer may then act for the province, and
// other provinces that name the same peer lose nothing. Peers that the local province names are
// never admitted, because the nodes of a cluster use the Raft port. Thus a removed node has no
// access through the federation, and a local node cannot count as another province.
func DerivePeerSet(view *registry.View, localProvince trust.Province, localID peer.ID) *PeerSet {
	if view.National == nil {
		return &PeerSet{AllowsAnyPeer: true}
	}

	set := newPeerSet()
	set.excludedSet = newPeerSet()
	deniedIDs := map[peer.ID]bool{localID: true}
	denyPeers := func(province trust.Province, peers []national.Peer) {
		for _, p := range peers {
			if id, err := peer.Decode(p.ID); err == nil {
				deniedIDs[id] = true
				set.IsLocalNodeListed = set.IsLocalNodeListed || (id == localID && province == localProvince)
			}
		}
	}

	var admittedProvinces, excludedProvinces []*national.Province
	for i := range view.National.Provinces {
		province := &view.National.Provinces[i]
		switch {
		case province.Code == localProvince:
			denyPeers(province.Code, province.Peers)
		case province.Status == national.Admitted:
			admittedProvinces = append(admittedProvinces, province)
		default:
			excludedProvinces = append(excludedProvinces, province)
		}
	}

	for _, province := range admittedProvinces {
		set.addListedPeers(province.Peers, province.Code, deniedIDs)
	}

	for _, p := range set.Peers {
		p.isEntryPeer = true
	}

	// Excluded provinces are handled only now, because they may name another province's entry peer
	// with a different spelling of its ID.
	for _, province := range excludedProvinces {
		set.excludedSet.addListedPeers(province.Peers, province.Code, deniedIDs)
		denyPeers(province.Code, province.Peers)
	}

	if p := view.Provinces[localProvince]; p != nil && p.List != nil {
		denyPeers(localProvince, p.List.Peers)
	}

	for _, province := range admittedProvinces {
		// A list whose keys the coordinator revoked may come from an attacker.
		if p := view.Provinces[province.Code]; p != nil && p.List != nil && !p.ListKeysRevoked {
			set.addListedPeers(p.List.Peers, province.Code, deniedIDs)
		}

		if len(set.PeerIDsByProvince[province.Code]) > 0 {
			set.TargetProvinces = append(set.TargetProvinces, province.Code)
		}
	}

	slices.Sort(set.TargetProvinces)
	return set
}

// addListedPeers adds the peers that a list names for a province, except those in deniedIDs.
func (s *PeerSet) addListedPeers(peers []national.Peer, province trust.Province, deniedIDs map[peer.ID]bool) {
	for _, listedPeer := range peers[:min(len(peers), maxPeersPerList)] {
		id, err := peer.Decode(listedPeer.ID)
		if err != nil {
			continue // an invalid ID does not affect the other peers
		}

		if deniedIDs[id] {
			continue
		}

		var addrs []multiaddr.Multiaddr
		for _, text := range listedPeer.Addrs {
			if addr, err := multiaddr.NewMultiaddr(text); err == nil {
				addrs = append(addrs, addr)
			}
		}

		s.addPeer(id, addrs, province)
	}
}

// addPeer adds a peer of the given province.
func (s *PeerSet) addPeer(id peer.ID, addrs []multiaddr.Multiaddr, province trust.Province) {
	p := s.Peers[id]
	if p == nil {
		p = new(Peer)
		s.Peers[id] = p
	}

	for _, addr := range addrs {
		if !multiaddr.Contains(p.Addrs, addr) {
			p.Addrs = append(p.Addrs, addr)
		}
	}

	if !p.isEntryPeer {
		p.Account = p.Account.withProvince(province)
	}

	if !slices.Contains(p.Provinces, province) {
		p.Provinces = append(p.Provinces, province)
		s.PeerIDsByProvince[province] = append(s.PeerIDsByProvince[province], id)
	}
}

// ProvinceOf returns the first province that names id, and whether id is admitted. Errors of the
// peer are attributed to that province.
func (s *PeerSet) ProvinceOf(id peer.ID) (trust.Province, bool) {
	p := s.Peers[id]
	if p == nil {
		return "", false
	}

	return p.Provinces[0], true
}

// peerCountByAddr returns the number of listed peers at each IP address. It does not resolve DNS
// names.
func (s *PeerSet) peerCountByAddr() map[netip.Addr]int {
	counts := make(map[netip.Addr]int)
	for _, p := range s.Peers {
		seen := make(map[netip.Addr]bool)
		for _, listedAddr := range p.Addrs {
			if addr, ok := ipAddrOf(listedAddr); ok && !seen[addr] {
				seen[addr] = true
				counts[addr]++
			}
		}
	}

	return counts
}

// canDial reports whether id is listed at addr, or under a DNS name with the same port. Addresses
// that a peer announces itself are ignored, because the peer could name any machine.
func (s *PeerSet) canDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	p := s.Peers[id]
	if p == nil {
		return false
	}

	_, port := multiaddr.SplitFirst(addr)
	for _, listedAddr := range p.Addrs {
		if listedAddr.Equal(addr) {
			return true
		}

		if host, listedPort := multiaddr.SplitFirst(listedAddr); isDNSName(host) && listedPort.Equal(port) {
			return true
		}
	}

	return false
}

func isDNSName(c *multiaddr.Component) bool {
	if c == nil {
		return false
	}

	switch c.Protocol().Code {
	case multiaddr.P_DNS, multiaddr.P_DNS4, multiaddr.P_DNS6:
		return true
	}

	return false
}

// IsPeerOf reports whether id is a peer of the province.
func (s *PeerSet) IsPeerOf(id peer.ID, province trust.Province) bool {
	p := s.Peers[id]
	return p != nil && slices.Contains(p.Provinces, province)
}

// IsInCluster reports whether id is a node of the province's cluster. Unlike IsPeerOf, it ignores a
// trust list's claim to another province's entry peer.
func (s *PeerSet) IsInCluster(id peer.ID, province trust.Province) bool {
	p := s.Peers[id]
	return p != nil && slices.Contains(strings.Split(string(p.Account), "+"), string(province))
}
