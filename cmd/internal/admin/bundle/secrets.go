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

// PBKDF2Rounds is the number of PBKDF2 rounds for the files of a bundle. Their passphrase has 128
// bits, so more rounds would only slow a node's start. It is DerivePassphrase that makes guessing
// the key directory's passphrase expensive.
const PBKDF2Rounds = 2048

// DerivePassphrase derives the passphrase of the nodes' bundles from that of the key directory.
// Guessing the latter from the former costs as much as guessing it from a key file.
func DerivePassphrase(keyDirPassphrase []byte, cluster trust.Digest) (string, error) {
	key, err := pbkdf2.Key(
		sha256.New,
		string(keyDirPassphrase),
		[]byte("hutong/v1/bundle/"+cluster.String()+"/"),
		sm2sig.DefaultPBKDF2Rounds,
		16,
	)
	return hex.EncodeToString(key), err
}

// IsSecret reports whether a file with the given name and content must be encrypted in a bundle.
func IsSecret(name string, content []byte) bool {
	return keyfile.ProtectionOf(content) != keyfile.Unencrypted ||
		strings.HasSuffix(name, ".token") || strings.HasSuffix(name, ".secret") || strings.HasSuffix(name, "-key.pem")
}

// An Encrypter protects the secrets of a key directory with the directory's key server or with a
// bundle passphrase. It converts each file once, and is safe for concurrent use.
type Encrypter struct {
	keyDirProtector    keyfile.Protector
	Passphrase         func() (string, error) // returns "" if a key server is used
	encryptFuncsByPath sync.Map               // the values are of type func() ([]byte, error)
}

// NewNodeEncrypter returns the Encrypter that all nodes share. keyDirPassphrase is for DerivePassphrase.
func NewNodeEncrypter(keyDirProtector keyfile.Protector, keyDirPassphrase []byte, cluster trust.Digest) *Encrypter {
	return &Encrypter{
		keyDirProtector: keyDirProtector,
		Passphrase: sync.OnceValues(func() (string, error) {
			if keyDirProtector.KeyServer != nil {
				return "", nil
			}

			return DerivePassphrase(keyDirPassphrase, cluster)
		}),
	}
}

// NewMirrorEncrypter returns the Encrypter for a mirror, whose files are protected by the mirror's
// own passphrase even in the key directory.
func NewMirrorEncrypter(mirrorProtector keyfile.Protector) *Encrypter {
	return &Encrypter{
		keyDirProtector: mirrorProtector,
		Passphrase:      func() (string, error) { return string(mirrorProtector.Passphrase), nil },
	}
}

// Encrypt returns what a bundle holds for the secret at path, which has the given content.
func (e *Encrypter) Encrypt(path string, content []byte) ([]byte, error) {
	protection := keyfile.ProtectionOf(content)
	hasKeyServer := e.keyDirProtector.KeyServer != nil
	switch {
	case protection == keyfile.ByKeyServer && !hasKeyServer:
		return nil, fmt.Errorf("opening key file %s: %w", path, keyfile.ErrNoKeyServer)
	case protection == keyfile.ByKeyServer:
		return content, nil
	case protection == keyfile.ByPassphrase && hasKeyServer:
		return nil, fmt.Errorf("%s is not in the key server; run `hutong keys import`", path)
	}

	return e.encryptOnce(path, func(bundleProtector keyfile.Protector) ([]byte, error) {
		return keyfile.Convert(path, keyclient.RoleSecret, e.keyDirProtector, bundleProtector)
	})
}

func (e *Encrypter) encryptOnce(
	path string,
	encrypt func(bundleProtector keyfile.Protector) ([]byte, error),
) ([]byte, error) {
	encryptFunc, _ := e.encryptFuncsByPath.LoadOrStore(path, sync.OnceValues(func() ([]byte, error) {
		passphrase, err := e.Passphrase()
		if err != nil {
			return nil, err
		}

		return encrypt(
			keyfile.Protector{
				Passphrase: []byte(passphrase),
				KeyServer:  e.keyDirProtector.KeyServer,
				Rounds:     PBKDF2Rounds,
			},
		)
	}))

	return encryptFunc.(func() ([]byte, error))()
}

// bindingText returns the plaintext of a binding. It contains a zero byte, so that no token in a
// bundle can be passed off as a binding.
func bindingText(configKey *sm2sig.PublicKey) string {
	return "hutong/v1/bundle-binding\x00" + configKey.ID().String()
}

// CreateBinding returns the Manifest.Binding for the config key, which must be the same in all
// calls.
func (e *Encrypter) CreateBinding(configKey *sm2sig.PublicKey) (string, error) {
	binding, err := e.encryptOnce(ManifestFile, func(bundleProtector keyfile.Protector) ([]byte, error) {
		return bundleProtector.EncryptSecret(ManifestFile, []byte(bindingText(configKey)))
	})

	return string(binding), err
}

// CheckBinding verifies that the manifest's signer was chosen by somebody with access to
// protector's passphrase or key server. Without this check, anybody could put the encrypted keys
// into a bundle of their own. It returns the errors of keyfile.SecretFile.Decrypt, or a refusal.
func (b *Bundle) CheckBinding(protector keyfile.Protector) error {
	forgedErr := trust.Refuse(
		trust.UnknownKey,
		"the bundle was not signed by the key directory that its keys come from; "+
			"report this to the province's operator, and get a new bundle from `hutong province pack`",
	)
	bindingProtection := keyfile.ProtectionOf([]byte(b.Binding))
	if bindingProtection == keyfile.Unencrypted {
		return forgedErr
	}

	// A forger's own key server must not vouch for passphrase-protected keys, or vice versa.
	for name, content := range b.Files {
		protection := keyfile.ProtectionOf(content)
		isExempt := bindingProtection == keyfile.ByKeyServer && strings.HasPrefix(name, "tlcp-api-")
		if protection != keyfile.Unencrypted && protection != bindingProtection && !isExempt {
			return forgedErr
		}
	}

	text, err := keyfile.NewSecretFile(ManifestFile, protector).Decrypt([]byte(b.Binding))
	if err == nil && string(text) != bindingText(b.Keys[0]) {
		return forgedErr
	}

	return err
}
