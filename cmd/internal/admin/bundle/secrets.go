package bundle

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Rounds is the number of PBKDF2 rounds for the files of a bundle. Their passphrase has 128 bits,
// so more rounds would only slow a node's start. The cost of guessing the key directory's
// passphrase lies in Passphrase.
const Rounds = 2048

// Passphrase derives the passphrase of the nodes' bundles from that of the key directory. Guessing the
// latter from the former costs as much as guessing it from a key file.
func Passphrase(directory []byte, cluster trust.Digest) (string, error) {
	key, err := pbkdf2.Key(
		sha256.New,
		string(directory),
		[]byte("hutong/v1/bundle/"+cluster.String()+"/"),
		sm2sig.DefaultPBKDF2Rounds,
		16,
	)
	return hex.EncodeToString(key), err
}

// IsSecret reports whether the file with a name and content must not lie in clear in a bundle.
func IsSecret(name string, content []byte) bool {
	return keyfile.ProtectionOf(content) != keyfile.Unencrypted ||
		strings.HasSuffix(name, ".token") || strings.HasSuffix(name, ".secret") || strings.HasSuffix(name, "-key.pem")
}

// An Encrypter puts the secrets of a key directory under its key server, or under the passphrase of
// some bundles. It converts each file once, and is safe for concurrent use.
type Encrypter struct {
	from       keyfile.Protector
	Passphrase func() (string, error) // empty with a key server
	done       sync.Map               // by path: func() ([]byte, error)
}

// NewEncrypter returns the Encrypter for all nodes. from opens the key directory.
func NewEncrypter(from keyfile.Protector, cluster trust.Digest) *Encrypter {
	return &Encrypter{
		from: from,
		Passphrase: sync.OnceValues(func() (string, error) {
			if from.KeyServer != nil {
				return "", nil
			}

			return Passphrase(from.Passphrase, cluster)
		}),
	}
}

// MirrorEncrypter returns the Encrypter for a mirror, whose files have its own passphrase in the
// key directory too.
func MirrorEncrypter(own keyfile.Protector) *Encrypter {
	return &Encrypter{from: own, Passphrase: func() (string, error) { return string(own.Passphrase), nil }}
}

// Encrypt returns what a bundle holds for the secret at path, which has the given content.
func (s *Encrypter) Encrypt(path string, content []byte) ([]byte, error) {
	p := keyfile.ProtectionOf(content)
	held := s.from.KeyServer != nil
	switch {
	case p == keyfile.ByKeyServer && !held:
		return nil, fmt.Errorf("opening key file %s: %w", path, keyfile.ErrNoKeyServer)
	case p == keyfile.ByKeyServer:
		return content, nil
	case p == keyfile.ByPassphrase && held:
		return nil, fmt.Errorf("%s is not in the key server; run `hutong keys import`", path)
	}

	return s.once(path, func(to keyfile.Protector) ([]byte, error) {
		return keyfile.Convert(path, keyclient.RoleSecret, s.from, to)
	})
}

func (s *Encrypter) once(path string, encrypt func(to keyfile.Protector) ([]byte, error)) ([]byte, error) {
	result, _ := s.done.LoadOrStore(path, sync.OnceValues(func() ([]byte, error) {
		passphrase, err := s.Passphrase()
		if err != nil {
			return nil, err
		}

		return encrypt(keyfile.Protector{Passphrase: []byte(passphrase), KeyServer: s.from.KeyServer, Rounds: Rounds})
	}))

	return result.(func() ([]byte, error))()
}

// bindingText has a zero byte, so that no token in a bundle can pass for it.
func bindingText(key *sm2sig.PublicKey) string {
	return "hutong/v1/bundle-binding\x00" + key.ID().String()
}

// Bind returns the Manifest.Binding for the config key, which must be the same in all calls.
func (s *Encrypter) Bind(key *sm2sig.PublicKey) (string, error) {
	binding, err := s.once(ManifestFile, func(to keyfile.Protector) ([]byte, error) {
		return to.Encrypt(ManifestFile, []byte(bindingText(key)))
	})

	return string(binding), err
}

// CheckBinding proves that the manifest's signer was chosen by somebody who has what protector has.
// Anybody could put the encrypted keys into a bundle of their own. It fails like
// keyfile.Secret.Open, or with a refusal.
func (b *Bundle) CheckBinding(protector keyfile.Protector) error {
	forged := trust.Refuse(trust.UnknownKey, "the bundle was not signed by the key directory that its keys come from; "+
		"report that to the province's operator, and get a new one from `hutong province pack`")
	by := keyfile.ProtectionOf([]byte(b.Binding))
	if by == keyfile.Unencrypted {
		return forged
	}

	// a forger's own key server must not vouch for keys under the passphrase, or the reverse
	for name, content := range b.Files {
		p := keyfile.ProtectionOf(content)
		if p != keyfile.Unencrypted && p != by && (by != keyfile.ByKeyServer || !strings.HasPrefix(name, "tlcp-api-")) {
			return forged
		}
	}

	text, err := keyfile.NewSecret(ManifestFile, protector).Open([]byte(b.Binding))
	if err == nil && string(text) != bindingText(b.Keys[0]) {
		return forged
	}

	return err
}
