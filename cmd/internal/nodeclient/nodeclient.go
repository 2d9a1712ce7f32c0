// Package nodeclient builds the HTTP client with which a command reaches a node. Flags, the environment
// and the user's profile decide which CAs it trusts and which TLCP certificate it presents.
//
// These choices are stored for the whole process, which is why only commands may import the
// package. Its functions are safe for concurrent use.
package nodeclient

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/connect"
)

// The environment variables that supply the fields of a connect.Config.
const (
	CAEnvVar          = "HUTONG_CACERT"
	CertificateEnvVar = "HUTONG_TLCP_CERT"
	RegionEnvVar      = "HUTONG_REGION"
	DiscoverEnvVar    = "HUTONG_DISCOVER" // comma-separated
)

type settings struct {
	baseConfig         connect.Config
	activeProfile      func() *profile.Profile
	additionalProfiles []*profile.Profile
}

var currentSettings atomic.Pointer[settings]

func init() { Configure(connect.Config{}, func() *profile.Profile { return nil }) }

// Configure stores the settings from flags and the environment for all clients that the process
// opens later. Those clients call activeProfile to get the profile in effect, which may be nil.
func Configure(cfg connect.Config, activeProfile func() *profile.Profile) {
	currentSettings.Store(&settings{baseConfig: cfg, activeProfile: activeProfile})
}

// Config returns the settings from flags and the environment, for a connection to which no profile
// applies.
func Config() connect.Config { return currentSettings.Load().baseConfig }

// ConfigFor is like Config, but fills in missing settings from the profile if all the addresses
// belong to it. The profile's CA is therefore never used to verify other nodes.
func ConfigFor(addresses string) connect.Config {
	s := currentSettings.Load()
	return applyProfile(s.baseConfig, s.activeProfile(), addresses)
}

func applyProfile(cfg connect.Config, p *profile.Profile, addresses string) connect.Config {
	if !p.HasAddresses(addresses) {
		return cfg
	}

	if cfg.CAFile == "" {
		cfg.CAPEM = []byte(p.CA)
	}

	if len(cfg.Discover) == 0 {
		cfg.Discover = p.Discover
	}

	cfg.CertificateFile = cmp.Or(cfg.CertificateFile, p.TLCPCertificate)
	cfg.Region = cmp.Or(cfg.Region, p.Region)
	return cfg
}

// Open returns a client for one or more addresses, with the settings of ConfigFor. It returns the
// same errors as connect.NewClient.
func Open(addresses string) (*client.Client, error) {
	s := currentSettings.Load()
	profiles := append([]*profile.Profile{s.activeProfile()}, s.additionalProfiles...)
	profileIndex := max(
		slices.IndexFunc(profiles, func(p *profile.Profile) bool { return p.HasAddresses(addresses) }),
		0,
	)
	return OpenWithProfile(profiles[profileIndex], addresses)
}

// SetAdditionalProfiles sets the profiles that Open uses for addresses that are not in the profile
// in effect. Open picks the first profile that has all the addresses.
func SetAdditionalProfiles(profiles []*profile.Profile) {
	s := *currentSettings.Load()
	s.additionalProfiles = profiles
	currentSettings.Store(&s)
}

// OpenWithProfile is like Open, but uses p, which may be nil, instead of the profile in effect.
func OpenWithProfile(p *profile.Profile, addresses string) (*client.Client, error) {
	return connect.NewClient(addresses, applyProfile(Config(), p, addresses))
}
