package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// InstalledConfig is the configuration that the systemd unit uses.
const InstalledConfig = "/etc/hutong/node.yaml"

// ConfigFlag adds --config. Pass the result to ConfigFile.
func ConfigFlag(c *cobra.Command) *string {
	return c.Flags().String("config", "", "the node's configuration (default: ./node.yaml, or /etc/hutong/node.yaml)")
}

// NodeDirFlags adds --config, and --dir as `node install` and `node run` take it. Pass the result of
// the returned function to ConfigFile.
func NodeDirFlags(c *cobra.Command) func() string {
	file := ConfigFlag(c)
	dir := c.Flags().String("dir", "", "the node's directory, in place of --config")
	c.MarkFlagsMutuallyExclusive("config", "dir")

	return func() string {
		if *dir != "" {
			return filepath.Join(*dir, config.NodeFile)
		}

		return *file
	}
}

// ErrNoConfig is returned when no configuration is named and there is none in the usual places.
var ErrNoConfig = errors.New(
	"there is no node.yaml here or in /etc/hutong; name the node's configuration with --config, or run `hutong node install BUNDLE` first",
)

// ConfigFile returns given unless it is empty, and otherwise ./node.yaml or InstalledConfig,
// whichever exists first, or ErrNoConfig.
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

	return config.LoadAndVerify(path)
}

// WithStoppedNode is WithNodeData for a command that needs the storage keys.
func WithStoppedNode(c *cobra.Command, action func(cfg *config.Config, args []string) error) *cobra.Command {
	return WithNodeData(c, unlockStorage, action)
}

// WithNodeData adds NodeDirFlags for a command that works on a stopped node's data directory.
// unlock, if set, reads the passphrase.
//
// The node must own every file there. For the installed node, root therefore becomes the
// directory's owner before the action, and must have opened its own files by then. Elsewhere the
// command refuses to run as root if the directory belongs to another user.
func WithNodeData(
	c *cobra.Command,
	unlock func(*cobra.Command, *config.Config) error,
	action func(*config.Config, []string) error,
) *cobra.Command {
	if unlock != nil {
		UsesKeys(c)
	}

	file := NodeDirFlags(c)
	return Does(c, func(args []string) error {
		cfg, err := LoadConfig(file())
		if err != nil {
			return err
		}

		if cfg.Mirror != nil {
			return errors.New(
				"this command is not for a mirror, which can fetch its data again (docs/operate/mirrors.md)",
			)
		}

		if cfg.Dir != config.InstallDir {
			err = keydir.CheckUser(cfg.DataDir)
		}

		if err == nil && unlock != nil {
			err = unlock(c, cfg)
		}

		if err == nil {
			err = keydir.BecomeOwner(cfg.DataDir)
		}

		if err != nil {
			return err
		}

		if changes(c) {
			SayDir(c, cfg.DataDir)
		}

		return action(cfg, args)
	})
}

// StorageKeysFlags adds --config and --dir, and returns a function that opens the storage keys:
// those of --config, or else those of the key directory, or else those of the node that ConfigFile
// finds. The keys are nil if there are none.
func StorageKeysFlags(c *cobra.Command) func() (*atrest.Keys, error) {
	UsesKeys(c)
	file := ConfigFlag(c)
	dir := DirFlag(c, "the province's key directory, for its storage keys")
	c.MarkFlagsMutuallyExclusive("config", "dir")
	return func() (*atrest.Keys, error) {
		if own, _ := config.StorageKey.Find(filepath.Join(*dir, "keys")); *file == "" && own != nil {
			protector, err := ReadProtector(c)
			if err != nil {
				return nil, err
			}

			slices.Reverse(own)
			return server.OpenStorageKeys(&config.Config{Keys: config.Keys{StorageFiles: own}}, protector)
		}

		if c.Flags().Changed("dir") {
			*file = filepath.Join(*dir, config.NodeFile)
		}

		cfg, err := LoadConfig(*file)
		if errors.Is(err, ErrNoConfig) {
			return nil, nil
		}

		if err == nil {
			err = unlockStorage(c, cfg)
		}

		if err != nil {
			return nil, err
		}

		return node.OpenStorageKeys(cfg)
	}
}

// unlockStorage asks for the passphrase if the storage keys need it.
func unlockStorage(c *cobra.Command, cfg *config.Config) error {
	if len(cfg.Keys.StorageFiles) == 0 {
		return nil
	}

	return NodeProtector(c, cfg)
}
