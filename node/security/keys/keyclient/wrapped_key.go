package keyclient

import (
	"bytes"
	"encoding/pem"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Sizes in bytes.
const (
	MaxSecretBytes = 16 << 10 // for Wrap
	SaltSize       = 16       // random bytes before a wrapped secret, so that its ID cannot be used to guess it
	maxFileBytes   = 64 << 10
)

const (
	pemType     = "HUTONG WRAPPED KEY"
	fileVersion = 1
)

var errCorruptFile = errors.New("the wrapped key file is corrupt")

// A WrappedKey holds a wrapped key or secret. It is useless without a key server that has the
// master key.
type WrappedKey struct {
	Role       Role
	PublicKey  *sm2sig.PublicKey // nil for a secret
	ID         trust.KeyID       // of PublicKey, or SM3(salt ‖ secret)
	Ciphertext []byte            // SM4-GCM under the master key, with Header as the associated data
}

// IsWrappedKey reports whether data claims to be a WrappedKey.
func IsWrappedKey(data []byte) bool {
	return bytes.Contains(data, []byte("-----BEGIN "+pemType+"-----"))
}

// ParseWrappedKey reads one PEM block of at most 64 KiB and ignores text before it. Only a key
// server can tell whether the content is authentic.
func ParseWrappedKey(data []byte) (*WrappedKey, error) {
	if len(data) > maxFileBytes {
		return nil, errCorruptFile
	}

	block, rest := pem.Decode(data)
	if block == nil || block.Type != pemType || len(block.Headers) != 0 || len(bytes.TrimSpace(rest)) != 0 {
		return nil, errCorruptFile
	}

	var version uint8
	var role, publicKeyOrID cryptobyte.String
	input := cryptobyte.String(block.Bytes)
	if !input.ReadUint8(&version) {
		return nil, errCorruptFile
	}

	if err := trust.CheckVersion("wrapped key", version, fileVersion); err != nil {
		return nil, err
	}

	if !input.ReadUint8LengthPrefixed(&role) || !input.ReadUint8LengthPrefixed(&publicKeyOrID) ||
		input.Empty() || !slices.Contains(AllRoles, Role(role)) {
		return nil, errCorruptFile
	}

	f := &WrappedKey{Role: Role(role), Ciphertext: input}
	if f.Role.IsSecret() {
		if len(publicKeyOrID) != len(f.ID) {
			return nil, errCorruptFile
		}

		f.ID = trust.KeyID(publicKeyOrID)
		return f, nil
	}

	publicKey, err := sm2sig.ParsePublicKey(publicKeyOrID)
	if err != nil {
		return nil, errCorruptFile
	}

	f.PublicKey = publicKey
	f.ID = publicKey.ID()
	return f, nil
}

// Header returns the unencrypted part of the file: the version, the role, and the public key or the
// ID. Each of the last two is preceded by a length byte.
func (k *WrappedKey) Header() []byte {
	publicKeyOrID := k.ID[:]
	if k.PublicKey != nil {
		publicKeyOrID = k.PublicKey.Bytes()
	}

	return slices.Concat(
		[]byte{fileVersion, byte(len(k.Role))},
		[]byte(k.Role),
		[]byte{byte(len(publicKeyOrID))},
		publicKeyOrID,
	)
}

// Marshal returns the content of the key file.
func (k *WrappedKey) Marshal() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: append(k.Header(), k.Ciphertext...)})
}
