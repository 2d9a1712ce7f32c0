package keyfile

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/emmansun/gmsm/sm2"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A Protection says what a file needs to be opened.
type Protection string

// The protections.
const (
	InClear      Protection = "clear"
	ByPassphrase Protection = "passphrase"
	ByKeyServer  Protection = "key-server"
)

// ProtectionOf classifies the content of a file. It does not check that the file can be opened.
func ProtectionOf(file []byte) Protection {
	switch {
	case keyclient.IsFile(file):
		return ByKeyServer
	case bytes.Contains(file, []byte("-----BEGIN "+pemType)),
		bytes.Contains(file, []byte("-----BEGIN "+subjectType)), isEncrypted(file):
		return ByPassphrase
	}

	return InClear
}

// Convert opens the key or Secret at path with from, and returns the content of a file that to
// protects. It writes nothing. A held file is returned as it is. role matters only to a key server;
// anything but an SM2 key gets RoleSecret, unless role is RoleOfflineSecret.
func Convert(path string, role keyclient.Role, from, to Protector) ([]byte, error) {
	wrapAs := keyclient.RoleSecret
	if role == keyclient.RoleOfflineSecret {
		wrapAs = role
	}

	switch file, err := Read(path); {
	case err != nil, ProtectionOf(file) == ByKeyServer:
		return file, err
	case ProtectionOf(file) == InClear:
		return to.protectSecret(path, wrapAs, file)
	}

	return load(path, from, func(file []byte) ([]byte, error) {
		if isEncrypted(file) {
			content, err := from.decryptSecret(file)
			if err != nil {
				return nil, err
			}

			return to.protectSecret(path, wrapAs, content)
		}

		if block, _ := pem.Decode(file); block != nil && block.Type == subjectType {
			key, err := from.openSubjectKey(file)
			if err != nil {
				return nil, err
			}

			return to.protectSubjectKey(path, key)
		}

		key, err := openPKCS8[any](from, "SM2/ECDSA/Ed25519", file)
		if err != nil {
			return nil, err
		}

		if private, ok := key.(*sm2.PrivateKey); ok {
			key, err := sm2sig.FromScalar(private.D.FillBytes(make([]byte, 32)))
			if err != nil {
				return nil, err
			}

			return to.protectSM2(path, role, key)
		}

		owner, _, _ := bytes.Cut(file, []byte("-----BEGIN "))
		encrypted, err := to.protectPKCS8(path, wrapAs, key)
		return slices.Concat(owner, encrypted), err
	})
}

// CopyForGmSSL writes the SM2 key at path to a new file that GmSSL can read, under the same
// passphrase. It refuses a key in a key server.
func CopyForGmSSL(path, out string, passphrase []byte) error {
	if file, err := Read(path); err == nil && keyclient.IsFile(file) {
		return fmt.Errorf("%s is in a key server, which hands out no key", path)
	}

	key, err := LoadSM2(path, Protector{Passphrase: passphrase})
	if err != nil {
		return err
	}

	data, err := key.EncryptPEMForGmSSL(passphrase)
	return save(out, data, err)
}
