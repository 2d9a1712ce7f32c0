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
	Identity crypto.PrivKey // Ed25519; determines the peer id
	Listen   string         // host:port
	Own      trust.Province // the cluster's own province
	Pin      trust.Digest   // of the cluster's first national list
	Registry Registry

	// SubjectKeys are served to admitted peers if a trust list names them. It may be nil.
	SubjectKeys registry.SubjectKeys
	// Records stores records of use. If it is nil, received records are dropped.
	Records Records
	// MirrorsRead returns the newest format version that all mirrors of the province read, or 0 if
	// that is unknown. The node announces no higher one. It may be nil.
	MirrorsRead func() uint64

	// Allow restricts inbound and outbound connections to these ranges. Empty means no restriction.
	Allow []netip.Prefix
	// TLCP, if set, is the outermost layer of every connection.
	TLCP admission.Channel
	// Via replaces listed addresses by the ports of local gateways. Allow must include the gateways.
	Via admission.Via

	// Exchange is the interval of the leader's periodic exchange, ±20%. Zero means DefaultExchange.
	Exchange time.Duration

	Logger     *slog.Logger          // nil: slog.Default
	Registerer prometheus.Registerer // nil: metrics are discarded; must not be shared with another Node
	Clock      func() time.Time      // for checking signed times; nil: time.Now

	// Network replaces TCP, for tests. It may be nil.
	Network transport.Network

	// For tests: see transport.Config.
	host          host.Host
	limitLoopback bool
}

// DefaultExchange is the default of Config.Exchange.
const DefaultExchange = 10 * time.Second

// complete fills in the defaults and reports all problems.
func (c Config) complete() (Config, error) {
	var problems []error
	wrong := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }

	if c.Identity == nil || c.Identity.Type() != crypto.Ed25519 {
		wrong("identity: want an Ed25519 key")
	}

	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		wrong("listen: %q, want host:port", c.Listen)
	}

	if !c.Own.Valid() {
		wrong("own: %q is not a province code", string(c.Own))
	}

	if c.Registry == nil {
		wrong("registry: not set")
	}

	if c.Exchange == 0 {
		c.Exchange = DefaultExchange
	}

	if c.Exchange < 0 {
		wrong("exchange: %v, want a positive time", c.Exchange)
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

	for i, p := range c.Allow {
		if !p.IsValid() {
			wrong("allow[%d]: invalid address range", i)
		}
	}

	c.Allow = slices.Clone(c.Allow)
	c.Via = maps.Clone(c.Via)
	if err := errors.Join(problems...); err != nil {
		return Config{}, fmt.Errorf("configuring the federation: %w", err)
	}

	return c, nil
}
