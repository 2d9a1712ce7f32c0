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

// A NodeUpdate is the result of a change to a node, such as a step in the rotation of its peer key.
type NodeUpdate struct {
	Node    Node
	KeyFile string // the file of the new key
	// RequestDigest is the digest of the new request for the coordinator. It is zero if the
	// request's keys are offline.
	RequestDigest trust.Digest
}

// StartPeerRotation generates a new peer key for a node. New lists then name both keys at the same
// address. Once the other provinces have such a list, call FinishPeerRotation.
func (p *Province) StartPeerRotation(nodeID string, protector keyfile.Protector) (*NodeUpdate, error) {
	i, err := p.nodeIndex(nodeID)
	if err != nil {
		return nil, err
	}

	node := p.Nodes[i]
	if node.Gone {
		return nil, fmt.Errorf("rotating the peer key of %s: the node has been removed", nodeID)
	}

	keyFile := peerKeyFile(i, node.PeerKeys+1)
	if node.NextPeer != "" {
		return nil, fmt.Errorf("rotating the peer key of %s: %s is already replacing %s; once a published list names the new key, run `hutong province key drop %s`",
			nodeID, keyFile, node.Peer, nodeID)
	}

	if err := p.checkProtector(protector); err != nil {
		return nil, err
	}

	if node.NextPeer, err = p.createPeerKey(i, node, node.PeerKeys+1, protector); err != nil {
		return nil, err
	}

	return p.saveNodeAndRequest(i, node, keyFile, protector)
}

// FinishPeerRotation replaces a node's old peer key with the new one, in its bundle and in the next
// lists. Install that bundle before publishing those lists. FinishPeerRotation fails unless the
// last published list names the new key, because other provinces would lose contact with the node.
func (p *Province) FinishPeerRotation(nodeID string, protector keyfile.Protector) (*NodeUpdate, error) {
	i, err := p.nodeIndex(nodeID)
	if err != nil {
		return nil, err
	}

	node := p.Nodes[i]
	if node.NextPeer == "" {
		return nil, fmt.Errorf("finishing the rotation of %s: no rotation is in progress", nodeID)
	}

	if p.TrustList.LastPublished() == nil ||
		!slices.ContainsFunc(
			p.TrustList.LastPublished().Peers,
			func(peer national.Peer) bool { return peer.ID == node.NextPeer },
		) {
		return nil, fmt.Errorf("finishing the rotation of %s: no published trust list names its new peer; run `hutong province publish` first",
			nodeID)
	}

	node.Peer = node.NextPeer
	node.NextPeer = ""
	node.PeerKeys++
	return p.saveNodeAndRequest(i, node, peerKeyFile(i, node.PeerKeys), protector)
}

// createPeerKey creates the peer key that node, which has index i, uses after the given number of
// rotations. It reuses a key left by an interrupted call.
func (p *Province) createPeerKey(
	i int,
	node Node,
	rotationCount int,
	protector keyfile.Protector,
) (peerID string, err error) {
	path := p.path(peerKeyFile(i, rotationCount))
	loadOrCreate := keyfile.CreatePeerKey
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}

	if keydir.Exists(path) {
		loadOrCreate = keyfile.LoadPeerID
	}

	peer, err := loadOrCreate(path, node.ID, protector)
	return peer.String(), err
}

// saveNodeAndRequest signs a request that has node at index i, and then stores the node. If a key
// cannot be decrypted, nothing changes.
func (p *Province) saveNodeAndRequest(
	i int,
	node Node,
	keyFile string,
	protector keyfile.Protector,
) (*NodeUpdate, error) {
	update := &NodeUpdate{Node: node, KeyFile: p.path(keyFile)}
	return update, p.updateState(func(s *State) (err error) {
		s.Nodes[i] = node
		update.RequestDigest, err = p.signUpdatedRequest(s, protector)
		return err
	})
}
