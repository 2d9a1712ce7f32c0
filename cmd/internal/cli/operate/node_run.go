package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
)

type nodeCheckOutput struct {
	Config     string         `json:"config"`
	Node       string         `json:"node"`
	Province   trust.Province `json:"province"`
	KeysOpened bool           `json:"keysOpened"` // false if no passphrase was provided
	Warnings   []string       `json:"warnings,omitzero"`
}

func newNodeRunCommand() *cobra.Command {
	var checkOnly, syncOnce bool
	c := cli.Command("run [--dir DIR | --upstream ADDRESS --national DIGEST]", cobra.NoArgs, "Run a node or a mirror")
	c.Long = `Runs the node or mirror that "hutong node install" has installed in a directory, until it
receives SIGINT or SIGTERM. Logs go to standard error, one JSON object per line. SIGHUP reloads
log.level. Other changes to the node's files require a restart.

With --upstream, the command runs a mirror without a bundle. A mirror fetches the signed data
of all provinces and gives the same verdicts as a node. If it loses its connection, it responds
from its local data and reports the age of that data. To use HTTPS, TLCP, limits, an audit log
or encryption, use a configuration file instead of the other flags.`
	cli.ShowKeyFlags(c)
	cli.ShowGlobalFlags(c, "cacert")
	configFile := cli.ConfigFlag(c)
	dir := c.Flags().String("dir", "",
		"the node's directory, instead of --config; with --upstream, the mirror's folder (default: hutong-mirror)")
	mirrorFlags := addMirrorFlags(c)
	c.Flags().BoolVar(&checkOnly, "check", false, "check the configuration and the files that it refers to, then exit")
	c.Flags().BoolVar(&syncOnce, "once", false,
		"bring a mirror's folder up to date, then exit; fail if anything is missing")
	c.MarkFlagsMutuallyExclusive("check", "once")
	c.MarkFlagsMutuallyExclusive("config", "dir")
	return cli.SetAction(c, func([]string) error {
		sighupCh := make(chan os.Signal, 1)
		signal.Notify(sighupCh, syscall.SIGHUP) // first, so that a SIGHUP during startup does not kill the process
		defer signal.Stop(sighupCh)

		cfg, err := loadRunConfig(*configFile, *dir, mirrorFlags)
		if err != nil {
			return err
		}

		cfg.Keys.PassphraseFile = cmp.Or(cli.PassphraseFile(c), cfg.Keys.PassphraseFile)
		mirrorCfg := cfg.Mirror
		clientCfg := nodeclient.Config()
		if mirrorCfg != nil {
			mirrorCfg.CAFile = cmp.Or(mirrorCfg.CAFile, clientCfg.CAFile)
			mirrorCfg.TLCPCertificateFile = cmp.Or(mirrorCfg.TLCPCertificateFile, clientCfg.CertificateFile)
		} else if syncOnce {
			return errors.New("--once applies only to a mirror; omit it to run a node")
		}

		var logLevel slog.LevelVar
		if err := logLevel.UnmarshalText([]byte(cfg.Log.Level)); err != nil {
			return err
		}

		switch {
		case syncOnce:
			return syncMirrorOnce(c, mirror.Config{
				Settings: cfg,
				Logger:   cli.NewCommandLogger(c, max(logLevel.Level(), slog.LevelWarn)),
			})
		case checkOnly && cfg.Mirror != nil:
			return runMirrorConfigCheck(c, cfg)
		case checkOnly:
			return withBundleAdvice(cfg, runNodeConfigCheck(c, cfg))
		}

		return serve(c, cfg, sighupCh, &logLevel)
	})
}

// loadRunConfig builds the configuration from the mirror flags, or loads it from a file if none of
// them is set. It sets Go's memory limit first, because some defaults depend on that limit.
func loadRunConfig(file, dir string, mirrorFlags mirrorFlagSet) (*config.Config, error) {
	limit.SetGoMemoryLimit()

	if mirrorFlags.isAnySet() {
		return mirrorFlags.buildConfig(dir)
	}

	if dir != "" {
		file = filepath.Join(dir, config.NodeFile)
	}

	cfg, err := cli.LoadConfig(file)
	if errors.Is(err, cli.ErrNoConfig) {
		return nil, fmt.Errorf("%w; if the node is installed elsewhere, specify its directory with --dir", err)
	}

	return cfg, err
}

