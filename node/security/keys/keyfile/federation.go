package keyfile

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
)

// FederationKeySize is the size in bytes of the key that all nodes of a federation may share.
const FederationKeySize = 32

// federationHeader starts a key file in the standard format of libp2p private networks.
const federationHeader = "/key/swarm/psk/1.0.0/\n/base16/\n"

// NewFederationKey generates the shared key of a federation and stores it in a new file. The file is not encrypted, because the key
// guards only the first handshake.
func NewFederationKey(path string) error {
	var key [FederationKeySize]byte
	_, _ = rand.Read(key[:]) // never fails: crypto/rand stops the program instead
	return Write(path, []byte(federationHeader+hex.EncodeToString(key[:])+"\n"))
}

// LoadFederationKey reads the key that all nodes of a federation share.
func LoadFederationKey(path string, guard Guard) (*[FederationKeySize]byte, error) {
	data, err := LoadSecret(path, guard)
	if err != nil {
		return nil, err
	}
	digits, found := strings.CutPrefix(string(data), federationHeader)
	digits = strings.TrimSuffix(digits, "\n")
	var key [FederationKeySize]byte
	if !found || len(digits) != 2*FederationKeySize {
		return nil, fmt.Errorf("opening key file %s: want the three lines that `hutong national federation-key` writes", path)
	}
	if _, err := hex.Decode(key[:], []byte(digits)); err != nil {
		return nil, fmt.Errorf("opening key file %s: its third line is not hexadecimal", path)
	}
	if key == [FederationKeySize]byte{} {
		return nil, fmt.Errorf("opening key file %s: the key is all zero", path)
	}
	return &key, nil
}
