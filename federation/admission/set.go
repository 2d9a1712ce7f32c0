// Package admission decides which peers may connect to a node and how much they may use.
//
// A Set is derived from the adopted lists alone. The Gate enforces it on connections, Resources limits connections and memory, and
// Budgets and StreamCounts limit streams. docs/formats/federation.md lists the limits.
package admission

import (
	"net/netip"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// maxPeers bounds the peers that one list can have admitted for one province.
const maxPeers = 64

// An admission says who may connect and for whom they speak. It does not change once made.
type Set struct {
	Listed     bool // a list of the own province names this node
	Peers      map[peer.ID]*Peer
	ByProvince map[trust.Province][]peer.ID // in the order of the lists, entry peers first; without this node
	Targets    []trust.Province             // whose clusters get our heads, in ascending order
}

// A member is an admitted peer.
type Peer struct {
	Addrs []multiaddr.Multiaddr
	// provinces that name it; what it tells is put down to the first. A peer can speak for several: a host's nodes are
	// named by those it hosts, too.
	Provinces []trust.Province
	// account is what its streams are booked on: the clusters behind the provinces that name it, all of them together.
	// Nobody but they can put a peer on it, so who names another's node spends nothing of that other's.
	Account Account
	// vouched: the cluster's records or the national list name it; then trust lists don't change its account.
	entry bool
}

// admit derives the admission from a view. It admits the peers that the national list or an adopted trust list names for an admitted
// province of another cluster. Entry peers of a suspended or withdrawn province are rejected even if a trust list names them.
//
// A province may name any peer in its trust list. That peer may then speak for the province, and other provinces that name the same
// peer lose nothing. Peers that the own province names are never admitted, because the nodes of a cluster use the Raft port. Thus a
// removed node gets nothing here, and an own node cannot count as another province.
func Derive(view *registry.View, own trust.Province, self peer.ID) *Set {
	a := &Set{Peers: make(map[peer.ID]*Peer), ByProvince: make(map[trust.Province][]peer.ID)}
	if view.National == nil {
		return a
	}
	barred := map[peer.ID]bool{self: true}
	bar := func(code trust.Province, peers []national.Peer) {
		for _, p := range peers {
			if id, err := peer.Decode(p.ID); err == nil {
				barred[id] = true
				a.Listed = a.Listed || id == self && code == own
			}
		}
	}
	var foreign []*national.Province
	for i := range view.National.Provinces {
		entry := &view.National.Provinces[i]
		if entry.Status == national.Admitted && entry.Code != own && entry.Signer() != own {
			foreign = append(foreign, entry)
		} else {
			bar(entry.Code, entry.Peers)
		}
	}
	for _, entry := range foreign {
		a.addListed(entry.Peers, entry, barred)
	}
	for _, m := range a.Peers {
		m.entry = true
	}
	if p := view.Provinces[own]; p != nil && p.List != nil {
		bar(own, p.List.Peers)
	}
	for _, entry := range foreign {
		// A list whose keys the coordinator revoked may come from a thief.
		if p := view.Provinces[entry.Code]; p != nil && p.List != nil && !p.ListKeysRevoked {
			a.addListed(p.List.Peers, entry, barred)
		}
		if entry.Signer() == entry.Code && len(a.ByProvince[entry.Code]) > 0 {
			a.Targets = append(a.Targets, entry.Code)
		}
	}
	slices.Sort(a.Targets)
	return a
}

// addListed adds the peers that a list names for a province, except the barred ones.
func (a *Set) addListed(peers []national.Peer, entry *national.Province, barred map[peer.ID]bool) {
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
		a.add(id, addrs, entry.Code, entry.Signer())
	}
}

// add adds a peer that speaks for a province, whose heads signer's cluster signs.
func (a *Set) add(id peer.ID, addrs []multiaddr.Multiaddr, code, signer trust.Province) {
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
		m.Account = m.Account.with(signer)
	}
	if !slices.Contains(m.Provinces, code) {
		m.Provinces = append(m.Provinces, code)
		a.ByProvince[code] = append(a.ByProvince[code], id)
	}
}

// home returns the province that what id tells is put down to, and whether id is admitted at all.
func (a *Set) Home(id peer.ID) (trust.Province, bool) {
	m := a.Peers[id]
	if m == nil {
		return "", false
	}
	return m.Provinces[0], true
}

// addresses returns the IP addresses under which peers are listed, with how many peers each. Names are not looked up.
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

// mayDial reports whether id is listed at addr, or under a name with the same port. What a peer says of itself counts
// for nothing: it could name any machine.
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

// speaksFor reports whether id is one of code's own peers.
func (a *Set) SpeaksFor(id peer.ID, code trust.Province) bool {
	m := a.Peers[id]
	return m != nil && slices.Contains(m.Provinces, code)
}
