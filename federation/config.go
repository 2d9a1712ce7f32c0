package federation

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Config says who this node is and with whom it forms a cluster. New copies it.
type Config struct {
	Identity crypto.PrivKey // Ed25519; the peer id follows from it
	Listen   []string       // TCP multiaddresses, such as /ip4/0.0.0.0/tcp/7201
	Own      trust.Province // the cluster's own province
	Registry Registry

	// SubjectKeys are those that this node hands to admitted peers, as far as the lists name them; nil: none.
	SubjectKeys registry.SubjectKeys
	// Records keeps records of use; nil: none are kept, and those that other provinces tell are not asked for again.
	Records Records

	// Allow are the address ranges from which peers may connect and within which they are dialled; none: anywhere.
	Allow []netip.Prefix
	// NetworkKey is shared by all nodes of the federation: who lacks it cannot even begin a handshake. nil: none.
	NetworkKey *[32]byte

	// Exchange is the time between two periodic exchanges of the leader, ± a fifth. Zero means DefaultExchange.
	Exchange time.Duration

	Logger     *slog.Logger          // nil: slog.Default
	Registerer prometheus.Registerer // nil: a registry of its own that nobody reads
	Clock      func() time.Time      // what signed times are compared with; nil: time.Now

	// For tests: see transport.Config.
	host          host.Host
	limitLoopback bool
}

// DefaultExchange is the time between two periodic exchanges.
const DefaultExchange = 10 * time.Second

// complete fills in the defaults and reports every contradiction at once.
func (c Config) complete() (Config, error) {
	var problems []error
	wrong := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }

	if c.Identity == nil || c.Identity.Type() != crypto.Ed25519 {
		wrong("identity: want an Ed25519 key")
	}
	if len(c.Listen) == 0 {
		wrong("listen: empty, want at least one TCP multiaddress")
	}
	for _, text := range c.Listen {
		addr, err := multiaddr.NewMultiaddr(text)
		if err != nil {
			wrong("listen: %q: %w", text, err)
		} else if protocols := addr.Protocols(); len(protocols) != 2 || protocols[1].Code != multiaddr.P_TCP {
			wrong("listen: %q, want an address such as /ip4/0.0.0.0/tcp/7201", text)
		}
	}
	if !c.Own.Valid() {
		wrong("own: %q is no province code", string(c.Own))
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
			wrong("allow[%d]: no address range", i)
		}
	}
	c.Allow = slices.Clone(c.Allow)
	if c.NetworkKey != nil {
		if *c.NetworkKey == [32]byte{} {
			wrong("network key: all zero")
		}
		c.NetworkKey = new(*c.NetworkKey)
	}
	c.Listen = slices.Clone(c.Listen)
	if err := errors.Join(problems...); err != nil {
		return Config{}, fmt.Errorf("configuring the federation: %w", err)
	}
	return c, nil
}
