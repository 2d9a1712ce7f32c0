package authority

import (
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// RotateStatusKey generates a new status key and writes a request that names it. The cluster
// rejects batches signed with the new key until the trust list includes that key. The old key file
// is kept.
func RotateStatusKey(dir string, protector keyfile.Protector) (*Authority, error) {
	unlock, err := keydir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()

	authority, err := Load(dir, protector)
	if err != nil {
		return nil, err
	}

	credentialKey, err := authority.loadCredentialKey()
	if err != nil {
		return nil, err
	}

	statusKey, keyFileData, err := protector.GenerateKey(keyclient.RoleStatus, firstStatusKeyFile)
	if err != nil {
		return nil, err
	}

	if err := keyfile.WriteNew(rotatedStatusKeyFile(dir, statusKey.Public()), keyFileData); err != nil {
		return nil, err
	}

	return authority.Request.signAndSave(dir, protector, credentialKey, statusKey)
}

func rotatedStatusKeyFile(dir string, key *sm2sig.PublicKey) string {
	return filepath.Join(dir, "keys", "status-"+key.ID().Short()+".pem")
}

// statusKeyFile returns the file of the status key that the request names.
func statusKeyFile(dir string, key *sm2sig.PublicKey) string {
	if path := rotatedStatusKeyFile(dir, key); keydir.Exists(path) {
		return path
	}

	return filepath.Join(dir, firstStatusKeyFile)
}
