package keyfile

import (
	"crypto/ecdsa"
	"encoding/pem"
	"fmt"

	"github.com/emmansun/gmsm/pkcs"
	"github.com/emmansun/gmsm/pkcs8"

	"github.com/hutong-project/hutong/node/keyholder"
)

const pemType = "ENCRYPTED PRIVATE KEY"

// SaveECDSA stores an ECDSA key in a new file. TLS within a cluster does not support SM2.
func SaveECDSA(path string, role keyholder.Role, key *ecdsa.PrivateKey, guard Guard) error {
	return savePKCS8(path, "", key, guard.Passphrase)
}

// LoadECDSA opens an ECDSA key.
func LoadECDSA(path string, guard Guard) (*ecdsa.PrivateKey, error) {
	return load(path, guard, decryptPKCS8[*ecdsa.PrivateKey]("ECDSA"))
}

func savePKCS8(path, preamble string, key any, passphrase []byte) error {
	if len(passphrase) == 0 {
		return ErrNoPassphrase
	}
	encrypter := pkcs.NewPBESEncrypter(pkcs.SM4CBC, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, 100_000))
	der, err := pkcs8.MarshalPrivateKey(key, passphrase, encrypter)
	if err != nil {
		return fmt.Errorf("encrypting the key for %s: %w", path, err)
	}
	return Write(path, append([]byte(preamble), pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der})...))
}

// decryptPKCS8 returns a decoder for keys of type K. CBC has no integrity check, so a wrong passphrase looks like a damaged file.
func decryptPKCS8[K any](algorithm string) func(data, passphrase []byte) (K, error) {
	return func(data, passphrase []byte) (none K, _ error) {
		block, rest := pem.Decode(data)
		if block == nil || block.Type != pemType || len(rest) != 0 {
			return none, fmt.Errorf("want one PEM block %q", pemType)
		}
		parsed, _, err := pkcs8.ParsePrivateKey(block.Bytes, passphrase)
		if key, ok := parsed.(K); ok && err == nil {
			return key, nil
		}
		return none, fmt.Errorf("wrong passphrase, damaged file, or not an %s key", algorithm)
	}
}
