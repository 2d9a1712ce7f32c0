package cli

import (
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// InstalledConfig is the configuration that the systemd unit uses.
const InstalledConfig = "/etc/hutong/node.yaml"

// ConfigFlag adds --config. Pass the result to ConfigFile.
func ConfigFlag(c *cobra.Command) *string {
	return c.Flags().String("config", "", "the node's configuration (default: ./node.yaml, or /etc/hutong/node.yaml)")
}

// ErrNoConfig is returned when no configuration is named and there is none in the usual places.
var ErrNoConfig = errors.New("there is no node.yaml here or in /etc/hutong; name the node's configuration with --config, or run `hutong node install BUNDLE` first")

// ConfigFile returns given unless it is empty, and otherwise ./node.yaml or InstalledConfig, whichever exists first, or ErrNoConfig.
func ConfigFile(given string) (string, error) {
	if given != "" {
		return given, nil
	}
	if _, err := os.Lstat("node.yaml"); err == nil {
		return "node.yaml", nil
	}
	if _, err := os.Lstat(InstalledConfig); !errors.Is(err, fs.ErrNotExist) { // loading reports a lack of permission
		return InstalledConfig, nil
	}
	return "", ErrNoConfig
}

// LoadConfig loads the configuration that ConfigFile returns, and verifies its signature.
func LoadConfig(given string) (*config.Config, error) {
	path, err := ConfigFile(given)
	if err != nil {
		return nil, err
	}
	return config.LoadChecked(path)
}

// WithStoppedNode is WithNodeData for a command that also needs the storage keys.
func WithStoppedNode(c *cobra.Command, action func(cfg *config.Config, args []string) error) *cobra.Command {
	return WithNodeData(c, func(cfg *config.Config, args []string) error {
		if err := unlockStorage(c, cfg); err != nil {
			return err
		}
		return action(cfg, args)
	})
}

// WithNodeData adds --config for a command that works on a stopped node's data directory. The node must own every file there,
// so the command refuses to run as root if the directory belongs to another user.
func WithNodeData(c *cobra.Command, action func(cfg *config.Config, args []string) error) *cobra.Command {
	file := ConfigFlag(c)
	return Does(c, func(args []string) error {
		cfg, err := LoadConfig(*file)
		if err != nil {
			return err
		}
		if cfg.Mirror != nil {
			return errors.New("this command is not for a mirror, which can fetch its data again (docs/operate/mirror.md)")
		}
		if err := keydir.CheckUser(cfg.DataDir); err != nil {
			return err
		}
		if changes(c) {
			SayDir(c, cfg.DataDir)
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
