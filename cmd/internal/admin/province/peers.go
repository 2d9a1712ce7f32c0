package province

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Rotation is the state of a node's peer key rotation.
type Rotation struct {
	Node    Node
	KeyFile string // of the new key
	// Request is the digest of the new request for the coordinator. It is zero if the request's keys are offline.
	Request trust.Digest
}

// RotatePeer generates a new peer key for a node. New lists then name both keys at the same address. Once the other provinces have such
// a list, restart the node with the new key and call FinishPeer.
func (c *Cluster) RotatePeer(node string, guard keyfile.Guard) (*Rotation, error) {
	i, err := c.editableNode(node)
	if err != nil {
		return nil, err
	}
	n := c.state.Nodes[i]
	if n.Gone {
		return nil, fmt.Errorf("rotating the peer key of %s: it was removed", node)
	}
	file := peerFileOf(i, n.PeerKeys+1)
	if n.NextPeer != "" {
		return nil, fmt.Errorf("rotating the peer key of %s: %s is already replacing %s; once the node runs with it, use --finish", node, file, n.Peer)
	}
	if err := c.tryGuard(peerFileOf(i, n.PeerKeys), guard); err != nil {
		return nil, err
	}
	open := keyfile.NewIdentity
	if keydir.Exists(filepath.Join(c.dir, file)) { // left by an interrupted call
		open = keyfile.PeerID
	}
	id, err := open(filepath.Join(c.dir, file), n.ID, guard)
	if err != nil {
		return nil, err
	}
	n.NextPeer = id.String()
	return c.savePeer(i, n, file, guard)
}

// FinishPeer replaces a node's old peer key with the new one. It also updates the configuration, so that copying that file cannot
// restore the old key. It fails unless the last published list names the new key, because other provinces would lose the node.
func (c *Cluster) FinishPeer(node string, guard keyfile.Guard) (*Rotation, error) {
	i, err := c.editableNode(node)
	if err != nil {
		return nil, err
	}
	n := c.state.Nodes[i]
	if n.NextPeer == "" {
		return nil, fmt.Errorf("finishing the rotation of %s: none was started", node)
	}
	if c.lists.Last() == nil || !slices.ContainsFunc(c.lists.Last().Peers, func(l national.Peer) bool { return l.ID == n.NextPeer }) {
		return nil, fmt.Errorf("finishing the rotation of %s: no published trust list names its new peer; sign and publish one first", node)
	}
	if err := c.tryGuard(peerFileOf(i, n.PeerKeys+1), guard); err != nil {
		return nil, err
	}
	n.Peer, n.NextPeer, n.PeerKeys = n.NextPeer, "", n.PeerKeys+1
	file := peerFileOf(i, n.PeerKeys)
	r, err := c.savePeer(i, n, file, guard)
	if err != nil {
		return nil, err
	}
	if path := filepath.Join(c.dir, yamlFile(i)); keydir.Exists(path) {
		if err := config.SetIdentity(path, file); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// tryGuard decrypts a peer key, if it exists, to detect a wrong passphrase before anything changes.
func (c *Cluster) tryGuard(file string, guard keyfile.Guard) error {
	_, err := keyfile.LoadIdentity(filepath.Join(c.dir, file), "", guard)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// savePeer signs a request with n as the i-th node and then stores n. If a key cannot be decrypted, nothing changes.
func (c *Cluster) savePeer(i int, n Node, file string, guard keyfile.Guard) (*Rotation, error) {
	s := *c.state
	s.Nodes = slices.Clone(s.Nodes)
	s.Nodes[i] = n
	request := c.enrollment.Request
	request.Peers = s.peers()
	r := &Rotation{Node: n, KeyFile: filepath.Join(c.dir, file)}
	switch _, err := c.enrollment.signRequest(request, guard); {
	case err == nil:
		r.Request = c.enrollment.Digest
	case !errors.Is(err, errKeyOffline):
		return nil, err
	}
	if err := s.save(c.dir); err != nil {
		return nil, err
	}
	*c.state = s
	return r, nil
}
