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
	MaxSecret = 16 << 10 // for Wrap
	SaltSize  = 16       // random bytes before a wrapped secret, so that its ID allows no guessing
	maxFile   = 64 << 10
)

const (
	pemType     = "HUTONG WRAPPED KEY"
	fileVersion = 1
)

var errFile = errors.New("the file of a wrapped key is damaged")

// A File names a key or a secret. It is useless without a key server that has the master key.
type File struct {
	Role      Role
	Public    *sm2sig.PublicKey // nil for a secret
	ID        trust.KeyID       // of Public, or SM3(salt ‖ secret)
	Encrypted []byte            // SM4-GCM under the master key, with Context
}

// IsFile reports whether data claims to be a File.
func IsFile(data []byte) bool { return bytes.Contains(data, []byte("-----BEGIN "+pemType+"-----")) }

// ParseFile reads one PEM block of at most 64 KiB and ignores text before it. Only a key server can
// tell whether the content is authentic.
func ParseFile(data []byte) (*File, error) {
	if len(data) > maxFile {
		return nil, errFile
	}

	block, rest := pem.Decode(data)
	if block == nil || block.Type != pemType || len(block.Headers) != 0 || len(bytes.TrimSpace(rest)) != 0 {
		return nil, errFile
	}

	var version uint8
	var role, name cryptobyte.String
	s := cryptobyte.String(block.Bytes)
	if !s.ReadUint8(&version) {
		return nil, errFile
	}

	if err := trust.CheckVersion("wrapped key", version, fileVersion); err != nil {
		return nil, err
	}

	if !s.ReadUint8LengthPrefixed(&role) || !s.ReadUint8LengthPrefixed(&name) ||
		s.Empty() || !slices.Contains(AllRoles, Role(role)) {
		return nil, errFile
	}

	f := &File{Role: Role(role), Encrypted: s}
	if f.Role.Secret() {
		if len(name) != len(f.ID) {
			return nil, errFile
		}

		f.ID = trust.KeyID(name)
		return f, nil
	}

	public, err := sm2sig.ParsePublicKey(name)
	if err != nil {
		return nil, errFile
	}

	f.Public = public
	f.ID = public.ID()
	return f, nil
}

// Context returns the readable part: the version, the role, and the public key or the ID. The last
// two follow a length byte.
func (f *File) Context() []byte {
	name := f.ID[:]
	if f.Public != nil {
		name = f.Public.Bytes()
	}

	return slices.Concat([]byte{fileVersion, byte(len(f.Role))}, []byte(f.Role), []byte{byte(len(name))}, name)
}

// Marshal returns the content of the key file.
func (f *File) Marshal() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: append(f.Context(), f.Encrypted...)})
}
