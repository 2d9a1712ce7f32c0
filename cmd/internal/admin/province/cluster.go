package province

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// NextNodeAddresses returns the addresses of the next node. On a host of its own it gets the ports
// of the first node. On a shared host, or with a base port, its number is added as in LayOutNodes.
// If host is empty, the first node's host is used.
func (p *Province) NextNodeAddresses(host string, basePort int) (Addresses, error) {
	firstNode := p.Nodes[0]
	if host == "" {
		host = firstNode.Host
	}

	if _, isHostShared := p.FindNode(host); !isHostShared && basePort == 0 {
		return Addresses{
			Host: host,
			Raft: firstNode.Raft,
			P2P:  firstNode.P2P,
			API:  firstNode.API,
		}, validateHostAndListen(host, "")
	}

	if basePort == 0 {
		basePort = firstNode.Raft - 1
	}

	addresses, err := LayOutNodes([]string{host}, basePort, len(p.Nodes)+1)
	if err != nil {
		return Addresses{}, err
	}

	return addresses[len(addresses)-1], nil
}

// FindNode returns the newest current node that has this host, id or name.
func (p *Province) FindNode(hostOrID string) (node Node, ok bool) {
	for i, n := range p.currentNodes() {
		if hostOrID == n.Host || hostOrID == n.ID || hostOrID == nodeName(i) {
			node = n
			ok = true
		}
	}

	return node, ok
}

// FindAddedNode returns the node that an earlier AddNode created for hostOrID, so that a command
// can be run again safely. A host that already has a node gets an additional one only if the host
// is loopback or a base port is given, and only once the last node there has joined.
func (p *Province) FindAddedNode(hostOrID string, basePort int) (_ Node, ok bool, err error) {
	node, ok := p.FindNode(hostOrID)
	ip, _ := netip.ParseAddr(hostOrID)
	canShareHost := ip.IsLoopback() || basePort != 0
	switch {
	case !ok, !node.Joining && hostOrID == node.Host && canShareHost:
		return node, false, nil
	case slices.Index(p.Nodes, node) < p.Founding:
		return node, false, fmt.Errorf("%s is already at %s; to replace it, first run `hutong province node remove %[1]s`; for a second node there, pass --base-port",
			node.ID, node.Host)
	}

	return node, true, nil
}

// AddNode records a node that will join the running cluster, and creates its peer key. The node
// gets an unused id and never bootstraps a cluster. Call WriteBundles afterwards, and MarkJoined
// once the node is a member of the cluster.
func (p *Province) AddNode(addresses Addresses, protector keyfile.Protector) (node Node, err error) {
	if p.NationalList == nil {
		return node, ErrNoNationalList
	}

	nodeIndex := len(p.Nodes)
	node = Node{ID: fmt.Sprintf("%s-%d", p.Code, nodeIndex+1), Addresses: addresses, Joining: true}
	if err := p.validateNodeAddresses(node); err != nil {
		return node, err
	}

	if err := p.checkProtector(protector); err != nil {
		return node, err
	}

	if node.Peer, err = p.createPeerKey(nodeIndex, node, 0, protector); err != nil {
		return node, err
	}

	return node, p.updateState(func(s *State) error {
		s.Nodes = append(s.Nodes, node)
		return nil
	})
}

// validateNodeAddresses rejects malformed hosts, and ports that another node uses.
func (s *State) validateNodeAddresses(node Node) error {
	for _, otherNode := range s.currentNodes() {
		sharesPort := otherNode.Raft == node.Raft || otherNode.P2P == node.P2P || otherNode.API == node.API
		if otherNode.ID != node.ID && otherNode.Host == node.Host && sharesPort {
			return fmt.Errorf("node %s already uses one of the ports %s:%d, %d, %d; choose another host or --base-port",
				otherNode.ID, node.Host, node.Raft, node.P2P, node.API)
		}

		if otherNode.ID != node.ID && otherNode.MemberAddress() == node.MemberAddress() {
			return fmt.Errorf("%s and %s would both have the cluster address %s; specify a different --listen address for each node, or 0.0.0.0",
				otherNode.ID, node.ID, node.MemberAddress())
		}
	}

	if node.ClusterHost != "" {
		if err := validateHostAndListen(node.ClusterHost, ""); err != nil {
			return err
		}
	}

	if err := validateHostAndListen(node.Host, node.Listen); err != nil {
		return err
	}

	return s.checkListenBehindNAT(node)
}

// checkListenBehindNAT rejects a node without a listen address in a cluster behind NAT. The node
// would try to bind the gateway's address, or the other nodes would dial the gateway.
func (s *State) checkListenBehindNAT(node Node) error {
	if node.Listen != "" || s.Placement.Container || net.ParseIP(node.Host).IsLoopback() {
		return nil
	}

	for _, otherNode := range s.currentNodes() {
		if otherNode.Listen != "" && otherNode.Listen != otherNode.Host {
			return fmt.Errorf("%s listens on %s instead of its host, so the cluster may be behind NAT; specify the machine's own IP address with --listen",
				otherNode.ID, otherNode.Listen)
		}
	}

	return nil
}

// MarkJoined records that the node has joined the cluster.
func (p *Province) MarkJoined(id string) error {
	i, err := p.nodeIndex(id)
	if err != nil {
		return err
	}

	return p.updateState(func(s *State) error {
		s.Nodes[i].Joining = false
		return nil
	})
}

// RemoveNode permanently removes a node from the bundles and from future lists. Its id is never
// reused. RemoveNode returns the digest of the new request. If the request's keys are offline, the
// digest is zero; call RemoveNode again when they are available. Call WriteBundles afterwards.
func (p *Province) RemoveNode(id string, protector keyfile.Protector) (requestDigest trust.Digest, err error) {
	i, err := p.nodeIndex(id)
	if err != nil {
		return requestDigest, err
	}

	node := p.Nodes[i]
	if !node.Gone && len(p.NodeURLs()) == 1 {
		return requestDigest, fmt.Errorf("cannot remove %s: it is the only remaining node", id)
	}

	node.Gone = true
	node.NextPeer = ""
	node.Joining = false
	update, err := p.saveNodeAndRequest(i, node, "", protector)
	if err != nil {
		return requestDigest, err
	}

	return update.RequestDigest, p.removeBundle(nodeName(i))
}

// MoveNode gives a node the Host, Listen and ClusterHost of newAddresses, and also the ports unless
// they are zero. It returns the node and the digest of the new request, which is zero if the
// request's keys are offline. Call WriteBundles afterwards.
func (p *Province) MoveNode(
	id string,
	newAddresses Addresses,
	protector keyfile.Protector,
) (node Node, requestDigest trust.Digest, err error) {
	i, err := p.nodeIndex(id)
	if err != nil {
		return node, requestDigest, err
	}

	if node = p.Nodes[i]; node.Gone {
		return node, requestDigest, fmt.Errorf("cannot move %s: the node has been removed", id)
	}

	if newAddresses.Raft == 0 {
		newAddresses.Raft = node.Raft
		newAddresses.P2P = node.P2P
		newAddresses.API = node.API
		newAddresses.Console = node.Console
	}

	node.Addresses = newAddresses
	if err := p.validateNodeAddresses(node); err != nil {
		return node, requestDigest, err
	}

	update, err := p.saveNodeAndRequest(i, node, "", protector)
	return node, update.RequestDigest, err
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

	return 0, fmt.Errorf("the key directory has no node %.80q; node ids look like %s", id, s.Nodes[0].ID)
}
