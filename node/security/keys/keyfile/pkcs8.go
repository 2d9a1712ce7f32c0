package keyfile

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"github.com/emmansun/gmsm/pkcs"
	"github.com/emmansun/gmsm/pkcs8"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
)

const pemType = "ENCRYPTED PRIVATE KEY"

// SaveECDSA stores an ECDSA key in a new file. TLS within a cluster does not support SM2. role is
// RoleSecret or RoleOfflineSecret.
func SaveECDSA(path string, role keyclient.Role, key *ecdsa.PrivateKey, protector Protector) error {
	data, err := protector.protectPKCS8(path, role, key)
	return save(path, data, err)
}

// LoadECDSA opens an ECDSA key.
func LoadECDSA(path string, protector Protector) (*ecdsa.PrivateKey, error) {
	return load(path, protector, func(data []byte) (*ecdsa.PrivateKey, error) {
		return openPKCS8[*ecdsa.PrivateKey](protector, "ECDSA", data)
	})
}

func (g Protector) protectPKCS8(path string, role keyclient.Role, key any) ([]byte, error) {
	if g.KeyServer != nil {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}

		return g.KeyServer.Wrap(role, label(path), der)
	}

	if len(g.Passphrase) == 0 {
		return nil, ErrNoPassphrase
	}

	encrypter := pkcs.NewPBESEncrypter(pkcs.AES256CBC, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, g.rounds()))
	der, err := pkcs8.MarshalPrivateKey(key, g.Passphrase, encrypter)
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}), err
}

// openPKCS8 decodes a key of type K. CBC has no integrity check, so a wrong passphrase looks like a
// damaged file.
func openPKCS8[K any](g Protector, algorithm string, data []byte) (none K, err error) {
	var parsed any
	if keyclient.IsFile(data) {
		if data, err = g.KeyServer.Unwrap(data); err != nil {
			return none, err
		}

		parsed, err = x509.ParsePKCS8PrivateKey(data)
	} else {
		block, rest := pem.Decode(data)
		if block == nil || block.Type != pemType || len(rest) != 0 {
			return none, fmt.Errorf("want one PEM block %q", pemType)
		}

		parsed, _, err = pkcs8.ParsePrivateKey(block.Bytes, g.Passphrase)
	}

	if key, ok := parsed.(K); ok && err == nil {
		return key, nil
	}

	return none, fmt.Errorf("wrong passphrase, damaged file, or not an %s key", algorithm)
}
