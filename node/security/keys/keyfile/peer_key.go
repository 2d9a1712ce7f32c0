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

// CreatePeerKey generates a node's libp2p key, stores it in a new file and returns its peer id.
// libp2p has no SM2 identities, so the national list binds the peer id to the province.
func CreatePeerKey(path, nodeID string, protector Protector) (peer.ID, error) {
	_, privateKey, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", fmt.Errorf("generating a peer key: %w", err)
	}

	data, err := protector.protectPKCS8(path, keyclient.RoleSecret, privateKey)
	if err := saveEncrypted(path, append([]byte(ownerPrefix+nodeID+"\n"), data...), err); err != nil {
		return "", err
	}

	key, err := crypto.UnmarshalEd25519PrivateKey(privateKey)
	if err != nil {
		return "", err
	}

	return peer.IDFromPrivateKey(key)
}

// LoadPeerKey opens a node's libp2p key. It rejects a file that names a different node, unless
// nodeID is empty.
func LoadPeerKey(path, nodeID string, protector Protector) (crypto.PrivKey, error) {
	privateKey, err := readAndDecrypt(path, protector, func(data []byte) (ed25519.PrivateKey, error) {
		line, _, _ := strings.Cut(string(data), "\n")
		owner, hasOwner := strings.CutPrefix(strings.TrimSpace(line), ownerPrefix)
		if hasOwner && nodeID != "" && owner != nodeID {
			return nil, fmt.Errorf("the key belongs to %.64s, but this node is %s", owner, nodeID)
		}

		return openPKCS8[ed25519.PrivateKey](protector, "Ed25519", data)
	})
	if err != nil {
		return nil, err
	}

	return crypto.UnmarshalEd25519PrivateKey(privateKey)
}

// LoadPeerID returns the peer id of the libp2p key in a file.
func LoadPeerID(path, nodeID string, protector Protector) (peer.ID, error) {
	key, err := LoadPeerKey(path, nodeID, protector)
	if err != nil {
		return "", err
	}

	return peer.IDFromPrivateKey(key)
}
