package tlcpcert

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"golang.org/x/time/rate"

	"github.com/hutong-project/hutong/federation/ipgroup"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// ClientConfig returns the settings of a client that trusts the CAs and presents the certificate
// pair, if there is one. These settings are also the basis of a server's. It returns nil if r is
// nil.
func (r *Reloader) ClientConfig() *tlcp.Config {
	if r == nil {
		return nil
	}

	return &tlcp.Config{
		Identity:             r.Identity,
		Authorities:          r.CAPool,
		AcquireKey:           r.acquireKey,
		OneClientCertificate: r.cfg.OneClientCertificate,
		SignMessages:         r.cfg.SignMessages,
	}
}

// ServerConfig returns the settings of a server that logs failed handshakes. With CAs, it asks
// clients for certificates. It returns nil if r is nil.
func (r *Reloader) ServerConfig(requireClientCert bool) *tlcp.Config {
	cfg := r.ClientConfig()
	switch {
	case r == nil:
		return nil
	case requireClientCert:
		cfg.ClientAuth = tlcp.RequireClientCert
	case r.cfg.CA != "":
		cfg.ClientAuth = tlcp.OptionalClientCert
	}

	// Unauthenticated clients can trigger these log lines, so they are rate-limited. Each kind has
	// its own limit, so that noise from clients cannot hide a problem in the server itself.
	serverErrLimiter := &rate.Sometimes{Interval: failureLogInterval}
	clientErrLimiter := &rate.Sometimes{First: 10, Interval: failureLogInterval}
	cfg.OnHandshakeError = func(remote net.Addr, err error) {
		switch {
		case errors.Is(err, sm2sig.ErrUnavailable):
			serverErrLimiter.Do(func() {
				r.cfg.Logger.Error("no client can connect while the TLCP keys are unavailable", "error", err)
			})
		case !errors.Is(err, io.EOF): // EOF is only a probe of the port
			clientErrLimiter.Do(func() {
				r.cfg.Logger.Info("a client's TLCP handshake failed", "from", remote.String(), "error", err)
			})
		}
	}

	return cfg
}

// failureLogInterval is the shortest interval between two log lines about failed handshakes.
const failureLogInterval = 10 * time.Second

// Limits for each port. Any unauthenticated hello costs a signature, so a flood must wait here
// rather than at the key server, where it would make the calls of other ports time out.
const (
	maxConcurrentKeyUses = 4
	maxWaitingHandshakes = 1024 // per address
)

var errTooManyHandshakes = errors.New("too many TLCP handshakes from one address")

// acquireKey implements tlcp.Config.AcquireKey.
func (r *Reloader) acquireKey(ctx context.Context, remote net.Addr) (release func(), err error) {
	address, _ := netip.ParseAddrPort(remote.String()) // all non-IP addresses count as one address
	sourceGroup := ipgroup.PrefixOf(address.Addr())
	if r.keyUseQueue.WaiterCount(sourceGroup) >= maxWaitingHandshakes {
		return nil, errTooManyHandshakes
	}

	return r.keyUseQueue.Release, r.keyUseQueue.Acquire(ctx, sourceGroup)
}
