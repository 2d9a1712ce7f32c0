package crls

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/progress"
)

// Limits of one fetch.
const (
	fetchTimeout     = time.Minute               // restarts after each progress.Step bytes
	maxResponseBytes = certs.MaxCRLSize + 64<<10 // with room for LDAP's envelope
)

// A fetchedCRL is a CRL that a server has sent. Its signature is not verified yet.
type fetchedCRL struct {
	crl      *certs.CRL
	entryDN  string // set only for LDAP
	isCAOnly bool   // from authorityRevocationList
}

// A dialFunc is like net.Dialer.DialContext.
type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// A fetcher downloads CRLs. It is safe for concurrent use.
type fetcher struct {
	dial                   dialFunc
	dialTunnel             dialFunc // nil without a proxy
	client                 *http.Client
	timeout                time.Duration
	largeResponseSemaphore chan struct{} // held while a large LDAP response is decoded
}

func newFetcher(dialer restrictedDialer, timeout time.Duration) *fetcher {
	return &fetcher{
		dial:                   dialer.Dial,
		client:                 dialer.NewHTTPClient(),
		timeout:                timeout,
		largeResponseSemaphore: make(chan struct{}, 1),
	}
}

// fetch returns at least one CRL, or an error. It tries an HTTP address in LDAP's syntax with both
// protocols.
func (f *fetcher) fetch(ctx context.Context, address crladdress.Address) ([]fetchedCRL, error) {
	if address.URL == "" {
		return f.fetchLDAPByAnyRoute(ctx, address)
	}

	crls, err := f.fetchWithTimeout(ctx, address, f.fetchHTTP)
	if err == nil || !address.IsLDAP {
		return crls, err
	}

	crls, ldapErr := f.fetchLDAPByAnyRoute(ctx, address)
	if ldapErr != nil {
		return nil, fmt.Errorf("over LDAP: %w; over HTTP: %w", ldapErr, err)
	}

	return crls, nil
}

// fetchLDAPByAnyRoute tries the proxy, if there is one, and then a direct connection. Many proxies
// refuse tunnels to LDAP ports, or accept a tunnel and then close it because it does not carry TLS.
func (f *fetcher) fetchLDAPByAnyRoute(ctx context.Context, address crladdress.Address) ([]fetchedCRL, error) {
	fetchWith := func(dial dialFunc) ([]fetchedCRL, error) {
		return f.fetchWithTimeout(ctx, address, func(ctx context.Context, a crladdress.Address) ([]fetchedCRL, error) {
			return f.fetchLDAP(ctx, dial, a)
		})
	}

	if f.dialTunnel == nil {
		return fetchWith(f.dial)
	}

	crls, proxyErr := fetchWith(f.dialTunnel)
	if proxyErr == nil {
		return crls, nil
	}

	crls, err := fetchWith(f.dial)
	if err != nil {
		return nil, fmt.Errorf("through the proxy: %w; directly: %w", proxyErr, err)
	}

	return crls, nil
}

func (f *fetcher) fetchWithTimeout(
	ctx context.Context,
	address crladdress.Address,
	fetch func(context.Context, crladdress.Address) ([]fetchedCRL, error),
) ([]fetchedCRL, error) {
	ctx, _, cancel := progress.WithTimeout(ctx, f.timeout)
	defer cancel()

	crls, err := fetch(ctx, address)
	if err != nil && errors.Is(context.Cause(ctx), progress.ErrStalled) {
		return nil, fmt.Errorf("the server sent less than 64 KiB in %s", f.timeout)
	}

	return crls, err
}

func (f *fetcher) fetchHTTP(ctx context.Context, address crladdress.Address) ([]fetchedCRL, error) {
	raw, err := download(ctx, f.client, address.URL, "application/pkix-crl, */*;q=0.5", maxResponseBytes)
	if err != nil {
		return nil, err
	}

	var collector crlCollector
	collector.add(fetchedCRL{}, raw)
	return collector.result()
}

// A crlCollector collects the CRLs of one response.
type crlCollector struct {
	crls     []fetchedCRL
	firstErr error
}

// add parses a CRL in DER, PEM or base64.
func (c *crlCollector) add(fetched fetchedCRL, raw []byte) {
	der, err := certs.CRLFromFile(raw)
	if err == nil {
		fetched.crl, err = certs.ParseCRL(der)
	}

	if err == nil {
		c.crls = append(c.crls, fetched)
	} else if c.firstErr == nil {
		c.firstErr = err
	}
}

var errNoCRL = errors.New("the LDAP entry has no CRL")

func (c *crlCollector) result() ([]fetchedCRL, error) {
	switch {
	case len(c.crls) > 0:
		return c.crls, nil
	case c.firstErr != nil:
		return nil, c.firstErr
	}

	return nil, errNoCRL
}
