package federation

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Config configures a Node. New copies it.
type Config struct {
	Identity             crypto.PrivKey // Ed25519; determines the peer id
	Listen               string         // host:port
	LocalProvince        trust.Province
	PinnedNationalDigest trust.Digest // digest of the cluster's first national list
	Registry             Registry

	// SubjectKeys are served to admitted peers if a trust list names them. It may be nil.
	SubjectKeys registry.SubjectKeys
	// UsageRecords stores the usage records that other provinces send. If it is nil, they are
	// dropped.
	UsageRecords UsageRecordStore
	// ProvinceFormatVersion returns the newest format version that all of the province's nodes and
	// mirrors can read, which the node announces. If it is nil, the node announces its own version.
	ProvinceFormatVersion func() uint64

	// AllowedRanges restricts inbound and outbound connections to these ranges. Empty means no
	// restriction.
	AllowedRanges []netip.Prefix
	// TLCP, if set, is the outermost layer of every connection.
	TLCP admission.SecureChannel
	// GatewayMap replaces listed addresses with the ports of local gateways. AllowedRanges must
	// include the gateways.
	GatewayMap admission.GatewayMap

	// ExchangeInterval is the interval of the leader's periodic exchange, ±20%. Zero means
	// DefaultExchangeInterval.
	ExchangeInterval time.Duration

	Logger *slog.Logger // defaults to slog.Default
	// Registerer must not be shared with another Node. If it is nil, metrics are discarded.
	Registerer prometheus.Registerer
	Clock      func() time.Time // used to check signed times; defaults to time.Now

	// Network replaces TCP, for tests. It may be nil.
	Network transport.Network

	// For tests: see transport.Config.
	host          host.Host
	limitLoopback bool
}

// DefaultExchangeInterval is the default of Config.ExchangeInterval.
const DefaultExchangeInterval = 10 * time.Second

// withDefaults returns a copy of c with the defaults filled in, or an error that lists all invalid
// fields.
func (c Config) withDefaults() (Config, error) {
	var problems []error
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }

	if c.Identity == nil || c.Identity.Type() != crypto.Ed25519 {
		addProblem("identity: must be an Ed25519 key")
	}

	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		addProblem("listen: invalid address %q, expected host:port", c.Listen)
	}

	if !c.LocalProvince.Valid() {
		addProblem("local province: %q is not a province code", string(c.LocalProvince))
	}

	if c.Registry == nil {
		addProblem("registry: not set")
	}

	if c.ExchangeInterval == 0 {
		c.ExchangeInterval = DefaultExchangeInterval
	}

	if c.ExchangeInterval < 0 {
		addProblem("exchange: interval is %v, must be positive", c.ExchangeInterval)
	}

	if c.Logger == nil {
		c.Logger = slog.Default()
	}

	if c.Registerer == nil {
		c.Registerer = prometheus.NewRegistry()
	}

	if c.Clock == nil {
		c.Clock = time.Now
	}

	for i, p := range c.AllowedRanges {
		if !p.IsValid() {
			addProblem("allow[%d]: invalid address range", i)
		}
	}

	c.AllowedRanges = slices.Clone(c.AllowedRanges)
	c.GatewayMap = maps.Clone(c.GatewayMap)
	if err := errors.Join(problems...); err != nil {
		return Config{}, fmt.Errorf("configuring the federation: %w", err)
	}

	return c, nil
}
