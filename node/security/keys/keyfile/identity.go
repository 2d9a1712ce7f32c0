package keyfile

import (
	"crypto/ed25519"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
)

// ownerPrefix starts the line before the PEM block (RFC 7468, 5.2) that names the node of a peer key.
const ownerPrefix = "Node: "

// NewIdentity generates a node's libp2p key, stores it in a new file and returns its peer id.
// libp2p has no SM2 identities, so the national list binds the peer id to the province.
func NewIdentity(path, node string, protector Protector) (peer.ID, error) {
	_, privateKey, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", fmt.Errorf("generating a peer key: %w", err)
	}

	data, err := protector.protectPKCS8(path, keyclient.RoleSecret, privateKey)
	if err := saveEncrypted(path, append([]byte(ownerPrefix+node+"\n"), data...), err); err != nil {
		return "", err
	}

	key, err := crypto.UnmarshalEd25519PrivateKey(privateKey)
	if err != nil {
		return "", err
	}

	return peer.IDFromPrivateKey(key)
}

// LoadIdentity opens a node's libp2p key. It rejects a file that names a different node, unless
// node is empty.
func LoadIdentity(path, node string, protector Protector) (crypto.PrivKey, error) {
	privateKey, err := load(path, protector, func(data []byte) (ed25519.PrivateKey, error) {
		line, _, _ := strings.Cut(string(data), "\n")
		owner, hasOwner := strings.CutPrefix(strings.TrimSpace(line), ownerPrefix)
		if hasOwner && node != "" && owner != node {
			return nil, fmt.Errorf("the key belongs to %.64s, but this node is %s", owner, node)
		}

		return openPKCS8[ed25519.PrivateKey](protector, "Ed25519", data)
	})
	if err != nil {
		return nil, err
	}

	return crypto.UnmarshalEd25519PrivateKey(privateKey)
}

// PeerID returns the peer id of the libp2p key in a file.
func PeerID(path, node string, protector Protector) (peer.ID, error) {
	key, err := LoadIdentity(path, node, protector)
	if err != nil {
		return "", err
	}

	return peer.IDFromPrivateKey(key)
}
