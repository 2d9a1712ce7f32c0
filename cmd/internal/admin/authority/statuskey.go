package authority

import (
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// NewStatusKey generates a new status key and writes a request that names it. The cluster rejects
// batches signed with it until the trust list names it. The old key file is kept.
func NewStatusKey(dir string, protector keyfile.Protector) (*Authority, error) {
	unlock, err := keydir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()

	a, err := Load(dir, protector)
	if err != nil {
		return nil, err
	}

	credential, err := a.credential()
	if err != nil {
		return nil, err
	}

	key, file, err := protector.Generate(keyclient.RoleStatus, statusKey)
	if err != nil {
		return nil, err
	}

	if err := keyfile.Write(laterStatusKey(dir, key.Public()), file); err != nil {
		return nil, err
	}

	return a.Request.save(dir, protector, credential, key)
}

func laterStatusKey(dir string, key *sm2sig.PublicKey) string {
	return filepath.Join(dir, "keys", "status-"+key.ID().Short()+".pem")
}

// statusKeyFile returns the file of the status key that the request names.
func statusKeyFile(dir string, key *sm2sig.PublicKey) string {
	if later := laterStatusKey(dir, key); keydir.Exists(later) {
		return later
	}

	return filepath.Join(dir, statusKey)
}
