package keyfile

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// subjectKeyPEMType is the PEM type of a subject key. It keeps other programs from reading the file
// as a private key.
const subjectKeyPEMType = "ENCRYPTED HUTONG SUBJECT KEY"

var errInvalidSubjectKey = errors.New("wrong passphrase, corrupt file, or not a subject key")

// CreateSubjectKey generates a province's subject key and stores it encrypted in a new file.
func CreateSubjectKey(path string, protector Protector) (*statuslog.SubjectKey, error) {
	key, err := statuslog.NewSubjectKey(rand.Reader)
	if err != nil {
		return nil, err
	}

	return key, SaveSubjectKey(path, key, protector)
}

// SaveSubjectKey stores a province's subject key in a new file.
func SaveSubjectKey(path string, key *statuslog.SubjectKey, protector Protector) error {
	data, err := protector.protectSubjectKey(path, key)
	return saveEncrypted(path, data, err)
}

func (p Protector) protectSubjectKey(path string, key *statuslog.SubjectKey) ([]byte, error) {
	if p.KeyServer != nil {
		return p.KeyServer.Wrap(keyclient.RoleSecret, inventoryLabel(path), key.Bytes())
	}

	return p.encryptSubjectKey(key)
}

func (p Protector) encryptSubjectKey(key *statuslog.SubjectKey) ([]byte, error) {
	return p.encryptWithPassphrase(subjectKeyPEMType, key.Bytes())
}

// LoadSubjectKey opens a province's subject key.
func LoadSubjectKey(path string, protector Protector) (*statuslog.SubjectKey, error) {
	return readAndDecrypt(path, protector, protector.openSubjectKey)
}

func (p Protector) openSubjectKey(data []byte) (*statuslog.SubjectKey, error) {
	if !keyclient.IsWrappedKey(data) {
		return decryptSubjectKey(data, p.Passphrase)
	}

	secret, err := p.KeyServer.Unwrap(data)
	if err != nil {
		return nil, err
	}

	return statuslog.ReadSubjectKey(secret)
}

func decryptSubjectKey(data, passphrase []byte) (*statuslog.SubjectKey, error) {
	block, rest := pem.Decode(data)
	if block == nil || block.Type != subjectKeyPEMType || len(rest) != 0 {
		return nil, fmt.Errorf("expected exactly one %q PEM block", subjectKeyPEMType)
	}

	secret, ok := decryptWithPassphrase(block, passphrase)
	if !ok {
		return nil, errInvalidSubjectKey
	}

	key, err := statuslog.ReadSubjectKey(secret)
	if err != nil {
		return nil, errInvalidSubjectKey
	}

	return key, nil
}
