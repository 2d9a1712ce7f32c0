package crls

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/outbound"
)

// A proxyError says why a request through the proxy has failed. Anyone may read it, so it contains
// neither the proxy's address and credentials nor any text that the proxy has sent.
type proxyError struct{ error }

var (
	errProxyUnreachable = proxyError{errors.New("cannot connect to the proxy; check crls.proxy")}
	errProxyPassword    = proxyError{errors.New("the proxy demands a valid user name and password; check crls.proxy and crl-proxy.secret")}
	errProxyPage        = proxyError{errors.New("the proxy returned a web page instead of a CRL; it may block the server or require a sign-in")}
	errProxyRedirect    = proxyError{errors.New("the proxy returned too many redirects, or one to a different server; it may require a sign-in")}
)

// loadProxyURL returns the address of the configured proxy, with its password.
func loadProxyURL(cfg config.CRLs, protector keyfile.Protector) (*url.URL, error) {
	proxy, err := url.Parse(cfg.Proxy)
	if err != nil {
		return nil, err
	}

	if cfg.NeedsProxyPassword() {
		content, err := keyfile.LoadSecret(cfg.ProxyPasswordFile, protector)
		if err != nil {
			return nil, err
		}

		// Editors add a line ending.
		proxy.User = url.UserPassword(proxy.User.Username(), strings.Trim(string(content), "\r\n"))
	}

	return proxy, nil
}

// newProxyClient returns an HTTP client that sends every request through a forward proxy, and never
// connects to a server directly. The proxy resolves the servers' names, so the proxy must also
// restrict their addresses in place of a restrictedDialer.
func newProxyClient(proxy *url.URL) *http.Client {
	transport := outbound.NewTransport(outbound.Config{ConnectTimeout: dialTimeout})
	transport.Proxy = http.ProxyURL(proxy)
	transport.OnProxyConnectResponse = func(_ context.Context, _ *url.URL, _ *http.Request, resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return newProxyStatusError(resp.StatusCode)
		}

		return nil
	}

	return &http.Client{
		Transport: proxyTransport{transport},
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if checkRedirect(r, via) != nil {
				return errProxyRedirect
			}

			return nil
		},
	}
}

// A proxyTransport turns the failures of a proxy into proxyErrors.
type proxyTransport struct{ transport *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t proxyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Cache-Control", "max-age=0") // a cached CRL would hide new revocations

	resp, err := t.transport.RoundTrip(r)
	if opErr, ok := errors.AsType[*net.OpError](err); ok && opErr.Op == "proxyconnect" {
		return nil, errProxyUnreachable
	}

	if err != nil {
		return nil, err
	}

	if r.URL.Scheme == "https" { // the response came through a tunnel, so it is the server's own
		return resp, nil
	}

	if err := checkProxyResponse(resp); err != nil {
		_ = resp.Body.Close()
		return nil, err
	}

	return resp, nil
}

// checkProxyResponse returns an error if resp is an error page. Filtering proxies send such pages
// with status 200, and a CA's server may label a CRL as HTML, so only the content tells them apart.
func checkProxyResponse(resp *http.Response) error {
	if resp.StatusCode >= http.StatusBadRequest {
		return newProxyStatusError(resp.StatusCode)
	}

	if resp.StatusCode != http.StatusOK {
		return nil // the client handles redirects
	}

	const sniffBytes = 64
	body := bufio.NewReader(resp.Body)
	start, err := body.Peek(sniffBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}

	if strings.HasPrefix(strings.TrimLeft(string(start), "\ufeff \t\r\n"), "<") {
		return errProxyPage
	}

	resp.Body = struct {
		io.Reader
		io.Closer
	}{body, resp.Body}
	return nil
}

func newProxyStatusError(status int) error {
	// Tinyproxy 1.11 answers a wrong password with 401 instead of 407. CRLs are public, so that
	// status is unlikely to come from the CA's server.
	if status == http.StatusProxyAuthRequired || status == http.StatusUnauthorized {
		return errProxyPassword
	}

	return proxyError{fmt.Errorf("the proxy returned an error page with HTTP status %d, its own or the server's", status)}
}
