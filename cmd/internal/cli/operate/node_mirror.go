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

// A mirrorFlagSet holds the settings of a mirror that is configured by flags instead of a file.
type mirrorFlagSet struct {
	cfg   *config.Config
	flags *pflag.FlagSet
}

// addMirrorFlags adds the flags that correspond to a mirror's settings. They cannot be combined
// with a configuration file, because the file may be signed.
func addMirrorFlags(c *cobra.Command) mirrorFlagSet {
	cfg := &config.Config{Mirror: new(config.Mirror)}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringArrayVar(&cfg.Mirror.Upstreams, "upstream", nil,
		"address of a node or mirror to fetch from, or a directory with their files; repeat the flag to add fallbacks")
	flags.StringVar(&cfg.Mirror.UpstreamTokenFile, "upstream-token-file", "",
		"file with an access token, for upstreams whose api.followers does not list this machine")
	flags.StringArrayVar(&cfg.Mirror.Home, "home", nil,
		"address of one of the province's nodes, for queries, live codes and usage records; repeat the flag for each node")
	flags.StringVar(&cfg.Mirror.TokenFile, "token-file", "",
		"file with the token from hutong province node add --mirror; it is sent only to --home")
	flags.StringVar(&cfg.NationalPin, "national", "",
		"digest of the national list to start from (64 hexadecimal digits); get it from a separate, trusted source")
	flags.StringVar(&cfg.API.Listen, "listen", config.DefaultMirrorListen, "host and port that the mirror listens on")
	flags.StringArrayVar(&cfg.API.Allow, "allow", nil,
		"address range of allowed clients, such as 10.0.0.0/8; may be repeated (default: loopback and private addresses)")
	flags.Func(
		"followers",
		"address range of the mirrors that may follow this one without a token; may be repeated (default: loopback)",
		func(addressRange string) error {
			cfg.API.Followers = new(append(*cmp.Or(cfg.API.Followers, new([]string)), addressRange))
			return nil
		},
	)

	flags.StringVar(&cfg.Province, "province", "", "code of the province that the mirror belongs to")
	flags.StringVar(&cfg.API.Region, "region", "",
		"GB/T 2260 code of the mirror's city, which clients use to find the nearest mirror")
	flags.StringVar(&cfg.Mirror.Publish, "publish", "",
		"directory to keep up to date with signed data, for a one-way gate or a USB drive")
	flags.IntVar(&cfg.Mirror.PublishRateKiB, "publish-rate", files.DefaultResendRate>>10,
		"with --publish: rate in KiB per second at which data is published again, to make up for files lost in transit")
	c.Flags().AddFlagSet(flags)
	flags.VisitAll(func(flag *pflag.Flag) { c.MarkFlagsMutuallyExclusive("config", flag.Name) })
	c.MarkFlagsRequiredTogether("upstream", "national")
	return mirrorFlagSet{cfg, flags}
}

func (m mirrorFlagSet) isAnySet() (changed bool) {
	m.flags.VisitAll(func(f *pflag.Flag) { changed = changed || f.Changed })
	return changed
}

// buildConfig returns the configuration that the flags describe, with dir as the mirror's
// directory.
func (m mirrorFlagSet) buildConfig(dir string) (*config.Config, error) {
	switch _, pinErr := trust.ParseDigest(m.cfg.NationalPin); {
	case !m.flags.Changed("upstream"):
		return nil, errors.New("these flags apply only to a mirror without a bundle; add --upstream and --national, or omit the flags")
	case os.Getenv(signedfile.PinEnvVar) != "":
		return nil, fmt.Errorf("%s requires a signed configuration; use --config", signedfile.PinEnvVar)
	case pinErr != nil:
		return nil, fmt.Errorf("--national: %w", pinErr)
	}

	m.cfg.DataDir = cmp.Or(dir, config.DefaultMirrorDir)
	return m.cfg, m.cfg.FillDefaultsAndCheck()
}

func runMirrorConfigCheck(c *cobra.Command, cfg *config.Config) error {
	if err := mirror.CheckConfig(cfg); err != nil {
		return err
	}

	return cli.Emitf(c, mirrorCheckOutput{cfg.SourceFile.Path, cfg.DataDir, cfg.Mirror.Upstreams},
		"the settings are valid: a mirror of %s in %s\n", strings.Join(cfg.Mirror.Upstreams, ", "), cfg.DataDir)
}

func syncMirrorOnce(c *cobra.Command, cfg mirror.Config) error {
	dir := cfg.Settings.DataDir
	state, err := mirror.SyncOnce(c.Context(), cfg)
	if err != nil {
		return fmt.Errorf("updating %s: %w", dir, err)
	}

	return cli.Emitf(c, mirrorOnceOutput{dir, state.Upstream, state.AsOf, state.AgeSeconds},
		"%s has all the data from %s; the newest head is from %s\n", dir, state.Upstream, state.AsOf)
}
