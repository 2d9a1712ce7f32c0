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
	signerKey     = "key.pem"
	signerRequest = "signer.json"
)

// A Signer has one key of the national list on a machine of their own.
type Signer struct {
	Key     string      `json:"key"`     // file with the private key
	Request string      `json:"request"` // file with the public key, for the coordinator
	ID      trust.KeyID `json:"id"`
}

// CreateSigner writes a new key into dir, protected by protector, and the request to list it.
func CreateSigner(dir string, protector keyfile.Protector) (*Signer, error) {
	s := &Signer{Key: filepath.Join(dir, signerKey), Request: filepath.Join(dir, signerRequest)}
	if keydir.Exists(s.Request) {
		return nil, fmt.Errorf("%s exists already; for another key, choose a new directory with --dir", s.Request)
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	private, err := keyAt(s.Key, keyclient.RoleNational, protector)
	if err != nil {
		return nil, err
	}

	key, err := national.NewKey(private, national.RoleNational, "")
	if err != nil {
		return nil, err
	}

	s.ID = key.Key.ID()
	return s, keydir.WriteJSON(s.Request, key)
}

// ReadSigner parses a signer's request (docs/formats/requests.md) and verifies its proof. Refusals:
// Malformed, BadSignature.
func ReadSigner(raw []byte) (national.Key, error) {
	var key national.Key
	if err := strictjson.Unmarshal(raw, &key); err != nil {
		return national.Key{}, trust.Refuse(trust.Malformed, "request: %v", err)
	}

	if !key.HasValidProof(national.RoleNational, "") {
		return national.Key{}, trust.Refuse(
			trust.BadSignature,
			"the signer's proof does not match the key; ask for the file again",
		)
	}

	return key, nil
}

func checkDistinct(keys []national.Key) error {
	public := national.PublicKeys(keys)
	for i, key := range public {
		if slices.ContainsFunc(public[:i], key.Equal) {
			return trust.Refuse(trust.Contradiction, "key %s appears twice; each signer needs their own key",
				key.ID().Short())
		}
	}

	return nil
}

// KeyFiles returns the files of national keys in dir, which is a signer's or a coordinator's.
func KeyFiles(dir string) (files []string) {
	if own := filepath.Join(dir, signerKey); keydir.Exists(own) && keydir.Exists(filepath.Join(dir, signerRequest)) {
		files = append(files, own)
	}

	entries, _ := os.ReadDir(filepath.Join(dir, "keys"))
	for _, e := range entries {
		if match, _ := filepath.Match("national-*.pem", e.Name()); match {
			files = append(files, filepath.Join(dir, "keys", e.Name()))
		}
	}

	return files
}

// SignerFile returns the path at which the signer with the directory dir keeps the list in force,
// or "" if dir is no signer's.
func SignerFile(dir string) string {
	if !keydir.Exists(filepath.Join(dir, signerRequest)) ||
		!keydir.Exists(filepath.Join(dir, signerKey)) ||
		IsDirectory(dir) {
		return ""
	}

	return filepath.Join(dir, newestFile)
}
