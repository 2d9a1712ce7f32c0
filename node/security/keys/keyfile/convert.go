package keyfile

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/emmansun/gmsm/sm2"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// A Protection says what is needed to open a file.
type Protection string

// The kinds of protection.
const (
	Unencrypted  Protection = "clear"
	ByPassphrase Protection = "passphrase"
	ByKeyServer  Protection = "key-server"
)

// ProtectionOf classifies the content of a file. It does not check that the file can be opened.
func ProtectionOf(file []byte) Protection {
	file = charset.DecodeBOM(file)
	switch {
	case keyclient.IsWrappedKey(file):
		return ByKeyServer
	case bytes.Contains(file, []byte("-----BEGIN "+pkcs8PEMType)),
		bytes.Contains(file, []byte("-----BEGIN "+subjectKeyPEMType)), isEncryptedSecret(file):
		return ByPassphrase
	}

	return Unencrypted
}

// Convert opens the key or SecretFile at path with source, and returns the content of an equivalent
// file protected by target. It writes nothing. A file that a key server already protects is
// returned unchanged. role matters only to a key server; anything but an SM2 key gets RoleSecret,
// unless role is RoleOfflineSecret.
func Convert(path string, role keyclient.Role, source, target Protector) ([]byte, error) {
	secretRole := keyclient.RoleSecret
	if role == keyclient.RoleOfflineSecret {
		secretRole = role
	}

	switch file, err := Read(path); {
	case err != nil, ProtectionOf(file) == ByKeyServer:
		return file, err
	case ProtectionOf(file) == Unencrypted:
		return target.protectSecret(path, secretRole, file)
	}

	return readAndDecrypt(path, source, func(file []byte) ([]byte, error) {
		if isEncryptedSecret(file) {
			content, err := source.decryptSecret(file)
			if err != nil {
				return nil, err
			}

			return target.protectSecret(path, secretRole, content)
		}

		if block, _ := pem.Decode(file); block != nil && block.Type == subjectKeyPEMType {
			key, err := source.openSubjectKey(file)
			if err != nil {
				return nil, err
			}

			return target.protectSubjectKey(path, key)
		}

		key, err := openPKCS8[any](source, "SM2/ECDSA/Ed25519", file)
		if err != nil {
			return nil, err
		}

		if sm2Key, ok := key.(*sm2.PrivateKey); ok {
			key, err := sm2sig.FromScalar(sm2Key.D.FillBytes(make([]byte, 32)))
			if err != nil {
				return nil, err
			}

			return target.protectSM2(path, role, key)
		}

		ownerLine, _, _ := bytes.Cut(file, []byte("-----BEGIN "))
		encrypted, err := target.protectPKCS8(path, secretRole, key)
		return slices.Concat(ownerLine, encrypted), err
	})
}

// CopyForGmSSL writes the SM2 key at path to a new file that GmSSL can read, under the same
// passphrase. It refuses a key in a key server.
func CopyForGmSSL(path, outPath string, passphrase []byte) error {
	if file, err := Read(path); err == nil && keyclient.IsWrappedKey(file) {
		return fmt.Errorf("cannot export %s: the key is in a key server, which never releases keys", path)
	}

	key, err := LoadSM2(path, Protector{Passphrase: passphrase})
	if err != nil {
		return err
	}

	data, err := key.EncryptPEMForGmSSL(PassphraseText(passphrase))
	return saveEncrypted(outPath, data, err)
}
