package operate

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
)

type mirrorCheckOutput struct {
	Config    string   `json:"config,omitzero"`
	Dir       string   `json:"dir"`
	Upstreams []string `json:"upstreams"`
}

type mirrorOnceOutput struct {
	Dir        string     `json:"dir"`
	Upstream   string     `json:"upstream"`
	AsOf       trust.Time `json:"asOf,omitzero"`
	AgeSeconds int64      `json:"ageSeconds"`
}

// MirrorCommand returns `hutong mirror`.
func MirrorCommand() *cobra.Command {
	var check, once bool
	c := cli.Command("mirror (--upstream ADDRESS --national DIGEST | --config FILE)", cobra.NoArgs, "Run a mirror: a verifier that has no signing key")
	c.Long = `Runs a mirror until SIGINT or SIGTERM. It fetches the signed data of all provinces from an upstream, verifies it, and gives the
same verdicts as a node. When it is cut off, it answers from its own data and says how old that is.

HTTPS, TLCP, limits, an audit log and encryption need a configuration file, which replaces the other flags.
--once brings the folder up to date and exits. It fails if it could not fetch everything.`
	file := c.Flags().String("config", "", "the mirror's configuration (YAML)")
	settings := mirrorFlags(c)
	c.Flags().BoolVar(&check, "check", false, "check the configuration and the files that it names, then exit")
	c.Flags().BoolVar(&once, "once", false, "bring the folder up to date, then exit")
	c.MarkFlagsOneRequired("upstream", "config")
	c.MarkFlagsRequiredTogether("upstream", "national")
	c.MarkFlagsMutuallyExclusive("check", "once")
	return cli.Does(c, func([]string) error {
		hangup := make(chan os.Signal, 1)
		signal.Notify(hangup, syscall.SIGHUP) // first, so that a SIGHUP during startup does not kill the process
		defer signal.Stop(hangup)
		limit.FitCgroup() // before the configuration, whose defaults depend on it
		cfg, err := mirrorSettings(c, *file, settings)
		if err != nil {
			return err
		}
		var level slog.LevelVar
		if err := level.UnmarshalText([]byte(cfg.Log.Level)); err != nil {
			return err
		}
		switch {
		case check:
			return checkMirror(c, cfg)
		case once:
			return mirrorOnce(c, mirror.Config{Settings: cfg, Logger: cli.CommandLog(c, max(level.Level(), slog.LevelWarn))})
		}
		log := cli.ServiceLog(c, &level)
		ctx, stop := context.WithCancel(c.Context())
		defer stop()
		var changes <-chan *config.Config
		if *file != "" {
			changes = reload(ctx, *file, hangup, &level, log)
		}
		return mirror.Run(ctx, mirror.Config{Settings: cfg, Logger: log}, changes)
	})
}

// mirrorFlags adds the flags that stand for settings, and returns the configuration that they fill. A file excludes them, because it may
// be signed.
func mirrorFlags(c *cobra.Command) *config.Config {
	cfg := &config.Config{Mirror: new(config.Mirror)}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringArrayVar(&cfg.Mirror.Upstreams, "upstream", nil, "address of a node or a mirror, or a directory with their files; repeat it for fallbacks")
	f.StringVar(&cfg.Mirror.UpstreamTokenFile, "upstream-token-file", "", "file with an access token, for upstreams whose api.followers does not list this machine")
	f.StringArrayVar(&cfg.Mirror.Home, "home", nil, "address of a node of the province, for questions, live codes and records of use; repeat it for each node")
	f.StringVar(&cfg.Mirror.TokenFile, "token-file", "", "file with the token from hutong province node add --mirror; it goes only to --home")
	f.StringVar(&cfg.NationalPin, "national", "", "digest of the national list to start from, from a separate, trusted source (64 hexadecimal digits)")
	f.StringVar(&cfg.DataDir, "dir", config.MirrorDir, "the mirror's folder")
	f.StringVar(&cfg.API.Listen, "listen", config.MirrorListen, "host and port on which the mirror serves")
	f.StringArrayVar(&cfg.API.Allow, "allow", nil, "address range of clients, such as 10.0.0.0/8; may be repeated (default: loopback and private addresses)")
	f.Func("followers", "address range of the mirrors that may follow this one; may be repeated (default: loopback and private addresses)", func(r string) error {
		cfg.API.Followers = new(append(*cmp.Or(cfg.API.Followers, new([]string)), r))
		return nil
	})
	f.StringVar(&cfg.Province, "province", "", "code of the province that the mirror belongs to")
	f.StringVar(&cfg.API.Region, "region", "", "GB/T 2260 code of the mirror's city, by which clients find the nearest")
	f.StringVar(&cfg.Mirror.Publish, "publish", "", "directory to keep filled with signed data, for a one-way gate or a memory stick")
	f.IntVar(&cfg.Mirror.PublishRateKiB, "publish-rate", files.DefaultRate>>10, "with --publish: KiB a second for the copies that repair lost files")
	c.Flags().AddFlagSet(f)
	f.VisitAll(func(flag *pflag.Flag) { c.MarkFlagsMutuallyExclusive("config", flag.Name) })
	return cfg
}

// mirrorSettings returns the configuration in the file, or else that of the flags.
func mirrorSettings(c *cobra.Command, file string, flags *config.Config) (cfg *config.Config, err error) {
	switch _, badPin := trust.ParseDigest(flags.NationalPin); {
	case file != "":
		cfg, err = config.LoadChecked(file)
	case os.Getenv(signedfile.PinVariable) != "":
		err = fmt.Errorf("%s demands a signed configuration: use --config", signedfile.PinVariable)
	case badPin != nil:
		err = fmt.Errorf("--national: %w", badPin)
	default:
		cfg, err = flags, flags.Complete()
	}
	if err != nil {
		return nil, err
	}
	if cfg.Mirror == nil {
		return nil, mirror.ErrNode
	}
	client := nodeclient.Config()
	cfg.Mirror.CA, cfg.Mirror.TLCPCertificate = cmp.Or(cfg.Mirror.CA, client.CAFile), cmp.Or(cfg.Mirror.TLCPCertificate, client.Certificate)
	cfg.Keys.PassphraseFile = cmp.Or(cli.PassphraseFile(c), cfg.Keys.PassphraseFile)
	return cfg, nil
}

func checkMirror(c *cobra.Command, cfg *config.Config) error {
	if err := mirror.Check(cfg); err != nil {
		return err
	}
	return cli.Emitf(c, mirrorCheckOutput{cfg.Source.Path, cfg.DataDir, cfg.Mirror.Upstreams},
		"the settings can be used: a mirror of %s in %s\n", strings.Join(cfg.Mirror.Upstreams, ", "), cfg.DataDir)
}

func mirrorOnce(c *cobra.Command, cfg mirror.Config) error {
	dir := cfg.Settings.DataDir
	state, err := mirror.Once(c.Context(), cfg)
	if err != nil {
		return fmt.Errorf("updating %s: %w", dir, err)
	}
	return cli.Emitf(c, mirrorOnceOutput{dir, state.Upstream, state.AsOf, state.AgeSeconds},
		"%s has all data of %s; the newest head is from %s\n", dir, state.Upstream, state.AsOf)
}
