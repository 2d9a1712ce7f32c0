package keyfile

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// KeyServerVariable is the environment variable that names the socket of a key server.
const KeyServerVariable = "HUTONG_KEY_SERVER"

// ErrNoKeyServer is returned when a file needs a key server and the protector has none.
var ErrNoKeyServer = errors.New("it needs its key server: pass --key-server, or set keys.server for a node")

// A Protector protects key files. New files go to the key server if there is one. An existing file
// says which of the two it needs. The zero Protector opens none.
type Protector struct {
	Passphrase []byte
	KeyServer  *keyclient.Client
	Rounds     int // of the key derivation for new files; 0 means sm2sig.Rounds; fewer suit only a random passphrase
}

func (g Protector) rounds() int { return cmp.Or(g.Rounds, sm2sig.DefaultPBKDF2Rounds) }

// Under returns the protector of files that are encrypted with a passphrase.
func Under(passphrase string) Protector { return Protector{Passphrase: []byte(passphrase)} }

// Close closes the connections to the key server.
func (g Protector) Close() {
	if g.KeyServer != nil {
		g.KeyServer.Close()
	}
}

// Generate returns a new SM2 key and the content of its file. With a key server, the private half
// never enters this process. path only names the key in the key server's key inventory.
func (g Protector) Generate(role keyclient.Role, path string) (key *sm2sig.PrivateKey, file []byte, err error) {
	if g.KeyServer != nil {
		if file, err = g.KeyServer.Generate(role, label(path)); err == nil {
			key, err = g.KeyServer.Open(file)
		}
	} else if key, err = sm2sig.Generate(nil); err == nil {
		file, err = key.EncryptPEMRounds(g.Passphrase, g.rounds())
	}

	return key, file, err
}

func label(path string) string {
	return filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path))
}

// opens returns an error if the protector lacks what an encrypted file needs.
func (g Protector) opens(file []byte) error {
	switch wrapped := keyclient.IsFile(file); {
	case wrapped && g.KeyServer == nil:
		return ErrNoKeyServer
	case !wrapped && len(g.Passphrase) == 0:
		return ErrNoPassphrase
	}

	return nil
}

func (g Protector) protectSM2(path string, role keyclient.Role, key *sm2sig.PrivateKey) ([]byte, error) {
	if g.KeyServer != nil {
		return g.KeyServer.Import(role, label(path), key)
	}

	return key.EncryptPEMRounds(g.Passphrase, g.rounds())
}

func (g Protector) openSM2(file []byte) (*sm2sig.PrivateKey, error) {
	if keyclient.IsFile(file) {
		return g.KeyServer.Open(file)
	}

	return sm2sig.DecryptPEM(file, g.Passphrase)
}
