package keyfile

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// HolderVariable is the environment variable that names the socket of a key holder.
const HolderVariable = "HUTONG_KEY_HOLDER"

// ErrNoHolder is returned when a file needs a key holder and the guard has none.
var ErrNoHolder = errors.New("it needs its key holder: pass --key-holder, or set keys.holder for a node")

// A Guard protects key files. New files go to the holder if there is one. An existing file says which of the two it needs.
// The zero Guard opens none.
type Guard struct {
	Passphrase []byte
	Holder     *keyholder.Client
	Rounds     int // of the key derivation for new files; 0 means sm2sig.Rounds; fewer suit only a random passphrase
}

func (g Guard) rounds() int { return cmp.Or(g.Rounds, sm2sig.Rounds) }

// Under returns the guard of files that are encrypted with a passphrase.
func Under(passphrase string) Guard { return Guard{Passphrase: []byte(passphrase)} }

// Close closes the connections to the holder.
func (g Guard) Close() {
	if g.Holder != nil {
		g.Holder.Close()
	}
}

// Generate returns a new SM2 key and the content of its file. With a holder, the private half never enters this process. path only
// names the key in the holder's register.
func (g Guard) Generate(role keyholder.Role, path string) (key *sm2sig.PrivateKey, file []byte, err error) {
	if g.Holder != nil {
		if file, err = g.Holder.Generate(role, label(path)); err == nil {
			key, err = g.Holder.Open(file)
		}
	} else if key, err = sm2sig.Generate(nil); err == nil {
		file, err = key.EncryptPEMRounds(g.Passphrase, g.rounds())
	}
	return key, file, err
}

func label(path string) string {
	return filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path))
}

// opens returns an error if the guard lacks what an encrypted file needs.
func (g Guard) opens(file []byte) error {
	switch held := keyholder.IsFile(file); {
	case held && g.Holder == nil:
		return ErrNoHolder
	case !held && len(g.Passphrase) == 0:
		return ErrNoPassphrase
	}
	return nil
}

func (g Guard) protectSM2(path string, role keyholder.Role, key *sm2sig.PrivateKey) ([]byte, error) {
	if g.Holder != nil {
		return g.Holder.Import(role, label(path), key)
	}
	return key.EncryptPEMRounds(g.Passphrase, g.rounds())
}

func (g Guard) openSM2(file []byte) (*sm2sig.PrivateKey, error) {
	if keyholder.IsFile(file) {
		return g.Holder.Open(file)
	}
	return sm2sig.DecryptPEM(file, g.Passphrase)
}
