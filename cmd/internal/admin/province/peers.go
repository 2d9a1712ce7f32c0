package province

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Rotation is the state of a node's peer key rotation.
type Rotation struct {
	Node    Node
	KeyFile string // of the new key
	// Request is the digest of the new request for the coordinator. It is zero if the request's
	// keys are offline.
	Request trust.Digest
}

// RotatePeer generates a new peer key for a node. New lists then name both keys at the same
// address. Once the other provinces have such a list, call FinishPeer.
func (p *Province) RotatePeer(node string, protector keyfile.Protector) (*Rotation, error) {
	i, err := p.nodeIndex(node)
	if err != nil {
		return nil, err
	}

	n := p.Nodes[i]
	if n.Gone {
		return nil, fmt.Errorf("rotating the peer key of %s: it was removed", node)
	}

	file := peerFile(i, n.PeerKeys+1)
	if n.NextPeer != "" {
		return nil, fmt.Errorf(
			"rotating the peer key of %s: %s is already replacing %s; once a published list names it, run `hutong province key drop %s`",
			node,
			file,
			n.Peer,
			node,
		)
	}

	if err := p.checkProtector(protector); err != nil {
		return nil, err
	}

	if n.NextPeer, err = p.newPeer(i, n, n.PeerKeys+1, protector); err != nil {
		return nil, err
	}

	return p.savePeer(i, n, file, protector)
}

// FinishPeer replaces a node's old peer key with the new one, in its bundle and in the next lists.
// Install that bundle before publishing them. FinishPeer fails unless the last published list names
// the new key, because other provinces would lose the node.
func (p *Province) FinishPeer(node string, protector keyfile.Protector) (*Rotation, error) {
	i, err := p.nodeIndex(node)
	if err != nil {
		return nil, err
	}

	n := p.Nodes[i]
	if n.NextPeer == "" {
		return nil, fmt.Errorf("finishing the rotation of %s: none was started", node)
	}

	if p.List.Last() == nil ||
		!slices.ContainsFunc(p.List.Last().Peers, func(l national.Peer) bool { return l.ID == n.NextPeer }) {
		return nil, fmt.Errorf(
			"finishing the rotation of %s: no published trust list names its new peer; run `hutong province publish` first",
			node,
		)
	}

	n.Peer = n.NextPeer
	n.NextPeer = ""
	n.PeerKeys = n.PeerKeys + 1
	return p.savePeer(i, n, peerFile(i, n.PeerKeys), protector)
}

// newPeer creates the peer key of n, the i-th node, for a number of rotations. It takes over a key
// that an interrupted call has left.
func (p *Province) newPeer(i int, n Node, replaced int, protector keyfile.Protector) (id string, err error) {
	path := p.path(peerFile(i, replaced))
	open := keyfile.NewIdentity
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}

	if keydir.Exists(path) {
		open = keyfile.PeerID
	}

	peer, err := open(path, n.ID, protector)
	return peer.String(), err
}

// savePeer signs a request with n as the i-th node and then stores n. If a key cannot be decrypted,
// nothing changes.
func (p *Province) savePeer(i int, n Node, file string, protector keyfile.Protector) (*Rotation, error) {
	r := &Rotation{Node: n, KeyFile: p.path(file)}
	return r, p.change(func(s *State) (err error) {
		s.Nodes[i] = n
		r.Request, err = p.describe(s, protector)
		return err
	})
}
