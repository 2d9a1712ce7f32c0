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

// A Gater is a libp2p connection gater that rejects peers outside the current Set. It is safe for
// concurrent use. A rejected peer may see its dial succeed and its first stream fail, so only a
// response proves a connection.
type Gater struct {
	current  atomic.Pointer[Set]
	allow    []netip.Prefix // ranges for inbound and outbound connections; empty: all
	rejected func(reason string)
}

// NewGater returns a gate that admits nobody. It calls rejected with the reason for each rejected
// inbound connection.
func NewGater(allow []netip.Prefix, rejected func(reason string)) *Gater {
	g := &Gater{allow: allow, rejected: rejected}
	g.current.Store(new(Set))
	return g
}

// Swap replaces the admitted peers and returns the previous ones.
func (g *Gater) Swap(a *Set) *Set { return g.current.Swap(a) }

// Admitted returns the admitted peers.
func (g *Gater) Admitted() *Set { return g.current.Load() }

// InterceptPeerDial allows dialing admitted and excluded peers only.
func (g *Gater) InterceptPeerDial(id peer.ID) bool {
	return g.Admitted().Connects(id, network.DirOutbound)
}

// InterceptAddrDial allows dialing listed addresses within the allowed ranges.
func (g *Gater) InterceptAddrDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	return g.Admitted().Dialed(id).mayDial(id, addr) && g.allows(addr)
}

// InterceptAccept rejects addresses outside the allowed ranges before reading. All others may start
// a handshake, because provinces connect from shared and changing addresses. Resources limits their
// number.
func (g *Gater) InterceptAccept(conn network.ConnMultiaddrs) bool {
	allowed := g.allows(conn.RemoteMultiaddr())
	if !allowed {
		g.rejected(ReasonAddress)
	}

	return allowed
}

func (g *Gater) allows(addr multiaddr.Multiaddr) bool {
	if len(g.allow) == 0 {
		return true
	}

	ip, ok := addressOf(addr)
	return ok && slices.ContainsFunc(g.allow, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// InterceptSecured rejects the connections that the Set forbids.
func (g *Gater) InterceptSecured(direction network.Direction, id peer.ID, _ network.ConnMultiaddrs) bool {
	admitted := g.Admitted().Connects(id, direction)
	if !admitted && direction == network.DirInbound {
		g.rejected(ReasonNotAdmitted)
	}

	return admitted
}

// InterceptUpgraded checks again, because the Set may have changed during the handshake.
func (g *Gater) InterceptUpgraded(conn network.Conn) (bool, control.DisconnectReason) {
	return g.Admitted().Connects(conn.RemotePeer(), conn.Stat().Direction), 0
}

// Reasons for rejecting a connection or stream. They are metric labels.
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
	ReasonTLCP        = "tlcp"
)
