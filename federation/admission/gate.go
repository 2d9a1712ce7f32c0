package admission

import (
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// A gate keeps out every peer that the current admission does not name. A peer that the listening side refuses sees
// its own dial succeed and its first stream fail: connected is only what an answered stream proves.
type Gate struct {
	current  atomic.Pointer[Set]
	allow    []netip.Prefix      // whence peers may connect and where they are dialled; empty: anywhere
	rejected func(reason string) // counts
}

// NewGate returns a gate that admits nobody. It calls rejected with the reason for each rejected inbound connection.
func NewGate(allow []netip.Prefix, rejected func(reason string)) *Gate {
	g := &Gate{allow: allow, rejected: rejected}
	g.current.Store(new(Set))
	return g
}

// Swap replaces the admitted peers and returns the previous ones.
func (g *Gate) Swap(a *Set) *Set { return g.current.Swap(a) }

// Admitted returns the admitted peers.
func (g *Gate) Admitted() *Set { return g.current.Load() }

func (g *Gate) admits(id peer.ID) bool { return g.Admitted().Peers[id] != nil }

// InterceptPeerDial lets only admitted peers be dialled.
func (g *Gate) InterceptPeerDial(id peer.ID) bool { return g.admits(id) }

// InterceptAddrDial lets an admitted peer be dialled where the lists name it, within the allowed ranges.
func (g *Gate) InterceptAddrDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	return g.Admitted().mayDial(id, addr) && g.allows(addr)
}

// InterceptAccept turns away who is outside the allowed ranges before a byte is read. Within them every address gets
// as far as the handshake: provinces call from behind shared and changing addresses. The door bounds how many.
func (g *Gate) InterceptAccept(conn network.ConnMultiaddrs) bool {
	allowed := g.allows(conn.RemoteMultiaddr())
	if !allowed {
		g.rejected(ReasonAddress)
	}
	return allowed
}

func (g *Gate) allows(addr multiaddr.Multiaddr) bool {
	if len(g.allow) == 0 {
		return true
	}
	ip, ok := addressOf(addr)
	return ok && slices.ContainsFunc(g.allow, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// InterceptSecured is where a peer that is not admitted is turned away.
func (g *Gate) InterceptSecured(direction network.Direction, id peer.ID, _ network.ConnMultiaddrs) bool {
	admitted := g.admits(id)
	if !admitted && direction == network.DirInbound {
		g.rejected(ReasonNotAdmitted)
	}
	return admitted
}

// InterceptUpgraded looks again: the admission may have changed during the handshake.
func (g *Gate) InterceptUpgraded(conn network.Conn) (bool, control.DisconnectReason) {
	return g.admits(conn.RemotePeer()), 0
}

// Reasons for which a peer is turned away, as the metric's label.
const (
	ReasonNotAdmitted = "not-admitted"
	ReasonBusy        = "busy"
	ReasonOversize    = "oversize"
	ReasonMalformed   = "malformed"
	ReasonSlow        = "slow"
	ReasonBroken      = "broken"
	ReasonOverBudget  = "over-budget"
	ReasonAddress     = "address"
	ReasonAddressBusy = "address-busy"
	ReasonAddressRate = "address-rate"
)
