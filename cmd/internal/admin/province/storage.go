package province

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
)

// AddedStorageKey is the result of AddStorageKey.
type AddedStorageKey struct {
	File    string      `json:"file"`
	ID      trust.KeyID `json:"id"`
	First   bool        `json:"first"`          // existing data is still plain
	Configs []string    `json:"configurations"` // the changed files
}

// AddStorageKey generates a key for the nodes' disks and backups. It puts the key first in keys.storage of existing and future
// configurations, before the earlier keys that remain in the directory. See docs/secure/encryption.md.
func (p *Province) AddStorageKey(guard keyfile.Guard) (*AddedStorageKey, error) {
	file := keydir.UnusedName(p.dir, "keys/storage-%d.pem", len(p.StorageFiles)+1)
	key, err := keydir.NewKey(filepath.Join(p.dir, file), keyholder.RoleStorage, guard)
	if err != nil {
		return nil, err
	}
	p.StorageFiles = slices.Insert(p.StorageFiles, 0, file)
	if err := p.State.save(p.dir); err != nil {
		return nil, err
	}
	added := &AddedStorageKey{filepath.Join(p.dir, file), key.Public().ID(), len(p.StorageFiles) == 1, p.Cluster.ConfigFiles()}
	for _, path := range added.Configs {
		if err := config.SetStorageKeys(path, p.Cluster.remaining(p.StorageFiles)); err != nil {
			return nil, err
		}
	}
	return added, nil
}
