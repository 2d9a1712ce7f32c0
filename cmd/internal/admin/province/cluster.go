package province

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// NextAddresses returns the addresses of the next node. On a host of its own it gets the ports of
// the first node. On a shared host, or with a base port, its number is added as in Layout. An empty
// host is that of the first node.
func (p *Province) NextAddresses(host string, base int) (Addresses, error) {
	first := p.Nodes[0]
	if host == "" {
		host = first.Host
	}

	if _, shared := p.NodeAt(host); !shared && base == 0 {
		return Addresses{Host: host, Raft: first.Raft, P2P: first.P2P, API: first.API}, checkHosts(host, "")
	}

	if base == 0 {
		base = first.Raft - 1
	}

	all, err := Layout([]string{host}, base, len(p.Nodes)+1)
	if err != nil {
		return Addresses{}, err
	}

	return all[len(all)-1], nil
}

// NodeAt returns the newest current node that has this host, id or name.
func (p *Province) NodeAt(where string) (found Node, ok bool) {
	for i, n := range p.current() {
		if where == n.Host || where == n.ID || where == nodeName(i) {
			found = n
			ok = true
		}
	}

	return found, ok
}

// Added returns the node that an earlier AddNode made for where, a host or an id, so that a command
// can be repeated. Only loopback and a base port ask for a further node on a host, once the last
// one there has joined.
func (p *Province) Added(where string, base int) (_ Node, ok bool, err error) {
	n, ok := p.NodeAt(where)
	ip, _ := netip.ParseAddr(where)
	switch {
	case !ok, !n.Joining && where == n.Host && (ip.IsLoopback() || base != 0):
		return n, false, nil
	case slices.Index(p.Nodes, n) < p.Founding:
		return n, false, fmt.Errorf(
			"%s is at %s already; to replace it, first run `hutong province node remove %[1]s`; for a second node there, pass --base-port",
			n.ID,
			n.Host,
		)
	}

	return n, true, nil
}

// AddNode records a node that will join the running cluster, and creates its peer key. The node
// gets an unused id and never bootstraps a cluster. Call Pack afterwards, and Joined once the
// cluster has it.
func (p *Province) AddNode(a Addresses, protector keyfile.Protector) (n Node, err error) {
	if p.National == nil {
		return n, ErrNoNational
	}

	i := len(p.Nodes)
	n = Node{ID: fmt.Sprintf("%s-%d", p.Code, i+1), Addresses: a, Joining: true}
	if err := p.checkPlace(n); err != nil {
		return n, err
	}

	if err := p.checkProtector(protector); err != nil {
		return n, err
	}

	if n.Peer, err = p.newPeer(i, n, 0, protector); err != nil {
		return n, err
	}

	return n, p.change(func(s *State) error {
		s.Nodes = append(s.Nodes, n)
		return nil
	})
}

// checkPlace rejects malformed hosts, and ports that another node has.
func (s *State) checkPlace(n Node) error {
	for _, other := range s.current() {
		if other.ID != n.ID &&
			other.Host == n.Host &&
			(other.Raft == n.Raft || other.P2P == n.P2P || other.API == n.API) {
			return fmt.Errorf("node %s already uses one of the ports %s:%d, %d, %d; choose another host or --base-port",
				other.ID, n.Host, n.Raft, n.P2P, n.API)
		}

		if other.ID != n.ID && other.Member() == n.Member() {
			return fmt.Errorf(
				"%s and %s would both have the cluster address %s; specify a different --listen address for each node, or 0.0.0.0",
				other.ID,
				n.ID,
				n.Member(),
			)
		}
	}

	if n.ClusterHost != "" {
		if err := checkHosts(n.ClusterHost, ""); err != nil {
			return err
		}
	}

	if err := checkHosts(n.Host, n.Listen); err != nil {
		return err
	}

	return s.requireListenBehindNAT(n)
}

// requireListenBehindNAT rejects a node without a listen address in a cluster behind NAT. The node
// would try to bind the gateway's address, or the other nodes would dial the gateway.
func (s *State) requireListenBehindNAT(n Node) error {
	if n.Listen != "" || s.Placement.Container || net.ParseIP(n.Host).IsLoopback() {
		return nil
	}

	for _, other := range s.current() {
		if other.Listen != "" && other.Listen != other.Host {
			return fmt.Errorf(
				"%s listens on %s instead of its host, so the cluster may be behind NAT; specify the machine's own IP address with --listen",
				other.ID,
				other.Listen,
			)
		}
	}

	return nil
}

// Joined records that the cluster has the node.
func (p *Province) Joined(id string) error {
	i, err := p.nodeIndex(id)
	if err != nil {
		return err
	}

	return p.change(func(s *State) error {
		s.Nodes[i].Joining = false
		return nil
	})
}

// RemoveNode permanently removes a node from the bundles and from future lists. Its id is never
// reused. RemoveNode returns the digest of the new request. If the request's keys are offline, the
// digest is zero; call it again when they are back. Call Pack afterwards.
func (p *Province) RemoveNode(id string, protector keyfile.Protector) (request trust.Digest, err error) {
	i, err := p.nodeIndex(id)
	if err != nil {
		return request, err
	}

	n := p.Nodes[i]
	if !n.Gone && len(p.URLs()) == 1 {
		return request, fmt.Errorf("removing %s: it is the only node that is left", id)
	}

	n.Gone = true
	n.NextPeer = ""
	n.Joining = false
	r, err := p.savePeer(i, n, "", protector)
	if err != nil {
		return request, err
	}

	return r.Request, p.removeBundle(nodeName(i))
}

// MoveNode gives a node the Host, Listen and ClusterHost of to, and its ports unless those are
// zero. It returns the node and the digest of the new request, which is zero if the request's keys
// are offline. Call Pack afterwards.
func (p *Province) MoveNode(
	id string,
	to Addresses,
	protector keyfile.Protector,
) (n Node, request trust.Digest, err error) {
	i, err := p.nodeIndex(id)
	if err != nil {
		return n, request, err
	}

	if n = p.Nodes[i]; n.Gone {
		return n, request, fmt.Errorf("moving %s: it was removed", id)
	}

	if to.Raft == 0 {
		to.Raft = n.Raft
		to.P2P = n.P2P
		to.API = n.API
		to.Console = n.Console
	}

	n.Addresses = to
	if err := p.checkPlace(n); err != nil {
		return n, request, err
	}

	r, err := p.savePeer(i, n, "", protector)
	return n, r.Request, err
}

// Node returns a node, even a removed one, by its id or by the name of its bundle.
func (p *Province) Node(id string) (Node, error) {
	i, err := p.nodeIndex(id)
	if err != nil {
		return Node{}, err
	}

	return p.Nodes[i], nil
}

func (s *State) nodeIndex(id string) (int, error) {
	for i, n := range s.Nodes {
		if id == n.ID || id == nodeName(i) {
			return i, nil
		}
	}

	return 0, fmt.Errorf("the key directory has no node %.80q; its nodes are named like %s", id, s.Nodes[0].ID)
}
