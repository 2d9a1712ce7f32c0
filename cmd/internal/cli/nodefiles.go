package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// InstalledConfig is the configuration that the systemd unit uses.
const InstalledConfig = "/etc/hutong/node.yaml"

// WithStoppedNode adds --config for a command that works on a stopped node's data directory. The node must own every file there,
// so the command refuses to run as root if the directory belongs to another user.
func WithStoppedNode(c *cobra.Command, action func(cfg *config.Config, args []string) error) *cobra.Command {
	file := RequiredFlag(c, "config", "the stopped node's configuration (YAML)")
	return Does(c, func(args []string) error {
		cfg, err := config.LoadChecked(*file)
		if err != nil {
			return err
		}
		if cfg.Mirror != nil {
			return errors.New("this command is not for a mirror, which can fetch its data again (docs/operate/mirror.md)")
		}
		if err := keydir.CheckUser(cfg.DataDir); err != nil {
			return err
		}
		if err := unlockStorage(c, cfg); err != nil {
			return err
		}
		return action(cfg, args)
	})
}

// StorageKeysOf opens the storage keys of a configuration file. It returns nil if file is empty or names none.
func StorageKeysOf(c *cobra.Command, file string) (*atrest.Keys, error) {
	if file == "" {
		return nil, nil
	}
	cfg, err := config.LoadChecked(file)
	if err == nil {
		err = unlockStorage(c, cfg)
	}
	if err != nil {
		return nil, err
	}
	return node.StorageKeys(cfg)
}

// unlockStorage asks for the passphrase if the storage keys need it.
func unlockStorage(c *cobra.Command, cfg *config.Config) error {
	if len(cfg.Keys.Storage) == 0 {
		return nil
	}
	return NodeGuard(c, cfg)
}
