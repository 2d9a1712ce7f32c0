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

// InstalledConfigPath is the configuration file that the systemd unit uses.
const InstalledConfigPath = "/etc/hutong/node.yaml"

// ConfigFlag adds --config. Pass the result to FindConfigFile.
func ConfigFlag(c *cobra.Command) *string {
	return c.Flags().
		String("config", "", "the node's configuration file (default: ./node.yaml, or /etc/hutong/node.yaml)")
}

// NodeDirFlags adds --config, and --dir with the same meaning as in `node install` and `node run`.
// Pass the result of the returned function to FindConfigFile.
func NodeDirFlags(c *cobra.Command) func() string {
	file := ConfigFlag(c)
	dir := c.Flags().String("dir", "", "the node's directory, as an alternative to --config")
	c.MarkFlagsMutuallyExclusive("config", "dir")

	return func() string {
		if *dir != "" {
			return filepath.Join(*dir, config.NodeFile)
		}

		return *file
	}
}

// ErrNoConfig is returned when no configuration is specified and there is none in the usual places.
var ErrNoConfig = errors.New("cannot find node.yaml in this directory or in /etc/hutong; specify the node's configuration with --config, or run `hutong node install BUNDLE` first")

// FindConfigFile returns flagValue if it is not empty. Otherwise it returns the first of
// ./node.yaml and InstalledConfigPath that exists, or ErrNoConfig.
func FindConfigFile(flagValue string) (string, error) {
	if flagValue != "" {
		return flagValue, nil
	}

	if _, err := os.Lstat("node.yaml"); err == nil {
		return "node.yaml", nil
	}

	// Loading the file will report a permission error.
	if _, err := os.Lstat(InstalledConfigPath); !errors.Is(err, fs.ErrNotExist) {
		return InstalledConfigPath, nil
	}

	return "", ErrNoConfig
}

// LoadConfig loads the configuration that FindConfigFile returns, and verifies its signature.
func LoadConfig(flagValue string) (*config.Config, error) {
	path, err := FindConfigFile(flagValue)
	if err != nil {
		return nil, err
	}

	return config.LoadAndVerify(path)
}

// WithNodeDataAndKeys is WithNodeData for a command that needs the storage keys.
func WithNodeDataAndKeys(c *cobra.Command, action func(cfg *config.Config, args []string) error) *cobra.Command {
	return WithNodeData(c, readStoragePassphrase, action)
}

// WithNodeData adds NodeDirFlags for a command that works on a stopped node's data directory.
// readKeyPassphrase, if set, reads the passphrase.
//
// The node's user must own every file in that directory. For the installed node, a process running
// as root therefore switches to the directory's owner before the action, and must have opened
// root's files by then. For any other node, the command refuses to run as root if the directory
// belongs to another user.
func WithNodeData(
	c *cobra.Command,
	readKeyPassphrase func(*cobra.Command, *config.Config) error,
	action func(*config.Config, []string) error,
) *cobra.Command {
	if readKeyPassphrase != nil {
		ShowKeyFlags(c)
	}

	configPath := NodeDirFlags(c)
	return SetAction(c, func(args []string) error {
		cfg, err := LoadConfig(configPath())
		if err != nil {
			return err
		}

		if cfg.Mirror != nil {
			return errors.New("this command does not apply to a mirror, which can simply fetch its data again (see docs/operate/mirrors.md)")
		}

		if cfg.Dir != config.InstallDir {
			err = keydir.CheckOwnerIfRoot(cfg.DataDir)
		}

		if err != nil {
			return err
		}

		if readKeyPassphrase != nil {
			if err := readKeyPassphrase(c, cfg); err != nil {
				return err
			}
		}

		if err := keydir.DropRootToOwner(cfg.DataDir); err != nil {
			return err
		}

		if isMutating(c) {
			PrintTargetDir(c, cfg.DataDir)
		}

		return action(cfg, args)
	})
}

// StorageKeysFlags adds --config and --dir, and returns a function that opens the storage keys:
// those of --config, or else those of the key directory, or else those of the node that
// FindConfigFile finds. The keys are nil if there are none.
func StorageKeysFlags(c *cobra.Command) func() (*atrest.Keys, error) {
	ShowKeyFlags(c)
	configPath := ConfigFlag(c)
	dir := DirFlag(c, "the province's key directory, from which to read the storage keys")
	c.MarkFlagsMutuallyExclusive("config", "dir")
	return func() (*atrest.Keys, error) {
		keyFiles, _ := config.StorageKey.ListFiles(filepath.Join(*dir, "keys"))
		if *configPath == "" && keyFiles != nil {
			protector, err := ReadProtector(c)
			if err != nil {
				return nil, err
			}

			slices.Reverse(keyFiles)
			return server.OpenStorageKeys(&config.Config{Keys: config.Keys{StorageFiles: keyFiles}}, protector)
		}

		if c.Flags().Changed("dir") {
			*configPath = filepath.Join(*dir, config.NodeFile)
		}

		cfg, err := LoadConfig(*configPath)
		if errors.Is(err, ErrNoConfig) {
			return nil, nil
		}

		if err != nil {
			return nil, err
		}

		if err := readStoragePassphrase(c, cfg); err != nil {
			return nil, err
		}

		return node.OpenStorageKeys(cfg)
	}
}

// readStoragePassphrase asks for the passphrase if the storage keys need it.
func readStoragePassphrase(c *cobra.Command, cfg *config.Config) error {
	if len(cfg.Keys.StorageFiles) == 0 {
		return nil
	}

	return ReadNodePassphrase(c, cfg)
}
