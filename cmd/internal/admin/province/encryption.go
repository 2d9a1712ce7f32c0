package province

import (
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// AddedEncryptionKey is the result of AddEncryptionKey.
type AddedEncryptionKey struct {
	File    string      `json:"file"`
	ID      trust.KeyID `json:"id"`
	Configs []string    `json:"configurations"` // the changed files
}

// AddEncryptionKey generates a key for questions and answers, and replaces the draft's key with it. It sets keys.encryption in the
// nodes' configurations to all encryption keys that remain in the directory. Restart the nodes before publishing the list.
func (p *Province) AddEncryptionKey(guard keyfile.Guard, now trust.Time) (*AddedEncryptionKey, error) {
	if err := p.List.checkGrantable(); err != nil {
		return nil, err
	}
	if v := p.National.Policy.FormatVersion; v < list.EncryptionFormat {
		return nil, trust.Refuse(trust.NotReady, "an encryption key needs format version %d, but the imported national list sets %d", list.EncryptionFormat, v)
	}
	file := keydir.UnusedName(p.dir, "keys/encryption-%d.pem", len(p.EncryptionFiles)+1)
	key, err := keydir.NewKey(filepath.Join(p.dir, file), keyholder.RoleEncryption, guard)
	if err != nil {
		return nil, err
	}
	p.EncryptionFiles = append(p.EncryptionFiles, file)
	if err := p.State.save(p.dir); err != nil {
		return nil, err
	}
	added := &AddedEncryptionKey{File: filepath.Join(p.dir, file), ID: key.Public().ID(), Configs: p.Cluster.ConfigFiles()}
	for _, path := range added.Configs {
		if err := config.SetEncryptionKeys(path, p.Cluster.encryptionFiles()); err != nil {
			return nil, err
		}
	}
	draft := p.List.Draft.clone()
	draft.EncryptionKey = key.Public()
	return added, p.List.saveDraft(draft, now)
}

func (c *Cluster) encryptionFiles() []string { return c.remaining(c.state.EncryptionFiles) }

// remaining omits the keys that the operator has destroyed.
func (c *Cluster) remaining(all []string) (files []string) {
	for _, file := range all {
		if keydir.Exists(filepath.Join(c.dir, file)) {
			files = append(files, file)
		}
	}
	return files
}
