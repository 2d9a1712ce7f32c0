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
	CAVariable          = "HUTONG_CACERT"
	CertificateVariable = "HUTONG_TLCP_CERT"
	RegionVariable      = "HUTONG_REGION"
	DiscoverVariable    = "HUTONG_DISCOVER" // with commas
)

type settings struct {
	given   connect.Config
	profile func() *profile.Profile
	further []*profile.Profile
}

var current atomic.Pointer[settings]

func init() { Set(connect.Config{}, func() *profile.Profile { return nil }) }

// Set gives later clients of the process the settings from flags and environment. They call
// inEffect for the profile, which may be nil.
func Set(given connect.Config, inEffect func() *profile.Profile) {
	current.Store(&settings{given: given, profile: inEffect})
}

// Config returns the settings from flags and environment, for a connection that no profile is meant
// for.
func Config() connect.Config { return current.Load().given }

// ConfigFor is Config, completed from the profile if addresses are all its own. Other nodes are
// therefore never judged by its CA.
func ConfigFor(addresses string) connect.Config {
	s := current.Load()
	return complete(s.given, s.profile(), addresses)
}

func complete(cfg connect.Config, p *profile.Profile, addresses string) connect.Config {
	if !p.Owns(addresses) {
		return cfg
	}

	if cfg.CAFile == "" {
		cfg.CA = []byte(p.CA)
	}

	if len(cfg.Discover) == 0 {
		cfg.Discover = p.Discover
	}

	cfg.CertificateFile = cmp.Or(cfg.CertificateFile, p.TLCPCertificate)
	cfg.Region = cmp.Or(cfg.Region, p.Region)
	return cfg
}

// Open returns a client of one address or several, with the settings of ConfigFor. It fails like
// connect.Open.
func Open(addresses string) (*client.Client, error) {
	s := current.Load()
	profiles := append([]*profile.Profile{s.profile()}, s.further...)
	owner := max(slices.IndexFunc(profiles, func(p *profile.Profile) bool { return p.Owns(addresses) }), 0)
	return OpenWith(profiles[owner], addresses)
}

// Know gives Open further profiles, for the addresses that the profile in effect does not own. The
// first owner counts.
func Know(further []*profile.Profile) {
	s := *current.Load()
	s.further = further
	current.Store(&s)
}

// OpenWith is Open with p, which may be nil, in place of the profile in effect.
func OpenWith(p *profile.Profile, addresses string) (*client.Client, error) {
	return connect.Open(addresses, complete(Config(), p, addresses))
}
