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

// A Gater is a libp2p connection gater that rejects peers outside the current PeerSet. It is safe
// for concurrent use. A rejected peer may see its dial succeed and its first stream fail, so only a
// response proves that a connection was accepted.
type Gater struct {
	admittedSet   atomic.Pointer[PeerSet]
	allowedRanges []netip.Prefix // for inbound and outbound connections; empty allows all
	onReject      func(reason string)
}

// NewGater returns a Gater that initially admits no peers. It calls onReject with the reason for
// each rejected inbound connection.
func NewGater(allowedRanges []netip.Prefix, onReject func(reason string)) *Gater {
	g := &Gater{allowedRanges: allowedRanges, onReject: onReject}
	g.admittedSet.Store(new(PeerSet))
	return g
}

// Swap replaces the admitted peers and returns the previous ones.
func (g *Gater) Swap(set *PeerSet) *PeerSet { return g.admittedSet.Swap(set) }

// AdmittedSet returns the admitted peers.
func (g *Gater) AdmittedSet() *PeerSet { return g.admittedSet.Load() }

// InterceptPeerDial allows dialing admitted and excluded peers only.
func (g *Gater) InterceptPeerDial(id peer.ID) bool {
	return g.AdmittedSet().CanConnect(id, network.DirOutbound)
}

// InterceptAddrDial allows dialing listed addresses within the allowed ranges.
func (g *Gater) InterceptAddrDial(id peer.ID, addr multiaddr.Multiaddr) bool {
	return g.AdmittedSet().DialSetFor(id).canDial(id, addr) && g.isInAllowedRange(addr)
}

// InterceptAccept rejects addresses outside the allowed ranges before anything is read. All other
// addresses may start a handshake, because provinces connect from shared and changing addresses.
// Resources limits the number of handshakes.
func (g *Gater) InterceptAccept(conn network.ConnMultiaddrs) bool {
	allowed := g.isInAllowedRange(conn.RemoteMultiaddr())
	if !allowed {
		g.onReject(ReasonAddressNotAllowed)
	}

	return allowed
}

func (g *Gater) isInAllowedRange(addr multiaddr.Multiaddr) bool {
	if len(g.allowedRanges) == 0 {
		return true
	}

	ip, ok := ipAddrOf(addr)
	return ok && slices.ContainsFunc(g.allowedRanges, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// InterceptSecured rejects the connections that the PeerSet forbids.
func (g *Gater) InterceptSecured(direction network.Direction, id peer.ID, _ network.ConnMultiaddrs) bool {
	admitted := g.AdmittedSet().CanConnect(id, direction)
	if !admitted && direction == network.DirInbound {
		g.onReject(ReasonNotAdmitted)
	}

	return admitted
}

// InterceptUpgraded checks the peer again, because the PeerSet may have changed during the
// handshake.
func (g *Gater) InterceptUpgraded(conn network.Conn) (bool, control.DisconnectReason) {
	return g.AdmittedSet().CanConnect(conn.RemotePeer(), conn.Stat().Direction), 0
}

// Reasons for rejecting a connection or stream. They are metric labels.
const (
	ReasonNotAdmitted       = "not-admitted"
	ReasonBusy              = "busy"
	ReasonOversize          = "oversize"
	ReasonMalformed         = "malformed"
	ReasonSlow              = "slow"
	ReasonBroken            = "broken"
	ReasonOverBudget        = "over-budget"
	ReasonAddressNotAllowed = "address"
	ReasonAddressBusy       = "address-busy"
	ReasonAddressRate       = "address-rate"
	ReasonTLCP              = "tlcp"
)
