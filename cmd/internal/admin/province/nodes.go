package province

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Addresses are the listening and advertised addresses of one node.
type Addresses struct {
	Host string `json:"host"` // advertised IP address or DNS name
	// Listen is the machine's own IP address if it differs from Host, as behind a gateway. 0.0.0.0 and :: mean all addresses.
	Listen string `json:"listen,omitzero"`
	API    int    `json:"api"`  // port of the HTTP interface
	Raft   int    `json:"raft"` // port of the cluster's traffic
	P2P    int    `json:"p2p"`  // port of the federation
	// Console is the port of the console if HTTP uses TLCP, and otherwise zero.
	Console int `json:"console,omitzero"`
}

// A Node is one node of the cluster. Its number is its index in State.Nodes plus 1.
type Node struct {
	ID   string `json:"id"`   // in the cluster
	Peer string `json:"peer"` // libp2p peer id
	// NextPeer will replace Peer. During the rotation the lists name both.
	NextPeer string `json:"nextPeer,omitzero"`
	PeerKeys int    `json:"peerKeys,omitzero"` // number of completed rotations
	Gone     bool   `json:"gone,omitzero"`     // removed; the entry stays so that its id is never reused
	Addresses
}

// Layout returns the addresses of n nodes: node i has the ports base + i (Raft), base + 100 + i (federation) and
// base + 1000 + i (HTTP). hosts has one entry for all nodes, or one for each.
func Layout(hosts []string, base, n int) ([]Addresses, error) {
	if len(hosts) != 1 && len(hosts) != n {
		return nil, fmt.Errorf("laying out nodes: %d hosts for %d nodes, want one for all or one for each", len(hosts), n)
	}
	if base < 1 || base+1000+n > 65535 {
		return nil, fmt.Errorf("laying out nodes: base port %d, want 1 to %d", base, 65535-1000-n)
	}
	nodes := make([]Addresses, 0, n)
	for i := 1; i <= n; i++ {
		host := hosts[0]
		if len(hosts) > 1 {
			host = hosts[i-1]
		}
		if err := checkHosts(host, ""); err != nil {
			return nil, err
		}
		nodes = append(nodes, Addresses{Host: host, Raft: base + i, P2P: base + 100 + i, API: base + 1000 + i})
	}
	return nodes, nil
}

// ListenOn sets the nodes' Listen addresses. own is empty, or has one entry for all nodes, or one for each.
func ListenOn(nodes []Addresses, own []string) error {
	if len(own) > 1 && len(own) != len(nodes) {
		return fmt.Errorf("laying out nodes: %d addresses to listen on for %d nodes, want one for all or one for each", len(own), len(nodes))
	}
	for i := range nodes {
		switch len(own) {
		case 0:
		case 1:
			nodes[i].Listen = own[0]
		default:
			nodes[i].Listen = own[i]
		}
		if err := checkHosts(nodes[i].Host, nodes[i].Listen); err != nil {
			return err
		}
	}
	return nil
}

// checkHosts rejects an undialable host and a malformed listen address.
func checkHosts(host, listen string) error {
	if why := config.CheckHost(host); why != "" {
		return fmt.Errorf("laying out nodes: host %.100q: %s", host, why)
	}
	if _, err := netip.ParseAddr(listen); listen != "" && err != nil {
		return fmt.Errorf("laying out nodes: listen address %.100q: want an IP address of the machine, without a port", listen)
	}
	return nil
}

// Multiaddr returns the address of the node's federation listener.
func (a Addresses) Multiaddr() string {
	kind := "dns"
	if ip, err := netip.ParseAddr(a.Host); err == nil {
		kind = "ip6"
		if ip.Is4() {
			kind = "ip4"
		}
	}
	return fmt.Sprintf("/%s/%s/tcp/%d", kind, a.Host, a.P2P)
}

// URL returns the address of the node's HTTP interface.
func (a Addresses) URL() string {
	if a.Console != 0 {
		return "https://" + a.hostPort(a.API)
	}
	return "http://" + a.hostPort(a.API)
}

func (a Addresses) hostPort(port int) string { return net.JoinHostPort(a.Host, strconv.Itoa(port)) }

func (a Addresses) listenOn(port int) string {
	return net.JoinHostPort(cmp.Or(a.Listen, a.Host), strconv.Itoa(port))
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }

func peerFile(i int) string { return nodeName(i) + "/peer.pem" }

// peerFileOf returns the file of the i-th node's peer key after the given number of rotations.
func peerFileOf(i, replaced int) string {
	if replaced == 0 {
		return peerFile(i)
	}
	return fmt.Sprintf("%s/peer-%d.pem", nodeName(i), replaced+1)
}

func yamlFile(i int) string { return nodeName(i) + ".yaml" }

func (s *State) peers() []national.Peer {
	peers := make([]national.Peer, 0, len(s.Nodes))
	for _, n := range s.Nodes {
		if n.Gone {
			continue
		}
		peers = append(peers, national.Peer{ID: n.Peer, Addrs: []string{n.Multiaddr()}})
		if n.NextPeer != "" {
			peers = append(peers, national.Peer{ID: n.NextPeer, Addrs: []string{n.Multiaddr()}})
		}
	}
	return peers
}

// founding returns the number of nodes that bootstrap the cluster. Later nodes join it.
func (s *State) founding() int { return cmp.Or(s.Founding, len(s.Nodes)) }
