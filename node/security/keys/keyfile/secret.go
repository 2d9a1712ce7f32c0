package keyfile

import (
	"bytes"
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"sync/atomic"

	"github.com/emmansun/gmsm/pkcs"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// secretType is the PEM type of a Secret under a passphrase.
const secretType = "ENCRYPTED HUTONG SECRET"

// A Secret is a file in a format of other software, such as a token or an HTTPS key. It is in
// clear, or encrypted by Protector.Encrypt. It is safe for concurrent use.
type Secret struct {
	path      string
	protector Protector
	last      atomic.Pointer[unwrapped]
}

type unwrapped struct{ file, content []byte }

// NewSecret returns the secret at path. It reads nothing.
func NewSecret(path string, protector Protector) *Secret {
	return &Secret{path: path, protector: protector}
}

// Load returns the content, which is read-only. It decrypts only if the file has changed.
func (s *Secret) Load() ([]byte, error) {
	file, err := Read(s.path)
	if err != nil {
		return nil, err
	}

	return s.Open(file)
}

// Open is Load for a file that the caller has read.
func (s *Secret) Open(file []byte) (content []byte, err error) {
	if !keyclient.IsFile(file) && !isEncrypted(file) {
		return file, nil
	}

	if last := s.last.Load(); last != nil && bytes.Equal(last.file, file) {
		return last.content, nil
	}

	if err = s.protector.opens(file); err == nil {
		content, err = s.protector.decryptSecret(file)
	}

	if err != nil {
		return nil, fmt.Errorf("opening key file %s: %w", s.path, err)
	}

	s.last.Store(&unwrapped{file, content})
	return content, nil
}

// LoadSecret reads a Secret once.
func LoadSecret(path string, protector Protector) ([]byte, error) {
	return NewSecret(path, protector).Load()
}

// SaveSecret stores a Secret in a new file. Without a key server it is in clear.
func SaveSecret(path string, content []byte, protector Protector) error {
	if protector.KeyServer == nil {
		return Write(path, content)
	}

	data, err := protector.Encrypt(path, content)
	return save(path, data, err)
}

// Encrypt returns the file of a Secret, which the key server or else the passphrase protects. path
// only names it in the key server's key inventory.
func (g Protector) Encrypt(path string, content []byte) ([]byte, error) {
	return g.protectSecret(path, keyclient.RoleSecret, content)
}

// EncryptOffline is Encrypt for a secret that a node's key server must not open.
func (g Protector) EncryptOffline(path string, content []byte) ([]byte, error) {
	return g.protectSecret(path, keyclient.RoleOfflineSecret, content)
}

func (g Protector) protectSecret(path string, role keyclient.Role, content []byte) ([]byte, error) {
	if g.KeyServer == nil {
		return g.encrypt(secretType, content)
	}

	return g.KeyServer.Wrap(role, label(path), content)
}

func isEncrypted(file []byte) bool { return bytes.HasPrefix(file, []byte("-----BEGIN "+secretType)) }

func (g Protector) decryptSecret(file []byte) ([]byte, error) {
	if keyclient.IsFile(file) {
		return g.KeyServer.Unwrap(file)
	}

	if block, _ := pem.Decode(file); block != nil {
		if content, ok := decrypt(block, g.Passphrase); ok {
			return content, nil
		}
	}

	return nil, sm2sig.ErrPassphrase
}

// encrypted is an EncryptedPrivateKeyInfo (RFC 5958).
type encrypted struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// encrypt returns a PEM block with content under PBES2 with SM4-GCM, which detects a wrong passphrase.
func (g Protector) encrypt(blockType string, content []byte) ([]byte, error) {
	if len(g.Passphrase) == 0 {
		return nil, ErrNoPassphrase
	}

	encrypter := pkcs.NewPBESEncrypter(pkcs.SM4GCM, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, g.rounds()))
	algorithm, data, err := encrypter.Encrypt(rand.Reader, g.Passphrase, content)
	if err != nil {
		return nil, err
	}

	der, err := asn1.Marshal(encrypted{*algorithm, data})
	if err != nil {
		return nil, err
	}

	return pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}), nil
}

// decrypt reverses encrypt. It reports no cause, which would reveal details of the decryption.
func decrypt(block *pem.Block, passphrase []byte) (content []byte, ok bool) {
	var info encrypted
	if rest, err := asn1.Unmarshal(block.Bytes, &info); err != nil || len(rest) != 0 || !pkcs.IsPBES2(info.Algorithm) {
		return nil, false
	}

	var scheme pkcs.PBES2Params
	if rest, err := asn1.Unmarshal(info.Algorithm.Parameters.FullBytes, &scheme); err != nil || len(rest) != 0 {
		return nil, false
	}

	// the file names its cipher, and the others authenticate nothing
	if !scheme.EncryptionScheme.Algorithm.Equal(pkcs.SM4GCM.OID()) {
		return nil, false
	}

	content, _, err := scheme.Decrypt(passphrase, info.Data)
	return content, err == nil
}
