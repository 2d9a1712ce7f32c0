//go:build integration

package crls

import (
	"bytes"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestDownloadThroughProxy(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), 1000)
	handler := http.NewServeMux()
	handler.Handle("/moved", http.RedirectHandler("/ca.crl", http.StatusFound))
	handler.Handle("/portal", http.RedirectHandler("http://127.0.0.1:1/sign-in", http.StatusFound))
	handler.HandleFunc("/blocked", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "\r\n<html>禁止访问</html>")
	})
	handler.HandleFunc("/ca.crl", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "" {
			t.Error("the CA's server received the proxy's password")
		}

		if got := r.Header.Get("Cache-Control"); got != "max-age=0" {
			t.Errorf("Cache-Control = %q, want max-age=0", got)
		}

		w.Header().Set("Content-Type", "text/html") // a wrong label must not matter
		_, _ = w.Write(content)
	})

	httpServer := httptest.NewServer(handler)
	defer httpServer.Close()

	httpsServer := httptest.NewTLSServer(handler)
	defer httpsServer.Close()

	roots := x509.NewCertPool()
	roots.AddCert(httpsServer.Certificate())
	proxy := servers.StartForTest(t, servers.ProxyConfig{User: "hutong", Password: "right-secret"}.Start)
	correct := &url.URL{Scheme: "http", Host: proxy.Address, User: url.UserPassword("hutong", "right-secret")}
	wrongPassword := &url.URL{Scheme: "http", Host: proxy.Address, User: url.UserPassword("hutong", "wrong-secret")}
	noPassword := &url.URL{Scheme: "http", Host: proxy.Address}
	stopped := &url.URL{Scheme: "http", Host: "127.0.0.1:1", User: correct.User}
	downloadThrough := func(proxyURL *url.URL, address string) ([]byte, error) {
		client := newProxyClient(proxyURL)
		client.Transport.(proxyTransport).transport.TLSClientConfig.RootCAs = roots
		return download(t.Context(), client, address, "*/*", 1<<20)
	}

	for _, test := range []struct {
		name    string
		proxy   *url.URL
		address string
		wantErr error
	}{
		{"HTTP", correct, httpServer.URL + "/ca.crl", nil},
		{"HTTPS", correct, httpsServer.URL + "/ca.crl", nil},
		{"redirect within the server", correct, httpServer.URL + "/moved", nil},
		{"redirect to a sign-in page", correct, httpServer.URL + "/portal", errProxyRedirect},
		{"error page with status 200", correct, httpServer.URL + "/blocked", errProxyPage},
		{"no password", noPassword, httpServer.URL + "/ca.crl", errProxyPassword},
		{"no password for a tunnel", noPassword, httpsServer.URL + "/ca.crl", errProxyPassword},
		{"wrong password", wrongPassword, httpServer.URL + "/ca.crl", errProxyPassword},
		{"no fallback to a direct connection", stopped, httpServer.URL + "/ca.crl", errProxyUnreachable},
	} {
		got, err := downloadThrough(test.proxy, test.address)
		if !errors.Is(err, test.wantErr) {
			t.Errorf("%s: error = %v, want %v", test.name, err, test.wantErr)
		}

		if err == nil && !bytes.Equal(got, content) {
			t.Errorf("%s: downloaded %d bytes that differ from the content", test.name, len(got))
		}
	}

	for _, unreachable := range []string{"http://127.0.0.1:1/ca.crl", "https://127.0.0.1:1/ca.crl"} {
		_, err := downloadThrough(correct, unreachable)
		if err == nil || !strings.HasPrefix(err.Error(), "the proxy returned an error page with HTTP status 5") {
			t.Errorf("download(%s) = %v, want the proxy's error page", unreachable, err)
		}
	}
}

// The fetcher gets a CRL from OpenLDAP through Tinyproxy. Its own dialer refuses loopback addresses
// unless a case allows them, so a success can only have come through the tunnel.
func TestLDAPThroughProxy(t *testing.T) {
	const dn = "cn=crl1,c=cn"

	tier.RequireTool(t, "openssl")
	slapd := servers.StartForTest(t, servers.StartLDAP)
	pki := pkitest.New(t, t.TempDir(), pkitest.Options{})
	if err := slapd.PutCRL(dn, pki.CRL(0)); err != nil {
		t.Fatal(err)
	}

	open := servers.StartForTest(t, servers.ProxyConfig{User: "hutong", Password: "right"}.Start)
	httpsOnly := servers.StartForTest(t, servers.ProxyConfig{User: "hutong", Password: "right", ConnectPort: 443}.Start)
	noRoute := restrictedDialer{}
	directRoute := restrictedDialer{AllowedRanges: loopbackRanges}
	for _, test := range []struct {
		name, proxy, password string
		dialer                restrictedDialer
		wantErr               string
	}{
		{"tunnel", open.Address, "right", noRoute, ""},
		{"wrong password", open.Address, "wrong", noRoute, errProxyPassword.Error()},
		{"refused port", httpsOnly.Address, "right", noRoute, "SSL_ports"},
		{"stopped proxy", "127.0.0.1:1", "right", noRoute, errProxyUnreachable.Error()},
		{"not a proxy", slapd.Address, "right", noRoute, errNoTunnel.Error()},
		{"refused port, but a direct route", httpsOnly.Address, "right", directRoute, ""},
	} {
		f := newFetcher(test.dialer, fetchTimeout)
		proxy := &url.URL{Scheme: "http", Host: test.proxy, User: url.UserPassword("hutong", test.password)}
		f.dialTunnel = tunnelDialer{proxy}.Dial
		crls, err := f.fetch(t.Context(), trusttest.Must(crladdress.Parse(slapd.URL(dn))))
		if test.wantErr == "" {
			if len(crls) != 1 {
				t.Errorf("%s: fetch() = %d CRLs, %v; want one CRL", test.name, len(crls), err)
			}
		} else if !errors.Is(err, errNotPublic) || !strings.Contains(err.Error(), test.wantErr) {
			t.Errorf("%s: fetch() = %v, want %q and the error of the direct connection", test.name, err, test.wantErr)
		}
	}
}
