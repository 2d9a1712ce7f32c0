package keyfile

import (
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/pkcs"

	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// subjectType is the PEM type of a subject key. It keeps other programs from reading the file as a private key.
const subjectType = "ENCRYPTED HUTONG SUBJECT KEY"

// encryptedSubject is an EncryptedPrivateKeyInfo (RFC 5958).
type encryptedSubject struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

var errSubject = errors.New("wrong passphrase, damaged file, or not a subject key")

// NewSubjectKey generates a province's subject key and stores it encrypted in a new file.
func NewSubjectKey(path string, guard Guard) (*statuslog.SubjectKey, error) {
	key, err := statuslog.NewSubjectKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	return key, SaveSubjectKey(path, key, guard)
}

// SaveSubjectKey stores a province's subject key in a new file.
func SaveSubjectKey(path string, key *statuslog.SubjectKey, guard Guard) error {
	data, err := guard.sealSubjectKey(path, key)
	return save(path, data, err)
}

func (g Guard) sealSubjectKey(path string, key *statuslog.SubjectKey) ([]byte, error) {
	if g.Holder != nil {
		return g.Holder.Wrap(keyholder.RoleSecret, label(path), key.Bytes())
	}
	return g.encryptSubjectKey(key)
}

// encryptSubjectKey returns the file content for a key: its 32 bytes under PBES2 with SM4-GCM, which detects a wrong passphrase.
func (g Guard) encryptSubjectKey(key *statuslog.SubjectKey) ([]byte, error) {
	if len(g.Passphrase) == 0 {
		return nil, ErrNoPassphrase
	}
	encrypter := pkcs.NewPBESEncrypter(pkcs.SM4GCM, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, g.rounds()))
	algorithm, encrypted, err := encrypter.Encrypt(rand.Reader, g.Passphrase, key.Bytes())
	if err != nil {
		return nil, err
	}
	der, err := asn1.Marshal(encryptedSubject{*algorithm, encrypted})
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: subjectType, Bytes: der}), nil
}

// LoadSubjectKey opens a province's subject key.
func LoadSubjectKey(path string, guard Guard) (*statuslog.SubjectKey, error) {
	return load(path, guard, guard.openSubjectKey)
}

func (g Guard) openSubjectKey(data []byte) (*statuslog.SubjectKey, error) {
	if !keyholder.IsFile(data) {
		return decryptSubjectKey(data, g.Passphrase)
	}
	secret, err := g.Holder.Unwrap(data)
	if err != nil {
		return nil, err
	}
	return statuslog.ReadSubjectKey(secret)
}

func decryptSubjectKey(data, passphrase []byte) (*statuslog.SubjectKey, error) {
	block, rest := pem.Decode(data)
	if block == nil || block.Type != subjectType || len(rest) != 0 {
		return nil, fmt.Errorf("want one PEM block %q", subjectType)
	}
	var info encryptedSubject
	if rest, err := asn1.Unmarshal(block.Bytes, &info); err != nil || len(rest) != 0 || !pkcs.IsPBES2(info.Algorithm) {
		return nil, errSubject
	}
	var scheme pkcs.PBES2Params
	if rest, err := asn1.Unmarshal(info.Algorithm.Parameters.FullBytes, &scheme); err != nil || len(rest) != 0 {
		return nil, errSubject
	}
	secret, _, err := scheme.Decrypt(passphrase, info.Data)
	if err != nil { // the cause would reveal details of the decryption
		return nil, errSubject
	}
	key, err := statuslog.ReadSubjectKey(secret)
	if err != nil {
		return nil, errSubject
	}
	return key, nil
}
