package statuslists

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
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// Limits of one fetch.
const (
	fetchTimeout = 30 * time.Second // from the DNS lookup to the last byte
	maxRedirects = 3
	maxHeader    = 16 << 10 // bytes
)

// errNotPublic is returned for a private address. The author of a trust list must not reach services behind this node's firewall.
var errNotPublic = errors.New("the address is not public; add its range to statusLists.allow to fetch lists from it")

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

// newClient returns an HTTPS client without a proxy that connects only to public addresses and those in allow. It checks the resolved
// address when it dials, which defeats DNS rebinding.
func newClient(allow []netip.Prefix, roots *x509.CertPool) *http.Client {
	dialer := &net.Dialer{Timeout: fetchTimeout / 3, Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		a := to.Addr().Unmap().WithZone("")
		if !public(a) && !slices.ContainsFunc(allow, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return fmt.Errorf("%s: %w", a, errNotPublic)
		}
		return nil
	}}
	return &http.Client{
		Timeout: fetchTimeout,
		Transport: &http.Transport{
			DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader,
		},
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects || !characters.ValidHTTPS(r.URL.String()) {
				return fmt.Errorf("redirected %d times, or to an address that is not https", len(via))
			}
			return nil
		},
	}
}

// fetch downloads at most tokenstatus.MaxSize bytes from an https address.
func fetch(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", tokenstatus.TypeJWT+", "+tokenstatus.TypeCWT+";q=0.9")
	resp, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("fetching %s: status %d, want 200", address, resp.StatusCode)
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, tokenstatus.MaxSize+1))
	if err == nil && len(raw) > tokenstatus.MaxSize {
		err = trust.Refuse(trust.TooLarge, "%s has more than %d bytes", address, tokenstatus.MaxSize)
	}
	return raw, err
}
