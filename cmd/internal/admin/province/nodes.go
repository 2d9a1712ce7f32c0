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
	// Listen is the machine's own IP address if it differs from Host, for example behind a gateway.
	// 0.0.0.0 and :: mean all addresses.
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

// DefaultBasePort is the port of the cluster's traffic on a machine with one node.
const DefaultBasePort = 7100

// minUnprivilegedPort is the lowest port that the service can bind, because it runs without
// privileges.
const minUnprivilegedPort = 1024

// LayOutNodes returns the addresses of nodeCount nodes. hosts has either a single entry for all
// nodes or one entry per node, in which case nodeCount may be 0. A node uses the ports basePort
// (Raft), basePort + 100 (federation) and basePort + 1000 (HTTP). Node i adds i to each port if it
// shares its host, or if nodeCount is given with a single host.
func LayOutNodes(hosts []string, basePort, nodeCount int) ([]Addresses, error) {
	alwaysOffsetPorts := nodeCount > 0 && len(hosts) == 1
	if nodeCount = cmp.Or(nodeCount, len(hosts)); nodeCount < 1 || (len(hosts) != 1 && len(hosts) != nodeCount) {
		return nil, fmt.Errorf("laying out nodes: got %d hosts for %d nodes, expected a single host or one per node",
			len(hosts), nodeCount)
	}

	if basePort < minUnprivilegedPort || basePort+1000+nodeCount > 65535 {
		return nil, fmt.Errorf("laying out nodes: base port is %d, must be between %d and %d",
			basePort, minUnprivilegedPort, 65535-1000-nodeCount)
	}

	nodes := make([]Addresses, 0, nodeCount)
	for i := 1; i <= nodeCount; i++ {
		host := hosts[0]
		if len(hosts) > 1 {
			host = hosts[i-1]
		}

		if err := validateHostAndListen(host, ""); err != nil {
			return nil, err
		}

		port := basePort
		if alwaysOffsetPorts || slices.Contains(hosts[:i-1], host) || slices.Contains(hosts[i:], host) {
			port += i
		}

		nodes = append(nodes, Addresses{Host: host, Raft: port, P2P: port + 100, API: port + 1000})
	}

	return nodes, nil
}

// SetListenAddresses sets the nodes' Listen addresses. listenIPs is empty, has a single entry for
// all nodes, or has one entry per node.
func SetListenAddresses(nodes []Addresses, listenIPs []string) error {
	if len(listenIPs) > 1 && len(listenIPs) != len(nodes) {
		return fmt.Errorf("laying out nodes: got %d addresses to listen on for %d nodes, expected a single address or one per node",
			len(listenIPs), len(nodes))
	}

	for i := range nodes {
		switch len(listenIPs) {
		case 0:
		case 1:
			nodes[i].Listen = listenIPs[0]
		default:
			nodes[i].Listen = listenIPs[i]
		}

		if err := validateHostAndListen(nodes[i].Host, nodes[i].Listen); err != nil {
			return err
		}
	}

	return nil
}

// validateHostAndListen rejects an undialable host and a malformed listen address.
func validateHostAndListen(host, listen string) error {
	if problem := config.HostProblem(host); problem != "" {
		return fmt.Errorf("laying out nodes: invalid host %.100q: %s", host, problem)
	}

	if ip := net.ParseIP(listen); listen != "" && (ip == nil || ip.IsMulticast()) {
		return fmt.Errorf("laying out nodes: invalid listen address %.100q, expected an IP address of the machine, without a port",
			listen)
	}

	return nil
}

// Multiaddr returns the address of the node's federation listener.
func (a Addresses) Multiaddr() string {
	protocol := "dns"
	if ip, err := netip.ParseAddr(a.Host); err == nil {
		protocol = "ip6"
		if ip.Is4() {
			protocol = "ip4"
		}
	}

	return fmt.Sprintf("/%s/%s/tcp/%d", protocol, a.Host, a.P2P)
}

// MemberAddress returns the address at which the other nodes of the cluster reach the node.
func (a Addresses) MemberAddress() string {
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

// NodeURL returns the address of a node's HTTP interface.
func (s *State) NodeURL(n Node) string {
	if s.PlainHTTP && !s.usesTLCP(APIConnection) {
		return "http://" + n.hostPort(n.API)
	}

	return "https://" + n.hostPort(n.API)
}

// NodeURLs returns the addresses of the current nodes' HTTP interfaces.
func (s *State) NodeURLs() (urls []string) {
	for _, n := range s.currentNodes() {
		urls = append(urls, s.NodeURL(n))
	}

	return urls
}

// currentNodes yields the nodes that have not been removed, each with its index.
func (s *State) currentNodes() iter.Seq2[int, Node] {
	return func(yield func(int, Node) bool) {
		for i, n := range s.Nodes {
			if !n.Gone && !yield(i, n) {
				return
			}
		}
	}
}

func (a Addresses) hostPort(port int) string { return net.JoinHostPort(a.Host, strconv.Itoa(port)) }

func (a Addresses) listenAddress(port int) string {
	return net.JoinHostPort(cmp.Or(a.Listen, bindHost(a.Host)), strconv.Itoa(port))
}

// ListenAddresses returns the addresses on which the node accepts the cluster's traffic, the
// federation's traffic and HTTP.
func (a Addresses) ListenAddresses() []string {
	return []string{a.clusterListenAddress(), a.listenAddress(a.P2P), a.listenAddress(a.API)}
}

// clusterListenAddress returns the address on which the node accepts the cluster's traffic.
func (a Addresses) clusterListenAddress() string {
	if a.ClusterHost == "" || a.ClusterHost == a.Host {
		return a.listenAddress(a.Raft)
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

func nodeName(nodeIndex int) string { return fmt.Sprintf("node-%d", nodeIndex+1) }

// machineFile returns the path in the key directory of a file that belongs to one node or mirror.
func machineFile(machineName, file string) string { return "nodes/" + machineName + "/" + file }

// peerKeyFile returns the file of the i-th node's peer key after the given number of rotations.
func peerKeyFile(i, rotationCount int) string {
	return machineFile(nodeName(i), fmt.Sprintf("peer-%d.pem", rotationCount+1))
}

func (s *State) peers() []national.Peer {
	peers := make([]national.Peer, 0, len(s.Nodes))
	for _, n := range s.currentNodes() {
		peers = append(peers, national.Peer{ID: n.Peer, Addrs: []string{n.Multiaddr()}})
		if n.NextPeer != "" {
			peers = append(peers, national.Peer{ID: n.NextPeer, Addrs: []string{n.Multiaddr()}})
		}
	}

	return peers
}
