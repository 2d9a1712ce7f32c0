package federation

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
type admission struct {
	own     trust.Province
	self    peer.ID // this node, which is in none of the maps but perhaps cluster and mates
	cluster map[peer.ID]bool
	mates   map[peer.ID][]peer.ID // by the peer that the cluster's records name, those that stand for that node
	peers   map[peer.ID]*member
	byCode  map[trust.Province][]peer.ID // in the order of the lists, entry peers first; without this node
	removed []peer.ID                    // left the own cluster for good: lists that still name them admit nobody
	targets []trust.Province             // whose clusters get our heads, in ascending order
}

// A member is an admitted peer.
type member struct {
	addrs []multiaddr.Multiaddr
	// provinces that name it; what it tells is put down to the first. A peer can speak for several: a host's nodes are
	// named by those it hosts, too.
	provinces []trust.Province
	// account is what its streams are booked on: the clusters behind the provinces that name it, all of them together.
	// Nobody but they can put a peer on it, so who names another's node spends nothing of that other's.
	account account
	// vouched: the cluster's records or the national list name it; then trust lists don't change its account.
	vouched bool
}

// admit works out the admission from what a cluster believes. Peers are admitted when they are of the own cluster, when
// the national list names them as entry peers of an admitted province, or when an admitted province's adopted trust
// list names them. Removed nodes of the own cluster are not, whoever names them. Entry peers of a suspended or withdrawn
// province do not come back by another province's trust list.
//
// A province writes its trust list itself, and may name whom it likes in it. What that gives a peer is the right to
// speak for that province; it takes nothing from the others that name the peer, and the own nodes speak for no other
// cluster.
func admit(view *registry.View, own trust.Province, self peer.ID, cluster clusterRecords) *admission {
	a := &admission{
		own:     own,
		self:    self,
		cluster: make(map[peer.ID]bool),
		removed: cluster.gone(),
		mates:   make(map[peer.ID][]peer.ID),
		peers:   make(map[peer.ID]*member),
		byCode:  make(map[trust.Province][]peer.ID),
	}
	for _, info := range cluster.mates {
		for _, id := range cluster.standIns(view, own, info) {
			a.cluster[id] = true
			a.mates[info.ID] = append(a.mates[info.ID], id)
			a.add(id, info.Addrs, own, own)
		}
	}
	if view == nil || view.National == nil {
		return a
	}
	entries := view.National.Provinces
	barred := make(map[string]bool)
	for i := range entries {
		if entries[i].Status == national.Admitted {
			a.addListed(entries[i].Peers, &entries[i])
			continue
		}
		for _, p := range entries[i].Peers {
			barred[p.ID] = true
		}
	}
	for _, m := range a.peers {
		m.vouched = true
	}
	admitted := make(map[trust.Province]bool)
	for i := range entries {
		code := entries[i].Code
		if entries[i].Status != national.Admitted {
			continue
		}
		admitted[code] = true
		// A list whose keys the coordinator dropped may be a thief's. The own one goes on naming the own nodes: a cluster
		// must not fall apart over it.
		if p := view.Provinces[code]; p != nil && p.List != nil && (!p.ListKeysRevoked || code == own) {
			a.addListed(slices.DeleteFunc(slices.Clone(p.List.Peers), func(p national.Peer) bool { return barred[p.ID] }), &entries[i])
		}
	}
	for code := range admitted {
		if entry, _ := view.National.Province(code); entry.Signer() == code && code != own && len(a.byCode[code]) > 0 {
			a.targets = append(a.targets, code)
		}
	}
	slices.Sort(a.targets)
	return a
}

// addListed adds the peers that a list names for a province. Nodes of the own cluster are passed over where another
// cluster signs for the province: what they hold is not held elsewhere.
func (a *admission) addListed(peers []national.Peer, entry *national.Province) {
	for _, listed := range peers[:min(len(peers), maxPeers)] {
		id, err := peer.Decode(listed.ID)
		if err != nil || slices.Contains(a.removed, id) {
			continue // lists are checked when read; one unreadable id takes nothing from the others
		}
		if a.cluster[id] && entry.Signer() != a.own {
			continue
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
func (a *admission) add(id peer.ID, addrs []multiaddr.Multiaddr, code, signer trust.Province) {
	if id == a.self {
		return
	}
	m := a.peers[id]
	if m == nil {
		m = new(member)
		a.peers[id] = m
	}
	for _, addr := range addrs {
		if !multiaddr.Contains(m.addrs, addr) {
			m.addrs = append(m.addrs, addr)
		}
	}
	if !m.vouched {
		m.account = m.account.with(signer)
	}
	if !slices.Contains(m.provinces, code) {
		m.provinces = append(m.provinces, code)
		a.byCode[code] = append(a.byCode[code], id)
	}
}

// peer returns what is known of id; nil when it is not admitted, or there is no admission.
func (a *admission) peer(id peer.ID) *member {
	if a == nil {
		return nil
	}
	return a.peers[id]
}

// home returns the province that what id tells is put down to, and whether id is admitted at all.
func (a *admission) home(id peer.ID) (trust.Province, bool) {
	m := a.peers[id]
	if m == nil {
		return "", false
	}
	return m.provinces[0], true
}

// addresses returns the IP addresses under which peers are listed, with how many peers each. Names are not looked up.
func (a *admission) addresses() map[netip.Addr]int {
	known := make(map[netip.Addr]int)
	for _, m := range a.peers {
		seen := make(map[netip.Addr]bool)
		for _, listed := range m.addrs {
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
func (a *admission) mayDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	m := a.peers[id]
	if m == nil {
		return false
	}
	_, port := multiaddr.SplitFirst(addr)
	for _, listed := range m.addrs {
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
func (a *admission) speaksFor(id peer.ID, code trust.Province) bool {
	m := a.peers[id]
	return m != nil && slices.Contains(m.provinces, code)
}
