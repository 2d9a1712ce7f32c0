package province

import (
	"cmp"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Addresses are the listening and advertised addresses of one node.
type Addresses struct {
	Host string `json:"host"` // advertised IP address or DNS name
	// Listen is the machine's own IP address if it differs from Host, as behind a gateway. 0.0.0.0
	// and :: mean all addresses.
	Listen string `json:"listen,omitzero"`
	API    int    `json:"api"`  // port of the HTTP interface
	Raft   int    `json:"raft"` // port of the cluster's traffic
	P2P    int    `json:"p2p"`  // port of the federation
	// ClusterHost is the host in the cluster's private network. The default is Listen if that is a
	// specific address, and otherwise Host.
	ClusterHost string `json:"clusterHost,omitzero"`
	// Console is the port of the console if HTTP uses TLCP. Zero means the default.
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
	Joining  bool   `json:"joining,omitzero"`  // added here, but the cluster has not confirmed it
	Addresses
}

// BasePort is the port of the cluster's traffic on a machine with one node.
const BasePort = 7100

// minPort is the lowest port that the service can bind, because it runs without privileges.
const minPort = 1024

// Layout returns the addresses of n nodes. hosts has one entry for all nodes, or one for each; then
// n may be 0. A node has the ports base (Raft), base + 100 (federation) and base + 1000 (HTTP). If
// it shares its host, or n goes with a single host, node i adds i to each.
func Layout(hosts []string, base, n int) ([]Addresses, error) {
	numbered := n > 0 && len(hosts) == 1
	if n = cmp.Or(n, len(hosts)); n < 1 || (len(hosts) != 1 && len(hosts) != n) {
		return nil, fmt.Errorf("laying out nodes: %d hosts for %d nodes, want one for all or one for each",
			len(hosts), n)
	}

	if base < minPort || base+1000+n > 65535 {
		return nil, fmt.Errorf("laying out nodes: base port %d, want %d to %d", base, minPort, 65535-1000-n)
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

		port := base
		if numbered || slices.Contains(hosts[:i-1], host) || slices.Contains(hosts[i:], host) {
			port += i
		}

		nodes = append(nodes, Addresses{Host: host, Raft: port, P2P: port + 100, API: port + 1000})
	}

	return nodes, nil
}

// ListenOn sets the nodes' Listen addresses. own is empty, or has one entry for all nodes, or one
// for each.
func ListenOn(nodes []Addresses, own []string) error {
	if len(own) > 1 && len(own) != len(nodes) {
		return fmt.Errorf("laying out nodes: %d addresses to listen on for %d nodes, want one for all or one for each",
			len(own), len(nodes))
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
	if why := config.HostProblem(host); why != "" {
		return fmt.Errorf("laying out nodes: host %.100q: %s", host, why)
	}

	if ip := net.ParseIP(listen); listen != "" && (ip == nil || ip.IsMulticast()) {
		return fmt.Errorf("laying out nodes: listen address %.100q: want an IP address of the machine, without a port",
			listen)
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

// Member returns the address at which the other nodes of the cluster reach the node.
func (a Addresses) Member() string {
	return net.JoinHostPort(a.memberHost(), strconv.Itoa(a.Raft))
}

// memberHost prefers the local address to Host, because a NAT gateway usually does not forward the
// cluster's port.
func (a Addresses) memberHost() string { return cmp.Or(a.ClusterHost, a.localIP(), a.Host) }

// localIP returns Listen, or "" if Listen is a wildcard address.
func (a Addresses) localIP() string {
	if net.ParseIP(a.Listen).IsUnspecified() {
		return ""
	}

	return a.Listen
}

// URL returns the address of a node's HTTP interface.
func (s *State) URL(n Node) string {
	if s.PlainHTTP && !s.uses(APIConnection) {
		return "http://" + n.hostPort(n.API)
	}

	return "https://" + n.hostPort(n.API)
}

// URLs returns the addresses of the current nodes' HTTP interfaces.
func (s *State) URLs() (all []string) {
	for _, n := range s.current() {
		all = append(all, s.URL(n))
	}

	return all
}

// current yields the nodes that have not been removed, each with its index.
func (s *State) current() iter.Seq2[int, Node] {
	return func(yield func(int, Node) bool) {
		for i, n := range s.Nodes {
			if !n.Gone && !yield(i, n) {
				return
			}
		}
	}
}

func (a Addresses) hostPort(port int) string { return net.JoinHostPort(a.Host, strconv.Itoa(port)) }

func (a Addresses) listenOn(port int) string {
	return net.JoinHostPort(cmp.Or(a.Listen, bindHost(a.Host)), strconv.Itoa(port))
}

// clusterListen returns the address on which the node accepts the cluster's traffic.
func (a Addresses) clusterListen() string {
	if a.ClusterHost == "" || a.ClusterHost == a.Host {
		return a.listenOn(a.Raft)
	}

	return net.JoinHostPort(bindHost(a.ClusterHost), strconv.Itoa(a.Raft))
}

// bindHost returns the host to listen on in order to be reachable at host. For a DNS name that is
// the wildcard address, because many systems resolve their own name to 127.0.1.1.
func bindHost(host string) string {
	if net.ParseIP(host) != nil || strings.EqualFold(host, "localhost") {
		return host
	}

	return "0.0.0.0"
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }

// ownFile returns the path in the key directory of a file that belongs to one node or mirror.
func ownFile(name, file string) string { return "nodes/" + name + "/" + file }

// peerFile returns the file of the i-th node's peer key after the given number of rotations.
func peerFile(i, replaced int) string {
	return ownFile(nodeName(i), fmt.Sprintf("peer-%d.pem", replaced+1))
}

func (s *State) peers() []national.Peer {
	peers := make([]national.Peer, 0, len(s.Nodes))
	for _, n := range s.current() {
		peers = append(peers, national.Peer{ID: n.Peer, Addrs: []string{n.Multiaddr()}})
		if n.NextPeer != "" {
			peers = append(peers, national.Peer{ID: n.NextPeer, Addrs: []string{n.Multiaddr()}})
		}
	}

	return peers
}
