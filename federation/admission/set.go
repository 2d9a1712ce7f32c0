// Package admission decides which peers may connect to a node and how much they may use. A node's
// federation port is reachable from other provinces, and neither a stranger nor one compromised
// province may exhaust it.
//
// A Set of admitted peers is derived from the accepted national list and trust lists alone, so a
// node needs no configuration of peers. The Gater, a libp2p connection gater, enforces it on
// connections. Resources limits connections and memory, and Budgets and StreamCounts limit streams.
// Streams are charged to a peer and to an Account that the peers of a province share, so naming
// more peers gains a province nothing. docs/formats/federation.md lists the limits.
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

// maxPeers bounds the peers that one list can admit for one province.
const maxPeers = 64

// A Set lists the admitted peers and the provinces that name them. It is immutable.
type Set struct {
	Listed bool // a list of the own province names this node
	// Open is set while the node has no national list. Any peer may then connect, but only to offer
	// the pinned list.
	Open       bool
	Peers      map[peer.ID]*Peer
	ByProvince map[trust.Province][]peer.ID // in list order, entry peers first
	Targets    []trust.Province             // provinces that receive our heads, in ascending order

	excluded *Set // may be nil
}

func newSet() *Set {
	return &Set{Peers: make(map[peer.ID]*Peer), ByProvince: make(map[trust.Province][]peer.ID)}
}

var nobody Set

// Excluded returns the entry peers of suspended and withdrawn provinces. They are not admitted. A
// node dials them only to offer the national list.
func (a *Set) Excluded() *Set { return cmp.Or(a.excluded, &nobody) }

// Dialed returns the set that decides about an outbound connection to id: a if it admits id, and
// otherwise the excluded peers.
func (a *Set) Dialed(id peer.ID) *Set {
	if a.Peers[id] != nil {
		return a
	}

	return a.Excluded()
}

// Connects reports whether a connection with id may be made in that direction.
func (a *Set) Connects(id peer.ID, direction network.Direction) bool {
	if direction == network.DirOutbound {
		return a.Dialed(id).Peers[id] != nil
	}

	return a.Open || a.Peers[id] != nil
}

// A Peer is an admitted peer.
type Peer struct {
	Addrs []multiaddr.Multiaddr
	// Provinces are those that name the peer. There may be several, because a trust list may name
	// any peer.
	Provinces []trust.Province
	// Account is charged for the peer's streams. It combines all provinces that name the peer, so a
	// province that names another's node cannot spend that province's budget.
	Account Account
	// entry is set if the national list names the peer. Trust lists then do not change its account.
	entry bool
}

// Derive computes the Set for a view. It admits the peers that the national list or an accepted
// trust list names for another admitted province. Entry peers of a suspended or withdrawn province
// are rejected even if a trust list names them.
//
// A province may name any peer in its trust list. That peer may then act for the province, and
// other provinces that name the same peer lose nothing. Peers that the own province names are never
// admitted, because the nodes of a cluster use the Raft port. Thus a removed node gets nothing
// here, and an own node cannot count as another province.
func Derive(view *registry.View, own trust.Province, self peer.ID) *Set {
	if view.National == nil {
		return &Set{Open: true}
	}

	a := newSet()
	a.excluded = newSet()
	barred := map[peer.ID]bool{self: true}
	bar := func(code trust.Province, peers []national.Peer) {
		for _, p := range peers {
			if id, err := peer.Decode(p.ID); err == nil {
				barred[id] = true
				a.Listed = a.Listed || (id == self && code == own)
			}
		}
	}

	var foreign, excluded []*national.Province
	for i := range view.National.Provinces {
		entry := &view.National.Provinces[i]
		switch {
		case entry.Code == own:
			bar(entry.Code, entry.Peers)
		case entry.Status == national.Admitted:
			foreign = append(foreign, entry)
		default:
			excluded = append(excluded, entry)
		}
	}

	for _, entry := range foreign {
		a.addListed(entry.Peers, entry.Code, barred)
	}

	for _, m := range a.Peers {
		m.entry = true
	}

	for _, entry := range excluded { // only now: it may name another province's entry peer in a different spelling
		a.excluded.addListed(entry.Peers, entry.Code, barred)
		bar(entry.Code, entry.Peers)
	}

	if p := view.Provinces[own]; p != nil && p.List != nil {
		bar(own, p.List.Peers)
	}

	for _, entry := range foreign {
		// A list whose keys the coordinator revoked may come from a thief.
		if p := view.Provinces[entry.Code]; p != nil && p.List != nil && !p.ListKeysRevoked {
			a.addListed(p.List.Peers, entry.Code, barred)
		}

		if len(a.ByProvince[entry.Code]) > 0 {
			a.Targets = append(a.Targets, entry.Code)
		}
	}

	slices.Sort(a.Targets)
	return a
}

