package admission

import (
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// CheckDialable returns a Malformed refusal if a peer has an invalid ID, no address, or an address
// other than TCP at an IP address or DNS name. The refusal's detail starts with location. Call
// CheckDialable before signing a list; readers of a list merely skip such peers.
func CheckDialable(location string, peers []national.Peer) error {
	for _, p := range peers {
		if _, err := peer.Decode(p.ID); err != nil {
			return trust.Refuse(trust.Malformed, "%s: invalid peer ID %.80q: %v", location, p.ID, err)
		}

		if len(p.Addrs) == 0 {
			return trust.Refuse(trust.Malformed, "%s: peer %s has no address", location, p.ID)
		}

		for _, addr := range p.Addrs {
			if problem := addressProblem(addr); problem != "" {
				return trust.Refuse(trust.Malformed, "%s: peer %s: invalid address %.120q: %s",
					location, p.ID, addr, problem)
			}
		}
	}

	return nil
}

// addressProblem returns the reason why an address cannot be dialled, or "" if it can be.
func addressProblem(text string) (problem string) {
	addr, err := multiaddr.NewMultiaddr(text)
	if err != nil {
		return err.Error()
	}

	protocols := addr.Protocols()
	if len(protocols) != 2 || protocols[1].Code != multiaddr.P_TCP {
		return "expected a TCP address such as /dns4/node.example/tcp/7201"
	}

	switch protocols[0].Code {
	case multiaddr.P_IP4, multiaddr.P_IP6, multiaddr.P_DNS, multiaddr.P_DNS4, multiaddr.P_DNS6:
	default:
		return "the host must be an IP address or a DNS name"
	}

	if port, err := addr.ValueForProtocol(multiaddr.P_TCP); err != nil || port == "0" {
		return "port 0 cannot be dialed"
	}

	return ""
}