func serve(c *cobra.Command, cfg *config.Config, sighupCh <-chan os.Signal, logLevel *slog.LevelVar) error {
	log := cli.NewServiceLogger(c, logLevel)
	if cfg.Mirror == nil {
		log = log.With("node", cfg.Node)
		if err := cli.ReadNodePassphrase(c, cfg); err != nil {
			return err
		}
	}

	ctx, stop := context.WithCancel(c.Context())
	defer stop()

	var reloadedConfigCh <-chan *config.Config
	if cfg.SourceFile.Path != "" {
		reloadedConfigCh = reloadOnSignal(ctx, cfg.SourceFile.Path, sighupCh, logLevel, log)
	}

	if cfg.Mirror != nil {
		return mirror.Run(ctx, mirror.Config{Settings: cfg, Logger: log}, reloadedConfigCh)
	}

	return withBundleAdvice(cfg, node.Run(ctx, cfg, log, reloadedConfigCh))
}

// withBundleAdvice adds advice to err if the passphrase is wrong, or a file from the node's bundle is
// missing. These files have fixed names, so there is no path for the user to correct.
func withBundleAdvice(cfg *config.Config, err error) error {
	if errors.Is(err, sm2sig.ErrWrongPassphrase) {
		return fmt.Errorf("%w; `hutong province pack --show-passphrase` prints the bundle's passphrase", err)
	}

	pathErr, ok := errors.AsType[*fs.PathError](err)
	if ok &&
		errors.Is(pathErr, fs.ErrNotExist) &&
		filepath.Dir(pathErr.Path) == cfg.Dir &&
		config.IsKnownFile(filepath.Base(pathErr.Path)) {
		return fmt.Errorf("%w; run `hutong node install BUNDLE` again, or add a mirror to verify without a node's keys",
			err)
	}

	return err
}

func runNodeConfigCheck(c *cobra.Command, cfg *config.Config) error {
	file := cfg.SourceFile.Path
	keysOpened, err := node.Check(cfg)
	if err != nil {
		return fmt.Errorf("checking the files that %s refers to: %w", file, err)
	}

	warnings := server.SecretWarnings(cfg)
	return cli.Emit(c, nodeCheckOutput{file, cfg.Node, cfg.ProvinceCode(), keysOpened, warnings}, func(w i18n.Printer) {
		w.Printf("%s is valid: node %s of %s\n", file, cfg.Node, cfg.Province)
		for _, warning := range warnings {
			w.Printf("warning: %s\n", phrase.Message(warning))
		}

		if cfg.SourceFile.Verifier != nil && cfg.SourceFile.Pin == "" {
			w.Printf("the signing key was not compared with %s, which the node needs to start\n",
				signedfile.PinEnvVar)
		}

		if !keysOpened {
			w.Printf("the contents of the key files were not checked, because neither keys.passphraseFile nor %s provides a passphrase\n",
				keyfile.PassphraseEnvVar)
		}
	})
}

// reloadOnSignal rereads the configuration on each signal until ctx is done. It logs and ignores an
// invalid configuration.
func reloadOnSignal(
	ctx context.Context,
	file string,
	sighupCh <-chan os.Signal,
	logLevel *slog.LevelVar,
	log *slog.Logger,
) <-chan *config.Config {
	reloadedConfigCh := make(chan *config.Config)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-sighupCh:
			}

			cfg, err := config.LoadAndVerify(file)
			if err == nil {
				err = logLevel.UnmarshalText([]byte(cfg.Log.Level))
			}

			if err != nil {
				log.Error("reloading the configuration: keeping the current one", "error", err)
				continue
			}

			select {
			case <-ctx.Done():
			case reloadedConfigCh <- cfg:
			}
		}
	}()

	return reloadedConfigCh
}
