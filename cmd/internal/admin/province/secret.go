package province

import (
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
)

// AddedSecret is the result of AddSecret.
type AddedSecret struct {
	File    string   `json:"file"`
	Configs []string `json:"configurations"` // the changed files
}

// AddSecret replaces the cluster secret in existing and future configurations. The earlier secrets that remain in the directory go into
// keys.earlierSecrets. It fails for a wrong passphrase. See docs/secure/keys.md.
func (c *Cluster) AddSecret(guard keyfile.Guard) (*AddedSecret, error) {
	if err := c.checkGuard(guard); err != nil {
		return nil, err
	}
	if err := c.state.newSecret(c.dir, guard); err != nil {
		return nil, err
	}
	if err := c.state.save(c.dir); err != nil {
		return nil, err
	}
	added := &AddedSecret{filepath.Join(c.dir, c.state.SecretFile), c.ConfigFiles()}
	for _, path := range added.Configs {
		if err := config.SetSecrets(path, c.state.SecretFile, c.remaining(c.state.EarlierSecretFiles)); err != nil {
			return nil, err
		}
	}
	return added, nil
}

func (s *State) newSecret(dir string, guard keyfile.Guard) error {
	if s.SecretFile != "" {
		s.EarlierSecretFiles = append(s.EarlierSecretFiles, s.SecretFile)
	}
	s.SecretFile = keydir.UnusedName(dir, "keys/secret-%d.pem", len(s.EarlierSecretFiles)+1)
	_, err := keydir.NewKey(filepath.Join(dir, s.SecretFile), keyholder.RoleClusterSecret, guard)
	return err
}

// checkGuard detects a wrong passphrase before it protects a new key.
func (c *Cluster) checkGuard(guard keyfile.Guard) error {
	_, err := keyfile.LoadSM2(filepath.Join(c.dir, c.state.operatorFile()), guard)
	return err
}
