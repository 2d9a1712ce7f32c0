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

// ClientConfig returns the settings of a client that trusts the CAs and shows the pair, if there is
// one. They are also the basis of a server's settings. A nil f gives nil.
func (f *Files) ClientConfig() *tlcp.Config {
	if f == nil {
		return nil
	}

	return &tlcp.Config{
		Identity:             f.Identity,
		Authorities:          f.Authorities,
		AcquireKey:           f.acquireKey,
		OneClientCertificate: f.cfg.OneClientCertificate,
		SignMessages:         f.cfg.SignMessages,
	}
}

// ServerConfig returns the settings of a server that logs failed handshakes. With CAs, it asks
// clients for certificates. A nil f gives nil.
func (f *Files) ServerConfig(requireCertificate bool) *tlcp.Config {
	c := f.ClientConfig()
	switch {
	case f == nil:
		return nil
	case requireCertificate:
		c.ClientAuth = tlcp.RequireClientCert
	case f.cfg.CA != "":
		c.ClientAuth = tlcp.OptionalClientCert
	}

	// Strangers can cause these lines, so each kind has a limit. Their noise must not hide the
	// server's own fault.
	own := &rate.Sometimes{Interval: logEvery}
	others := &rate.Sometimes{First: 10, Interval: logEvery}
	c.OnHandshakeError = func(remote net.Addr, err error) {
		switch {
		case errors.Is(err, sm2sig.ErrUnavailable):
			own.Do(func() {
				f.cfg.Logger.Error("no client can connect while the TLCP keys are unavailable", "error", err)
			})
		case !errors.Is(err, io.EOF): // a probe of the port
			others.Do(func() {
				f.cfg.Logger.Info("a client's TLCP handshake failed", "from", remote.String(), "error", err)
			})
		}
	}

	return c
}

// logEvery is the shortest interval between two lines about failed handshakes.
const logEvery = 10 * time.Second

// Bounds of one port. A stranger's hello costs a signature, so a flood must wait here and not at
// the key server, where it would time out the calls of other ports.
const (
	maxKeyUses = 4    // at a time
	maxWaiting = 1024 // handshakes of one address
)

var errFlood = errors.New("too many TLCP handshakes from one address")

// acquireKey implements tlcp.Config.AcquireKey.
func (f *Files) acquireKey(ctx context.Context, remote net.Addr) (done func(), err error) {
	address, _ := netip.ParseAddrPort(remote.String()) // all other kinds count as one address
	from := ipgroup.PrefixOf(address.Addr())
	if f.turns.WaiterCount(from) >= maxWaiting {
		return nil, errFlood
	}

	return f.turns.Release, f.turns.Acquire(ctx, from)
}
