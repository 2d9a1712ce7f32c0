package keyfile

import (
	"crypto/ed25519"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// NewIdentity generates a node's libp2p key, stores it in a new file and returns its peer id. libp2p has no SM2 identities, so the
// national list binds the peer id to the province.
func NewIdentity(path string, passphrase []byte) (peer.ID, error) {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", fmt.Errorf("generating a peer key: %w", err)
	}
	if err := savePKCS8(path, private, passphrase); err != nil {
		return "", err
	}
	key, err := crypto.UnmarshalEd25519PrivateKey(private)
	if err != nil {
		return "", err
	}
	return peer.IDFromPrivateKey(key)
}

// LoadIdentity opens a node's libp2p key.
func LoadIdentity(path string, passphrase []byte) (crypto.PrivKey, error) {
	private, err := load(path, passphrase, decryptPKCS8[ed25519.PrivateKey]("Ed25519"))
	if err != nil {
		return nil, err
	}
	return crypto.UnmarshalEd25519PrivateKey(private)
}

// PeerID returns the peer id of the libp2p key in a file.
func PeerID(path string, passphrase []byte) (peer.ID, error) {
	key, err := LoadIdentity(path, passphrase)
	if err != nil {
		return "", err
	}
	return peer.IDFromPrivateKey(key)
}
