package coordinator

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	signerKeyFile     = "key.pem"
	signerRequestFile = "signer.json"
)

// A Signer has one key of the national list on a machine of their own.
type Signer struct {
	Key     string      `json:"key"`     // file with the private key
	Request string      `json:"request"` // file with the public key, for the coordinator
	ID      trust.KeyID `json:"id"`
}

// CreateSigner writes a new key into dir, protected by protector, and the request to list it.
func CreateSigner(dir string, protector keyfile.Protector) (*Signer, error) {
	signer := &Signer{Key: filepath.Join(dir, signerKeyFile), Request: filepath.Join(dir, signerRequestFile)}
	if keydir.Exists(signer.Request) {
		return nil, fmt.Errorf("%s already exists; to create another key, specify a new directory with --dir",
			signer.Request)
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	privateKey, err := loadOrCreateKey(signer.Key, keyclient.RoleNational, protector)
	if err != nil {
		return nil, err
	}

	key, err := national.NewKey(privateKey, national.RoleNational, "")
	if err != nil {
		return nil, err
	}

	signer.ID = key.Key.ID()
	return signer, keydir.WriteJSON(signer.Request, key)
}

// ReadSignerRequest parses a signer's request (docs/formats/requests.md) and verifies its proof.
// Refusals: Malformed, BadSignature.
func ReadSignerRequest(raw []byte) (national.Key, error) {
	var key national.Key
	if err := strictjson.Unmarshal(raw, &key); err != nil {
		return national.Key{}, trust.Refuse(trust.Malformed, "request: %v", err)
	}

	if !key.HasValidProof(national.RoleNational, "") {
		return national.Key{}, trust.Refuse(trust.BadSignature,
			"the signer's proof does not match the key; ask for the file again")
	}

	return key, nil
}

func checkDistinctKeys(keys []national.Key) error {
	publicKeys := national.PublicKeys(keys)
	for i, key := range publicKeys {
		if slices.ContainsFunc(publicKeys[:i], key.Equal) {
			return trust.Refuse(trust.Contradiction, "key %s appears twice; each signer needs their own key",
				key.ID().Short())
		}
	}

	return nil
}

// KeyFiles returns the files of national keys in dir, which belongs to a signer or a coordinator.
func KeyFiles(dir string) (files []string) {
	path := filepath.Join(dir, signerKeyFile)
	if keydir.Exists(path) && keydir.Exists(filepath.Join(dir, signerRequestFile)) {
		files = append(files, path)
	}

	entries, _ := os.ReadDir(filepath.Join(dir, "keys"))
	for _, e := range entries {
		if match, _ := filepath.Match("national-*.pem", e.Name()); match {
			files = append(files, filepath.Join(dir, "keys", e.Name()))
		}
	}

	return files
}

// SignerListFile returns the path in dir at which a signer keeps the list in force, or "" if dir is
// not a signer's directory.
func SignerListFile(dir string) string {
	if !keydir.Exists(filepath.Join(dir, signerRequestFile)) ||
		!keydir.Exists(filepath.Join(dir, signerKeyFile)) ||
		IsKeyDir(dir) {
		return ""
	}

	return filepath.Join(dir, exchangeFile)
}
