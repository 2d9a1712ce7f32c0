package keyfile

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/pkcs"
	"github.com/emmansun/gmsm/pkcs8"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
)

const pkcs8PEMType = "ENCRYPTED PRIVATE KEY"

// SaveECDSA stores an ECDSA key in a new file. TLS within a cluster does not support SM2. role is
// RoleSecret or RoleOfflineSecret.
func SaveECDSA(path string, role keyclient.Role, key *ecdsa.PrivateKey, protector Protector) error {
	data, err := protector.protectPKCS8(path, role, key)
	return saveEncrypted(path, data, err)
}

// LoadECDSA opens an ECDSA key.
func LoadECDSA(path string, protector Protector) (*ecdsa.PrivateKey, error) {
	return readAndDecrypt(path, protector, func(data []byte) (*ecdsa.PrivateKey, error) {
		return openPKCS8[*ecdsa.PrivateKey](protector, "ECDSA", data)
	})
}

func (p Protector) protectPKCS8(path string, role keyclient.Role, key any) ([]byte, error) {
	if p.KeyServer != nil {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}

		return p.KeyServer.Wrap(role, inventoryLabel(path), der)
	}

	if len(p.Passphrase) == 0 {
		return nil, ErrNoPassphrase
	}

	encrypter := pkcs.NewPBESEncrypter(pkcs.AES256CBC, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, p.kdfRounds()))
	der, err := pkcs8.MarshalPrivateKey(key, PassphraseText(p.Passphrase), encrypter)
	return pem.EncodeToMemory(&pem.Block{Type: pkcs8PEMType, Bytes: der}), err
}

var errNotOnePKCS8Block = fmt.Errorf("expected exactly one %q PEM block", pkcs8PEMType)

func decryptPKCS8(file, passphrase []byte) (any, error) {
	block, rest := pem.Decode(file)
	if block == nil || block.Type != pkcs8PEMType || len(rest) != 0 {
		return nil, errNotOnePKCS8Block
	}

	key, _, err := pkcs8.ParsePrivateKey(block.Bytes, passphrase)
	return key, err
}

// openPKCS8 decodes a key of type K. CBC has no integrity check, so a wrong passphrase looks like a
// corrupt file.
func openPKCS8[K any](protector Protector, algorithm string, data []byte) (zero K, err error) {
	var parsedKey any
	if keyclient.IsWrappedKey(data) {
		if data, err = protector.KeyServer.Unwrap(data); err != nil {
			return zero, err
		}

		parsedKey, err = x509.ParsePKCS8PrivateKey(data)
	} else {
		parsedKey, err = openWithPassphrase(protector.Passphrase, func(passphrase []byte) (any, error) {
			return decryptPKCS8(data, passphrase)
		})
	}

	if errors.Is(err, errNotOnePKCS8Block) {
		return zero, err
	}

	if key, ok := parsedKey.(K); ok && err == nil {
		return key, nil
	}

	return zero, fmt.Errorf("wrong passphrase, corrupt file, or not an %s key", algorithm)
}
