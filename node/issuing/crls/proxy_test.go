package crls

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// startFakeProxy starts a proxy that demands the password "right", and then answers every request
// with response. If tunnelled is not nil, it also answers the first request in the tunnel with that.
func startFakeProxy(t *testing.T, response string, tunnelled []byte) string {
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = listener.Close() })

	serve := func(conn net.Conn) {
		defer conn.Close()

		request, err := http.ReadRequest(bufio.NewReader(conn))
		if err != nil {
			return
		}

		credentials := base64.StdEncoding.EncodeToString([]byte("hutong:right"))
		if request.Header.Get("Proxy-Authorization") != "Basic "+credentials {
			_, _ = io.WriteString(conn, httpResponse(http.StatusProxyAuthRequired, "SECRET"))
			return
		}

		_, _ = io.WriteString(conn, response)
		if tunnelled != nil {
			_, _ = conn.Read(make([]byte, 4096))
			_, _ = conn.Write(tunnelled)
			_, _ = io.Copy(io.Discard, conn)
		}
	}

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}

			go serve(conn)
		}
	}()

	return listener.Addr().String()
}

func httpResponse(status int, body string) string {
	return fmt.Sprintf("HTTP/1.1 %d SECRET\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", status, len(body), body)
}

// The server's address is on loopback and the fetcher's dialer refuses it, so a CRL can only have
// come through the proxy.
func TestFetchThroughProxy(t *testing.T) {
	const (
		httpURL    = "http://127.0.0.1:1/ca.crl"
		httpsURL   = "https://127.0.0.1:1/ca.crl"
		ldapURL    = "ldap://127.0.0.1:1/cn=crl1,c=cn"
		tunnelOpen = "HTTP/1.1 200 OK\r\n\r\n"
		signIn     = "HTTP/1.1 302 Found\r\nLocation: http://portal.example/SECRET\r\nContent-Length: 1\r\n\r\n<"
		noProxy    = "127.0.0.1:1"
	)

	ca := trusttest.NewWorld(trusttest.Config{}).Root
	crl := ca.SignCRL(certs.CRLTemplate{ThisUpdate: ca.Certificate.NotBefore, NextUpdate: ca.Certificate.NotAfter})
	searchDone := der.Sequence(der.Int(1), der.Element(0x65, der.Enum(0), der.OctetString(nil), der.OctetString(nil)))
	ldapProxy := startFakeProxy(t, tunnelOpen, append(entryMessage(der.OctetString(crl)), searchDone...))
	answering := func(status int, body string) string { return startFakeProxy(t, httpResponse(status, body), nil) }
	httpProxy := answering(200, string(crl))

	for _, test := range []struct {
		name, proxy, password, address string
		wantErr                        string
	}{
		{"HTTP", httpProxy, "right", httpURL, ""},
		{"a wrong password", httpProxy, "wrong", httpURL, "crl-proxy.secret"},
		{"a wrong password for HTTPS", httpProxy, "wrong", httpsURL, "crl-proxy.secret"},
		{"Tinyproxy's status for a wrong password", answering(401, ""), "right", httpURL, "crl-proxy.secret"},
		{"a filter's page", answering(200, "\ufeff\r\n<html>SECRET"), "right", httpURL, "a web page"},
		{"a sign-in portal", startFakeProxy(t, signIn, nil), "right", httpURL, "the proxy returned too many redirects"},
		{"the server is down", answering(502, "SECRET"), "right", httpURL, "error page with HTTP status 502"},
		{"the proxy is down", noProxy, "right", httpURL, "cannot connect to the proxy"},

		{"LDAP", ldapProxy, "right", ldapURL, ""},
		{"a wrong password for LDAP", ldapProxy, "wrong", ldapURL, "crl-proxy.secret"},
		{"tunnels only to port 443", answering(403, "SECRET"), "right", ldapURL, "allow CONNECT"},
		{"not a proxy", startFakeProxy(t, "SECRET\r\n", nil), "right", ldapURL, "did not answer"},
		{"LDAP also tries a direct connection", noProxy, "right", ldapURL, "directly: " + errNotPublic.Error()},
	} {
		proxy := &url.URL{Scheme: "http", Host: test.proxy, User: url.UserPassword("hutong", test.password)}
		f := newFetcher(restrictedDialer{}, fetchTimeout)
		f.client = newProxyClient(proxy)
		f.dialTunnel = tunnelDialer{proxy}.Dial

		crls, err := f.fetch(t.Context(), trusttest.Must(crladdress.Parse(test.address)))
		if test.wantErr == "" {
			if len(crls) != 1 {
				t.Errorf("%s: fetch() = %d CRLs, %v, want one CRL", test.name, len(crls), err)
			}

			continue
		}

		if err == nil || !strings.Contains(err.Error(), test.wantErr) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: fetch() = %v, want %q and none of the proxy's text", test.name, err, test.wantErr)
		}
	}
}

// The password must not be sent in the clear to a proxy that is configured with https.
func TestTunnelToAnHTTPSProxyUsesTLS(t *testing.T) {
	address := startServer(t, sendOnce([]byte("HTTP/1.1 200 OK\r\n\r\n")))
	plainProxy := trusttest.Must(url.Parse(address)).Host
	proxy := &url.URL{Scheme: "https", Host: plainProxy, User: url.UserPassword("hutong", "right")}
	_, err := (tunnelDialer{proxy}).Dial(t.Context(), "tcp", "ca.example:389")
	if !errors.Is(err, errProxyUnreachable) {
		t.Errorf("Dial() = %v, want %v", err, errProxyUnreachable)
	}
}

func TestLoadProxyURL(t *testing.T) {
	passwordFile := filepath.Join(t.TempDir(), "crl-proxy.secret")
	trusttest.Must(0, os.WriteFile(passwordFile, []byte("\ufeffright\r\n"), 0o600)) // as Notepad saves it

	for proxy, want := range map[string]string{
		"http://proxy.example:3128":        "http://proxy.example:3128",
		"http://hutong@proxy.example:3128": "http://hutong:right@proxy.example:3128",
	} {
		got, err := loadProxyURL(config.CRLs{Proxy: proxy, ProxyPasswordFile: passwordFile}, keyfile.Protector{})
		if err != nil || got.String() != want {
			t.Errorf("loadProxyURL(%s) = %v, %v, want %s", proxy, got, err, want)
		}
	}
}
