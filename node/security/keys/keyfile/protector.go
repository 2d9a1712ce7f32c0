package keyfile

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// KeyServerEnvVar is the environment variable that names the socket of a key server.
const KeyServerEnvVar = "HUTONG_KEY_SERVER"

// ErrNoKeyServer is returned when a file needs a key server and the protector has none.
var ErrNoKeyServer = errors.New("the key requires its key server; pass --key-server, or set keys.server for a node")

// A Protector protects key files with a passphrase or a key server. New files use the key server if
// there is one. An existing file says which of the two it needs. The zero Protector cannot open any
// file.
type Protector struct {
	Passphrase []byte // typed, or from ReadPassphrase
	KeyServer  *keyclient.Client
	// Rounds is the number of key derivation rounds for new files; 0 means
	// sm2sig.DefaultPBKDF2Rounds. Fewer rounds are suitable only for a random passphrase.
	Rounds int
}

func (p Protector) kdfRounds() int { return cmp.Or(p.Rounds, sm2sig.DefaultPBKDF2Rounds) }

// WithPassphrase returns the protector of files that are encrypted with a passphrase.
func WithPassphrase(passphrase string) Protector { return Protector{Passphrase: []byte(passphrase)} }

// Close closes the connections to the key server.
func (p Protector) Close() {
	if p.KeyServer != nil {
		p.KeyServer.Close()
	}
}

// GenerateKey returns a new SM2 key and the content of its file. With a key server, the private
// half never enters this process. path only names the key in the key server's key inventory.
func (p Protector) GenerateKey(role keyclient.Role, path string) (key *sm2sig.PrivateKey, file []byte, err error) {
	if p.KeyServer != nil {
		if file, err = p.KeyServer.Generate(role, inventoryLabel(path)); err == nil {
			key, err = p.KeyServer.OpenKey(file)
		}
	} else if key, err = sm2sig.Generate(nil); err == nil {
		file, err = key.EncryptPEMWithRounds(PassphraseText(p.Passphrase), p.kdfRounds())
	}

	return key, file, err
}

func inventoryLabel(path string) string {
	return filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path))
}

// checkCanOpen returns an error if the protector does not have the passphrase or key server that an
// encrypted file needs.
func (p Protector) checkCanOpen(file []byte) error {
	switch isWrapped := keyclient.IsWrappedKey(file); {
	case isWrapped && p.KeyServer == nil:
		return ErrNoKeyServer
	case !isWrapped && len(p.Passphrase) == 0:
		return ErrNoPassphrase
	}

	return nil
}

func (p Protector) protectSM2(path string, role keyclient.Role, key *sm2sig.PrivateKey) ([]byte, error) {
	if p.KeyServer != nil {
		return p.KeyServer.Import(role, inventoryLabel(path), key)
	}

	return key.EncryptPEMWithRounds(PassphraseText(p.Passphrase), p.kdfRounds())
}

func (p Protector) openSM2(file []byte) (*sm2sig.PrivateKey, error) {
	if keyclient.IsWrappedKey(file) {
		return p.KeyServer.OpenKey(file)
	}

	return openWithPassphrase(p.Passphrase, func(passphrase []byte) (*sm2sig.PrivateKey, error) {
		return sm2sig.DecryptPEM(file, passphrase)
	})
}
