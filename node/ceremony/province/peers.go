package province

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// A Rotation tells how far the replacement of a node's peer key has come.
type Rotation struct {
	Node    Node
	KeyFile string // of the new key
	// Request is the digest of the new request for the coordinator; zero: the keys that sign it are not in the folder.
	Request trust.Digest
}

// RotatePeer makes a new peer key for a node. From then on the lists that are made name the old and the new one, at the
// same address; the node is switched over once the others hold such a list, and FinishPeer ends it.
func (c *Cluster) RotatePeer(node string, passphrase []byte) (*Rotation, error) {
	i, err := c.node(node)
	if err != nil {
		return nil, err
	}
	n := c.state.Nodes[i]
	if n.Gone {
		return nil, fmt.Errorf("rotating the peer key of %s: it was removed", node)
	}
	file := peerFileOf(i, n.PeerKeys+1)
	if n.NextPeer != "" {
		return nil, fmt.Errorf("rotating the peer key of %s: %s is to replace %s already; when the node runs with it: --finish", node, file, n.Peer)
	}
	if err := c.tryPassphrase(peerFileOf(i, n.PeerKeys), passphrase); err != nil {
		return nil, err
	}
	open := keyfile.NewIdentity
	if keydir.Exists(filepath.Join(c.dir, file)) { // a rotation made it that was broken off before it began
		open = keyfile.PeerID
	}
	id, err := open(filepath.Join(c.dir, file), passphrase)
	if err != nil {
		return nil, err
	}
	n.NextPeer = id.String()
	return c.savePeer(i, n, file, passphrase)
}

// FinishPeer lets the new peer key of a node take the place of the old one, in the folder's configurations too: a copy of them must not bring
// the old one back. Refused unless the last published list names the new one: who does not know it would lose the node.
func (c *Cluster) FinishPeer(node string, passphrase []byte) (*Rotation, error) {
	i, err := c.node(node)
	if err != nil {
		return nil, err
	}
	n := c.state.Nodes[i]
	if n.NextPeer == "" {
		return nil, fmt.Errorf("finishing the rotation of %s: none was begun", node)
	}
	if c.lists.Last() == nil || !slices.ContainsFunc(c.lists.Last().Peers, func(l national.Peer) bool { return l.ID == n.NextPeer }) {
		return nil, fmt.Errorf("finishing the rotation of %s: no published trust list names its new peer; sign and publish one first", node)
	}
	if err := c.tryPassphrase(peerFileOf(i, n.PeerKeys+1), passphrase); err != nil {
		return nil, err
	}
	n.Peer, n.NextPeer, n.PeerKeys = n.NextPeer, "", n.PeerKeys+1
	file := peerFileOf(i, n.PeerKeys)
	r, err := c.savePeer(i, n, file, passphrase)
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

// tryPassphrase opens a peer key of the folder, if it is there: a wrong passphrase must show before anything is changed.
func (c *Cluster) tryPassphrase(file string, passphrase []byte) error {
	_, err := keyfile.LoadIdentity(filepath.Join(c.dir, file), passphrase)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// savePeer signs the request for the peers as they are with n, then makes n the folder's i-th node: where a key cannot be
// opened nothing has changed.
func (c *Cluster) savePeer(i int, n Node, file string, passphrase []byte) (*Rotation, error) {
	s := *c.state
	s.Nodes = slices.Clone(s.Nodes)
	s.Nodes[i] = n
	request := c.enrollment.Request
	request.Peers = s.peers()
	r := &Rotation{Node: n, KeyFile: filepath.Join(c.dir, file)}
	switch _, err := c.enrollment.signRequest(request, passphrase); {
	case err == nil:
		r.Request = c.enrollment.Digest
	case !errors.Is(err, errKeyAway): // offline, as they may be
		return nil, err
	}
	if err := s.save(c.dir); err != nil {
		return nil, err
	}
	*c.state = s
	return r, nil
}
