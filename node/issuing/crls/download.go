package crls

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/node/security/outbound"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
)

// Limits of one download.
const (
	dialTimeout  = 10 * time.Second
	maxRedirects = 3
)

// errNotPublic is returned for an address that a restrictedDialer does not allow.
var errNotPublic = errors.New("the address is not public")

// These errors replace library errors, which quote the server, because anyone may read the error of
// a download.
var (
	errUnresolvedName       = errors.New("cannot resolve the server's name")
	errBadRedirect          = errors.New("the server redirects too many times, or to a different server")
	errBadServerCertificate = errors.New("the server's TLS certificate is not trusted, has expired or is for a different name")
	errBadResponse          = errors.New("the server's response is truncated, or does not use the protocol that the address specifies")
)

// A dialError says why there is no connection. It omits the addresses of the server and of the name
// server.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// nonPublicRanges lists IANA special-purpose ranges that net/netip treats as public, but that are
// internal or can map to internal addresses.
var nonPublicRanges = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("100.64.0.0/10"),
	netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("192.88.99.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"),
	netip.MustParsePrefix("240.0.0.0/4"),
	netip.MustParsePrefix("::/96"),
	netip.MustParsePrefix("64:ff9b::/96"),
	netip.MustParsePrefix("64:ff9b:1::/48"),
	netip.MustParsePrefix("2001::/23"),
	netip.MustParsePrefix("2002::/16"),
	netip.MustParsePrefix("fec0::/10"),
}

func isPublic(a netip.Addr) bool {
	return a.IsGlobalUnicast() &&
		!a.IsPrivate() &&
		!slices.ContainsFunc(nonPublicRanges, func(p netip.Prefix) bool { return p.Contains(a) })
}

// A restrictedDialer connects only to public addresses and those in AllowedRanges, because the
// author of a trust list must not reach services behind this node's firewall. It checks the
// resolved address, which defeats DNS rebinding.
type restrictedDialer struct {
	AllowedRanges []netip.Prefix
}

// Dial is like net.Dialer.DialContext.
func (d restrictedDialer) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{
		Timeout: dialTimeout,
		Control: func(_, address string, _ syscall.RawConn) error {
			addrPort, err := netip.ParseAddrPort(address)
			if err != nil {
				return err
			}

			a := addrPort.Addr().Unmap().WithZone("")
			if !isPublic(a) &&
				!slices.ContainsFunc(d.AllowedRanges, func(p netip.Prefix) bool { return p.Contains(a) }) {
				return fmt.Errorf("%w; add the range of %s to crls.allow", errNotPublic, a)
			}

			return nil
		},
	}

	conn, err := dialer.DialContext(ctx, network, address)
	var opErr *net.OpError
	switch {
	case errors.As(err, new(*net.DNSError)):
		return nil, dialError{errUnresolvedName}
	case errors.As(err, &opErr):
		return nil, dialError{opErr.Err}
	}

	return conn, err
}

// NewHTTPClient returns an HTTP client without a proxy that dials through d. It follows redirects
// only within the server. It trusts the system's CAs.
func (d restrictedDialer) NewHTTPClient() *http.Client {
	client := outbound.NewClient(outbound.Config{Dial: d.Dial})
	client.CheckRedirect = checkRedirect
	return client
}

func checkRedirect(r *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects || r.URL.User != nil || !isSameServer(via[len(via)-1].URL, r.URL) {
		return errBadRedirect
	}

	return nil
}

// isSameServer reports whether a redirect keeps the host, the scheme and the port, or goes from
// http to the host's standard https port.
func isSameServer(from, to *url.URL) bool {
	schemeAndPort := func(u *url.URL) string {
		return u.Scheme + ":" + cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}

	keepsPort := schemeAndPort(from) == schemeAndPort(to)
	upgradesToHTTPS := from.Scheme == "http" && schemeAndPort(to) == "https:443"
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (keepsPort || upgradesToHTTPS)
}

// sanitiseError replaces err with an error that does not repeat anything that the server sent.
func sanitiseError(ctx context.Context, err error) error {
	var dialErr dialError
	var proxyErr proxyError
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &dialErr):
		return dialErr
	case errors.As(err, &proxyErr):
		return proxyErr
	case errors.Is(err, errBadRedirect):
		return errBadRedirect
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return errBadServerCertificate
	}

	return errBadResponse
}

// download downloads at most limit bytes. accept lists media types. ctx must come from
// progress.WithTimeout. No error quotes the server.
func download(ctx context.Context, client *http.Client, address, accept string, limit int) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}

	r.Header.Set("Accept", accept)
	resp, err := client.Do(r)
	if err != nil {
		return nil, sanitiseError(ctx, err)
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("fetching %s: unexpected HTTP status %d, expected 200", address, resp.StatusCode)
	}

	raw, err := io.ReadAll(progress.FromContext(ctx).Reader(io.LimitReader(resp.Body, int64(limit)+1)))
	if err != nil {
		return nil, sanitiseError(ctx, err)
	}

	if len(raw) > limit {
		return nil, trust.Refuse(trust.TooLarge, "%s exceeds %d bytes", address, limit)
	}

	return raw, nil
}
