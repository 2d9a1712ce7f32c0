package operate

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror"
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

// A flagMirror is a mirror that has flags in place of a configuration file.
type flagMirror struct {
	cfg *config.Config
	set *pflag.FlagSet
}

// mirrorFlags adds the flags that stand for settings. A file excludes them, because it may be signed.
func mirrorFlags(c *cobra.Command) flagMirror {
	cfg := &config.Config{Mirror: new(config.Mirror)}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringArrayVar(
		&cfg.Mirror.Upstreams,
		"upstream",
		nil,
		"address of a node or a mirror, or a directory with their files; repeat it for fallbacks",
	)
	f.StringVar(
		&cfg.Mirror.UpstreamTokenFile,
		"upstream-token-file",
		"",
		"file with an access token, for upstreams whose api.followers does not list this machine",
	)
	f.StringArrayVar(
		&cfg.Mirror.Home,
		"home",
		nil,
		"address of a node of the province, for queries, live codes and records of use; repeat it for each node",
	)
	f.StringVar(
		&cfg.Mirror.TokenFile,
		"token-file",
		"",
		"file with the token from hutong province node add --mirror; it goes only to --home",
	)
	f.StringVar(
		&cfg.NationalPin,
		"national",
		"",
		"digest of the national list to start from, from a separate, trusted source (64 hexadecimal digits)",
	)
	f.StringVar(&cfg.API.Listen, "listen", config.DefaultMirrorListen, "host and port on which the mirror serves")
	f.StringArrayVar(
		&cfg.API.Allow,
		"allow",
		nil,
		"address range of clients, such as 10.0.0.0/8; may be repeated (default: loopback and private addresses)",
	)
	f.Func(
		"followers",
		"address range of the mirrors that may follow this one; may be repeated (default: loopback and private addresses)",
		func(r string) error {
			cfg.API.Followers = new(append(*cmp.Or(cfg.API.Followers, new([]string)), r))
			return nil
		},
	)

	f.StringVar(&cfg.Province, "province", "", "code of the province that the mirror belongs to")
	f.StringVar(&cfg.API.Region, "region", "", "GB/T 2260 code of the mirror's city, by which clients find the nearest")
	f.StringVar(
		&cfg.Mirror.Publish,
		"publish",
		"",
		"directory to keep filled with signed data, for a one-way gate or a memory stick",
	)
	f.IntVar(
		&cfg.Mirror.PublishRateKiB,
		"publish-rate",
		files.DefaultCopyRate>>10,
		"with --publish: KiB a second for the copies that repair lost files",
	)
	c.Flags().AddFlagSet(f)
	f.VisitAll(func(flag *pflag.Flag) { c.MarkFlagsMutuallyExclusive("config", flag.Name) })
	c.MarkFlagsRequiredTogether("upstream", "national")
	return flagMirror{cfg, f}
}

func (m flagMirror) given() (changed bool) {
	m.set.VisitAll(func(f *pflag.Flag) { changed = changed || f.Changed })
	return changed
}

// settings returns the configuration of the flags, with dir as the mirror's folder.
func (m flagMirror) settings(dir string) (*config.Config, error) {
	switch _, badPin := trust.ParseDigest(m.cfg.NationalPin); {
	case !m.set.Changed("upstream"):
		return nil, errors.New(
			"these flags are for a mirror without a bundle; add --upstream and --national, or leave them out",
		)
	case os.Getenv(signedfile.PinVariable) != "":
		return nil, fmt.Errorf("%s demands a signed configuration: use --config", signedfile.PinVariable)
	case badPin != nil:
		return nil, fmt.Errorf("--national: %w", badPin)
	}

	m.cfg.DataDir = cmp.Or(dir, config.DefaultMirrorDir)
	return m.cfg, m.cfg.Complete()
}

func checkMirror(c *cobra.Command, cfg *config.Config) error {
	if err := mirror.CheckConfig(cfg); err != nil {
		return err
	}

	return cli.Emitf(c, mirrorCheckOutput{cfg.Source.Path, cfg.DataDir, cfg.Mirror.Upstreams},
		"the settings can be used: a mirror of %s in %s\n", strings.Join(cfg.Mirror.Upstreams, ", "), cfg.DataDir)
}

func mirrorOnce(c *cobra.Command, cfg mirror.Config) error {
	dir := cfg.Settings.DataDir
	state, err := mirror.SyncOnce(c.Context(), cfg)
	if err != nil {
		return fmt.Errorf("updating %s: %w", dir, err)
	}

	return cli.Emitf(c, mirrorOnceOutput{dir, state.Upstream, state.AsOf, state.AgeSeconds},
		"%s has all data of %s; the newest head is from %s\n", dir, state.Upstream, state.AsOf)
}
