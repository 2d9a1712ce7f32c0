// Package download connects to the addresses that a trust list names, within limits of size, time and network. The author of a trust
// list must not reach services behind this node's firewall.
package download

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// Limits of one download.
const (
	dialTimeout  = 10 * time.Second
	maxRedirects = 3
	maxHeader    = 16 << 10 // bytes
)

// ErrNotPublic is returned for an address that a Guard does not allow.
var ErrNotPublic = errors.New("the address is not public")

// notPublic lists IANA special-purpose ranges that net/netip treats as public, but that are internal or can map to internal addresses.
var notPublic = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"), netip.MustParsePrefix("192.88.99.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4"),
	netip.MustParsePrefix("::/96"), netip.MustParsePrefix("64:ff9b::/96"), netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("2001::/23"),
	netip.MustParsePrefix("2002::/16"), netip.MustParsePrefix("fec0::/10"),
}

func public(a netip.Addr) bool {
	return a.IsGlobalUnicast() && !a.IsPrivate() && !slices.ContainsFunc(notPublic, func(p netip.Prefix) bool { return p.Contains(a) })
}

// A Guard connects only to public addresses and those in Allow. It checks the resolved address, which defeats DNS rebinding.
type Guard struct {
	Allow   []netip.Prefix
	Setting string // of the configuration that extends Allow, for errors
}

// Dial is like net.Dialer.DialContext.
func (g Guard) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		a := to.Addr().Unmap().WithZone("")
		if !public(a) && !slices.ContainsFunc(g.Allow, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return fmt.Errorf("%w; add the range of %s to %s", ErrNotPublic, a, g.Setting)
		}
		return nil
	}}
	return dialer.DialContext(ctx, network, address)
}

// Client returns an HTTP client without a proxy that dials through g. It follows no redirect from https to http. With nil roots, it
// trusts those of the system.
func (g Guard) Client(roots *x509.CertPool) *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			DialContext: g.Dial, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader,
		},
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects || r.URL.User != nil || r.URL.Scheme != "https" && r.URL.Scheme != via[0].URL.Scheme {
				return fmt.Errorf("redirected %d times, or to an address that is not https", len(via))
			}
			return nil
		},
	}
}

// Get downloads at most limit bytes. accept lists media types. ctx must have a deadline.
func Get(ctx context.Context, client *http.Client, address, accept string, limit int) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", accept)
	resp, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("fetching %s: status %d, want 200", address, resp.StatusCode)
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, int64(limit)+1))
	if err == nil && len(raw) > limit {
		return nil, trust.Refuse(trust.TooLarge, "%s has more than %d bytes", address, limit)
	}
	return raw, err
}
