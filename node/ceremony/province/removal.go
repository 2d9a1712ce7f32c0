package province

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// RemoveNode notes that a node left the cluster for good: from then on the lists and the configurations that are made name it no
// more. Its id is never given again. It returns the digest of the new request for the coordinator, zero where the keys that
// sign it are not in the folder; it may be called again once they are.
func (p *Province) RemoveNode(id string, passphrase []byte) (request trust.Digest, err error) {
	if p.pending != nil {
		return request, ErrPending
	}
	i, err := p.node(id)
	if err != nil {
		return request, err
	}
	if !slices.ContainsFunc(p.State.Nodes, func(n Node) bool { return !n.Gone && n.ID != id }) {
		return request, fmt.Errorf("removing %s: it is the only node that is left", id)
	}
	n := p.State.Nodes[i]
	file := peerFileOf(i, n.PeerKeys)
	if err := p.tryPassphrase(file, passphrase); err != nil {
		return request, err
	}
	n.Gone, n.NextPeer = true, ""
	r, err := p.savePeer(i, n, file, passphrase)
	if err != nil {
		return request, err
	}
	_, err = p.writeMembers()
	return r.Request, err
}
