package province

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Cluster manages the province's nodes: their addresses, keys, certificates and configuration files.
type Cluster struct {
	dir        string
	state      *State
	enrollment *Enrollment                       // the request names the peers
	lists      *signing.Lifecycle[list.Document] // so does the trust list
}

// NextAddresses returns the addresses of the next node, on the ports after those of the existing nodes. An empty host and a zero base
// port default to those of the first node.
func (c *Cluster) NextAddresses(host string, base int) (Addresses, error) {
	if host == "" {
		host = c.state.Nodes[0].Host
	}
	if base == 0 {
		base = c.state.Nodes[0].Raft - 1
	}
	all, err := Layout([]string{host}, base, len(c.state.Nodes)+1)
	if err != nil {
		return Addresses{}, err
	}
	return all[len(all)-1], nil
}

// AddNode creates the keys, certificate and configuration of a node that will join the running cluster. The node gets an unused id and
// never bootstraps a cluster. AddNode returns the configuration file.
func (c *Cluster) AddNode(a Addresses, guard keyfile.Guard, now time.Time) (file string, err error) {
	if c.enrollment.National == nil {
		return "", errors.New("adding a node: the cluster has no configurations yet; run `hutong province nodes` first")
	}
	if c.state.ClusterID.IsZero() {
		return "", errors.New("adding a node: the key directory has no cluster id; such a cluster is identified by its first nodes, so no node can join")
	}
	for _, n := range c.state.Nodes {
		if !n.Gone && n.Host == a.Host && (n.Raft == a.Raft || n.P2P == a.P2P || n.API == a.API) {
			return "", fmt.Errorf("adding a node: node %s already uses one of the ports %s:%d, %d, %d; choose another --base-port", n.ID, a.Host, a.Raft, a.P2P, a.API)
		}
	}
	if err := c.initPin(c.enrollment.National.Digest); err != nil {
		return "", err
	}
	ca, err := c.openCA(guard)
	if err != nil {
		return "", err
	}
	pairs, err := c.TLCP().issuer(c.state.TLCPWires, guard, now)
	if err != nil {
		return "", err
	}
	i := len(c.state.Nodes)
	if err := keydir.Create(filepath.Join(c.dir, nodeName(i))); err != nil {
		return "", err
	}
	name := fmt.Sprintf("%s-%d", c.state.Code, i+1)
	id, err := keyfile.NewIdentity(filepath.Join(c.dir, peerFile(i)), name, guard)
	if err != nil {
		return "", err
	}
	s := *c.state
	s.Nodes = append(append([]Node{}, s.Nodes...), Node{ID: name, Peer: id.String(), Addresses: a})
	if err := makeCertificate(c.dir, guard, &s, ca, i, now); err != nil {
		return "", err
	}
	s.placeConsole(i)
	if _, err := pairs.issue(&s, i); err != nil {
		return "", err
	}
	if err := s.save(c.dir); err != nil {
		return "", err
	}
	*c.state = s
	file = filepath.Join(c.dir, yamlFile(i))
	if err := c.writeConfig(i); err != nil {
		return "", err
	}
	_, err = c.writeMembers()
	return file, err
}

// RemoveNode permanently removes a node from the configurations and from future lists. Its id is never reused. RemoveNode returns the
// digest of the new request. If the request's keys are offline, the digest is zero; call it again when they are back.
func (c *Cluster) RemoveNode(id string, guard keyfile.Guard) (request trust.Digest, err error) {
	i, err := c.editableNode(id)
	if err != nil {
		return request, err
	}
	if !slices.ContainsFunc(c.state.Nodes, func(n Node) bool { return !n.Gone && n.ID != id }) {
		return request, fmt.Errorf("removing %s: it is the only node that is left", id)
	}
	n := c.state.Nodes[i]
	file := peerFileOf(i, n.PeerKeys)
	if err := c.tryGuard(file, guard); err != nil {
		return request, err
	}
	n.Gone, n.NextPeer = true, ""
	r, err := c.savePeer(i, n, file, guard)
	if err != nil {
		return request, err
	}
	_, err = c.writeMembers()
	return r.Request, err
}

// MoveNode changes a node's host in all configurations and keeps its ports. listen is the machine's own address if it differs from
// host. MoveNode returns the changed files and the digest of the new request, which is zero if the request's keys are offline.
func (c *Cluster) MoveNode(id, host, listen string, guard keyfile.Guard) (written []string, request trust.Digest, err error) {
	i, err := c.editableNode(id)
	if err != nil {
		return nil, request, err
	}
	n := c.state.Nodes[i]
	if n.Gone {
		return nil, request, fmt.Errorf("moving %s: it was removed", id)
	}
	if err := checkHosts(host, listen); err != nil {
		return nil, request, err
	}
	relisten := n.Listen != "" || listen != ""
	n.Host, n.Listen = host, listen
	file := peerFileOf(i, n.PeerKeys)
	if err := c.tryGuard(file, guard); err != nil {
		return nil, request, err
	}
	named := slices.DeleteFunc(slices.Clone(c.state.TLCPWires), func(w Wire) bool { return w != APIWire }) // only this pair names the host
	pairs, err := c.TLCP().issuer(named, guard, time.Now())
	if err != nil {
		return nil, request, err
	}
	r, err := c.savePeer(i, n, file, guard)
	if err != nil {
		return nil, request, err
	}
	renewed, err := pairs.issue(c.state, i)
	if err != nil {
		return nil, request, err
	}
	if path := filepath.Join(c.dir, yamlFile(i)); keydir.Exists(path) {
		l := config.Listening{Federation: n.listenOn(n.P2P), API: n.listenOn(n.API)}
		if relisten {
			l.Cluster = n.listenOn(n.Raft)
		}
		if err := errors.Join(config.SetListening(path, l), moveConsole(path, n)); err != nil {
			return nil, request, err
		}
	}
	written, err = c.writeMembers()
	return append(written, renewed...), r.Request, err
}

// editableNode returns the index of a node. It fails while a trust list, which names the peers, is being signed.
func (c *Cluster) editableNode(id string) (int, error) {
	if err := c.lists.CheckEditable(); err != nil {
		return 0, err
	}
	i := slices.IndexFunc(c.state.Nodes, func(n Node) bool { return n.ID == id })
	if i < 0 {
		return 0, fmt.Errorf("the key directory has no node %.80q; its nodes are named like %s", id, c.state.Nodes[0].ID)
	}
	return i, nil
}