// addListed adds the peers that a list names for a province, except the barred ones.
func (a *Set) addListed(peers []national.Peer, code trust.Province, barred map[peer.ID]bool) {
	for _, listed := range peers[:min(len(peers), maxPeers)] {
		id, err := peer.Decode(listed.ID)
		if err != nil || barred[id] {
			continue // an unreadable id does not affect the others
		}

		var addrs []multiaddr.Multiaddr
		for _, text := range listed.Addrs {
			if addr, err := multiaddr.NewMultiaddr(text); err == nil {
				addrs = append(addrs, addr)
			}
		}

		a.add(id, addrs, code)
	}
}

// add adds a peer of the province code.
func (a *Set) add(id peer.ID, addrs []multiaddr.Multiaddr, code trust.Province) {
	m := a.Peers[id]
	if m == nil {
		m = new(Peer)
		a.Peers[id] = m
	}

	for _, addr := range addrs {
		if !multiaddr.Contains(m.Addrs, addr) {
			m.Addrs = append(m.Addrs, addr)
		}
	}

	if !m.entry {
		m.Account = m.Account.with(code)
	}

	if !slices.Contains(m.Provinces, code) {
		m.Provinces = append(m.Provinces, code)
		a.ByProvince[code] = append(a.ByProvince[code], id)
	}
}

// Home returns the first province that names id, and whether id is admitted. Errors of the peer are
// attributed to that province.
func (a *Set) Home(id peer.ID) (trust.Province, bool) {
	m := a.Peers[id]
	if m == nil {
		return "", false
	}

	return m.Provinces[0], true
}

// addresses returns the number of listed peers at each IP address. It does not resolve names.
func (a *Set) addresses() map[netip.Addr]int {
	known := make(map[netip.Addr]int)
	for _, m := range a.Peers {
		seen := make(map[netip.Addr]bool)
		for _, listed := range m.Addrs {
			if addr, ok := addressOf(listed); ok && !seen[addr] {
				seen[addr] = true
				known[addr]++
			}
		}
	}

	return known
}

// mayDial reports whether id is listed at addr, or under a DNS name with the same port. Addresses
// that a peer announces itself are ignored, because it could name any machine.
func (a *Set) mayDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	m := a.Peers[id]
	if m == nil {
		return false
	}

	_, port := multiaddr.SplitFirst(addr)
	for _, listed := range m.Addrs {
		if listed.Equal(addr) {
			return true
		}

		if name, rest := multiaddr.SplitFirst(listed); isName(name) && rest.Equal(port) {
			return true
		}
	}

	return false
}

func isName(c *multiaddr.Component) bool {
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
func (a *Set) IsPeerOf(id peer.ID, code trust.Province) bool {
	m := a.Peers[id]
	return m != nil && slices.Contains(m.Provinces, code)
}

// InCluster reports whether id is a node of the province's cluster. Unlike in IsPeerOf, a trust
// list cannot claim an entry peer.
func (a *Set) InCluster(id peer.ID, code trust.Province) bool {
	m := a.Peers[id]
	return m != nil && slices.Contains(strings.Split(string(m.Account), "+"), string(code))
}
