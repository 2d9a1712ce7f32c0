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
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// secretPEMType is the PEM type of a SecretFile encrypted with a passphrase.
const secretPEMType = "ENCRYPTED HUTONG SECRET"

// A SecretFile is a text file in a format defined by other software, such as a token or an HTTPS key.
// The file is either unencrypted or encrypted by Protector.EncryptSecret. A SecretFile is safe for
// concurrent use.
type SecretFile struct {
	path      string
	protector Protector
	cache     atomic.Pointer[decryptedSecret]
}

type decryptedSecret struct{ rawFile, content []byte }

// NewSecretFile returns the secret at path. It reads nothing.
func NewSecretFile(path string, protector Protector) *SecretFile {
	return &SecretFile{path: path, protector: protector}
}

// Load returns the text without a byte order mark. It is read-only. Load decrypts only
// if the file has changed.
func (s *SecretFile) Load() ([]byte, error) {
	file, err := Read(s.path)
	if err != nil {
		return nil, err
	}

	return s.Decrypt(file)
}

// Decrypt is Load for a file that the caller has read.
func (s *SecretFile) Decrypt(file []byte) (content []byte, err error) {
	file = charset.DecodeBOM(file)
	if !keyclient.IsWrappedKey(file) && !isEncryptedSecret(file) {
		return file, nil
	}

	if cached := s.cache.Load(); cached != nil && bytes.Equal(cached.rawFile, file) {
		return cached.content, nil
	}

	if err := s.protector.checkCanOpen(file); err != nil {
		return nil, fmt.Errorf("opening key file %s: %w", s.path, err)
	}

	content, err = s.protector.decryptSecret(file)
	if err != nil {
		return nil, fmt.Errorf("opening key file %s: %w", s.path, err)
	}

	content = charset.DecodeBOM(content)
	s.cache.Store(&decryptedSecret{file, content})
	return content, nil
}

// LoadSecret reads a SecretFile once.
func LoadSecret(path string, protector Protector) ([]byte, error) {
	return NewSecretFile(path, protector).Load()
}

// SaveSecret stores a SecretFile in a new file. Without a key server the file is unencrypted.
func SaveSecret(path string, content []byte, protector Protector) error {
	if protector.KeyServer == nil {
		return WriteNew(path, content)
	}

	data, err := protector.EncryptSecret(path, content)
	return saveEncrypted(path, data, err)
}

// EncryptSecret returns the file content of a SecretFile, protected by the key server if there is
// one and otherwise by the passphrase. path is used only to label the secret in the key server's
// key inventory.
func (p Protector) EncryptSecret(path string, content []byte) ([]byte, error) {
	return p.protectSecret(path, keyclient.RoleSecret, content)
}

// EncryptOfflineSecret is EncryptSecret for a secret that a node's key server must not open.
func (p Protector) EncryptOfflineSecret(path string, content []byte) ([]byte, error) {
	return p.protectSecret(path, keyclient.RoleOfflineSecret, content)
}

func (p Protector) protectSecret(path string, role keyclient.Role, content []byte) ([]byte, error) {
	if p.KeyServer == nil {
		return p.encryptWithPassphrase(secretPEMType, content)
	}

	return p.KeyServer.Wrap(role, inventoryLabel(path), content)
}

func isEncryptedSecret(file []byte) bool {
	return bytes.HasPrefix(file, []byte("-----BEGIN "+secretPEMType))
}

func (p Protector) decryptSecret(file []byte) ([]byte, error) {
	if keyclient.IsWrappedKey(file) {
		return p.KeyServer.Unwrap(file)
	}

	if block, _ := pem.Decode(file); block != nil {
		if content, ok := decryptWithPassphrase(block, p.Passphrase); ok {
			return content, nil
		}
	}

	return nil, sm2sig.ErrWrongPassphrase
}

// encryptedKeyInfo is an EncryptedPrivateKeyInfo (RFC 5958).
type encryptedKeyInfo struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// encryptWithPassphrase returns a PEM block with content encrypted using PBES2 with SM4-GCM, which
// detects a wrong passphrase.
func (p Protector) encryptWithPassphrase(blockType string, content []byte) ([]byte, error) {
	if len(p.Passphrase) == 0 {
		return nil, ErrNoPassphrase
	}

	encrypter := pkcs.NewPBESEncrypter(pkcs.SM4GCM, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, p.kdfRounds()))
	algorithm, data, err := encrypter.Encrypt(rand.Reader, PassphraseText(p.Passphrase), content)
	if err != nil {
		return nil, err
	}

	der, err := asn1.Marshal(encryptedKeyInfo{*algorithm, data})
	if err != nil {
		return nil, err
	}

	return pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}), nil
}

// decryptWithPassphrase reverses encryptWithPassphrase. It does not report the cause of a failure,
// because that would reveal details of the decryption.
func decryptWithPassphrase(block *pem.Block, passphrase []byte) (content []byte, ok bool) {
	var info encryptedKeyInfo
	if rest, err := asn1.Unmarshal(block.Bytes, &info); err != nil || len(rest) != 0 || !pkcs.IsPBES2(info.Algorithm) {
		return nil, false
	}

	var scheme pkcs.PBES2Params
	if rest, err := asn1.Unmarshal(info.Algorithm.Parameters.FullBytes, &scheme); err != nil || len(rest) != 0 {
		return nil, false
	}

	// The file names its own cipher. Accept only SM4-GCM, because the others do not authenticate
	// the content.
	if !scheme.EncryptionScheme.Algorithm.Equal(pkcs.SM4GCM.OID()) {
		return nil, false
	}

	content, err := openWithPassphrase(passphrase, func(passphrase []byte) ([]byte, error) {
		content, _, err := scheme.Decrypt(passphrase, info.Data)
		return content, err
	})

	return content, err == nil
}
