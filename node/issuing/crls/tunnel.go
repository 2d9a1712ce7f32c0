package crls

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// maxTunnelResponseBytes limits the header of the proxy's response to CONNECT.
const maxTunnelResponseBytes = 16 << 10

var errNoTunnel = proxyError{errors.New("the proxy did not answer the request for a tunnel")}

// A tunnelDialer connects through a forward proxy with CONNECT (RFC 9110, 9.3.6). The proxy resolves
// the server's name, and must restrict its address.
type tunnelDialer struct{ proxy *url.URL }

// Dial is like net.Dialer.DialContext, for a protocol in which the client sends first. All its errors
// are proxyErrors.
func (d tunnelDialer) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*dialTimeout) // to the proxy, and from there to the server
	defer cancel()

	dial := new(net.Dialer).DialContext
	if d.proxy.Scheme == "https" {
		dial = new(tls.Dialer).DialContext
	}

	conn, err := dial(ctx, network, d.proxy.Host)
	if err != nil {
		return nil, errProxyUnreachable
	}

	keepOpen := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err := d.requestTunnel(conn, address); err != nil {
		return nil, err // cancel closes conn
	}

	if !keepOpen() {
		return nil, errNoTunnel
	}

	return conn, nil
}

func (d tunnelDialer) requestTunnel(conn net.Conn, address string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: http.Header{}}
	if user := d.proxy.User; user != nil {
		password, _ := user.Password()
		credentials := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		request.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}

	if err := request.Write(conn); err != nil {
		return errNoTunnel
	}

	// The body is neither read nor closed, because after a success it is the tunnel itself.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxTunnelResponseBytes)), request)
	switch {
	case err != nil:
		return errNoTunnel
	case resp.StatusCode == http.StatusForbidden:
		return proxyError{fmt.Errorf("the proxy refuses a tunnel to port %s; ask its administrator to allow CONNECT to that port (SSL_ports and Safe_ports in Squid)",
			request.URL.Port())}
	case resp.StatusCode != http.StatusOK:
		return newProxyStatusError(resp.StatusCode)
	}

	return nil
}
