package province

import (
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
)

// MoveNode notes that a node has another host, and writes that into the configurations of all nodes. listen is the machine's own address
// where it is not host. The ports stay. It returns the files that it changed and the digest of the new request for the coordinator, zero
// where the keys that sign it are not in the folder.
func (p *Province) MoveNode(id, host, listen string, passphrase []byte) (written []string, request trust.Digest, err error) {
	if p.pending != nil {
		return nil, request, ErrPending
	}
	i, err := p.node(id)
	if err != nil {
		return nil, request, err
	}
	n := p.State.Nodes[i]
	if n.Gone {
		return nil, request, fmt.Errorf("moving %s: it was removed", id)
	}
	if err := checkHosts(host, listen); err != nil {
		return nil, request, err
	}
	relisten := n.Listen != "" || listen != ""
	n.Host, n.Listen = host, listen
	file := peerFileOf(i, n.PeerKeys)
	if err := p.tryPassphrase(file, passphrase); err != nil {
		return nil, request, err
	}
	r, err := p.savePeer(i, n, file, passphrase)
	if err != nil {
		return nil, request, err
	}
	if path := filepath.Join(p.dir, yamlFile(i)); keydir.Exists(path) {
		l := config.Listening{Federation: n.listenOn(n.P2P), API: n.listenOn(n.API)}
		if relisten {
			l.Cluster = n.listenOn(n.Raft)
		}
		if err := config.SetListening(path, l); err != nil {
			return nil, request, err
		}
	}
	written, err = p.writeMembers()
	return written, r.Request, err
}
