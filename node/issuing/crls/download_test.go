package crls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

// Private and special addresses are not public, even if they are embedded in an IPv6 address.
func TestIsPublic(t *testing.T) {
	for text, want := range map[string]bool{
		"8.8.8.8":         true,
		"2606:4700::1111": true,
		"127.0.0.1":       false,
		"::1":             false,
		"10.1.2.3":        false,
		"172.16.0.1":      false,
		"192.168.1.1":     false,
		"169.254.169.254": false,
		"fe80::1":         false,
		"fd00::1":         false,
		"0.0.0.0":         false,
		"::":              false,
		"100.64.0.1":      false,
		"224.0.0.1":       false,
		"255.255.255.255": false,
		"64:ff9b::a00:1":  false,
		"2002:a00:1::":    false,
		"::7f00:1":        false,
	} {
		if got := isPublic(netip.MustParseAddr(text)); got != want {
			t.Errorf("isPublic(%s) = %v, want %v", text, got, want)
		}
	}
}

func TestSameServer(t *testing.T) {
	from := &url.URL{Scheme: "http", Host: "ca.example"}
	for address, want := range map[string]bool{
		"http://CA.example:80/b":   true,
		"https://ca.example/b":     true,
		"http://ca.example:22/":    false,
		"https://ca.example:8443/": false,
		"http://10.0.0.1/":         false,
		"https://other.example/":   false,
	} {
		if to, _ := url.Parse(address); isSameServer(from, to) != want {
			t.Errorf("isSameServer(%s, %s) = %v, want %v", from, address, !want, want)
		}
	}
}

func TestDownload(t *testing.T) {
	const mediaType = "application/pkix-crl"
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/crl":
			if got := r.Header.Get("Accept"); got != mediaType {
				t.Errorf("Accept = %q, want %s", got, mediaType)
			}

			_, _ = w.Write([]byte("content"))
		case "/moved":
			http.Redirect(w, r, "/crl", http.StatusFound)
		case "/circle":
			http.Redirect(w, r, "/circle", http.StatusFound)
		case "/plain":
			http.Redirect(w, r, "http://"+r.Host+"/crl", http.StatusFound)
		case "/endless":
			chunk := make([]byte, 64<<10)
			for {
				if _, err := w.Write(chunk); err != nil {
					return
				}
			}
		default:
			http.NotFound(w, r)
		}
	}))

	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	defer server.Close()

	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	downloadWith := func(g restrictedDialer, roots *x509.CertPool, address string) ([]byte, error) {
		client := g.NewHTTPClient()
		client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
		return download(t.Context(), client, address, mediaType, 1<<20)
	}

	loopback := restrictedDialer{
		AllowedRanges: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")},
	}
	for _, path := range []string{"/crl", "/moved"} {
		if got, err := downloadWith(loopback, roots, server.URL+path); err != nil || string(got) != "content" {
			t.Errorf("download(%s) = %q, %v, want the content", path, got, err)
		}
	}

	for _, path := range []string{"/circle", "/plain", "/endless", "/none"} {
		if got, err := downloadWith(loopback, roots, server.URL+path); err == nil {
			t.Errorf("download(%s) = %d bytes, want an error", path, len(got))
		}
	}

	// Private addresses are rejected, whether literal or resolved, unless the configuration allows
	// them.
	port := server.URL[strings.LastIndex(server.URL, ":"):]
	for _, privateURL := range []string{
		server.URL,
		"https://localhost" + port,
		"https://[::1]" + port,
		"https://169.254.169.254",
	} {
		if got, err := downloadWith(restrictedDialer{}, roots, privateURL+"/crl"); !errors.Is(err, errNotPublic) {
			t.Errorf("download(%s) = %q, %v, want %v", privateURL, got, err, errNotPublic)
		}
	}

	got, err := downloadWith(loopback, x509.NewCertPool(), server.URL+"/crl")
	if !errors.Is(err, errBadServerCertificate) {
		t.Errorf("download from a server with an untrusted certificate = %q, %v, want %v",
			got, err, errBadServerCertificate)
	}
}

// The resolver's own error would reveal the address of the name server. This name is refused
// without a query.
func TestUnresolvedName(t *testing.T) {
	if _, err := new(restrictedDialer).Dial(t.Context(), "tcp", "ca..example:389"); !errors.Is(err, errUnresolvedName) {
		t.Errorf("Dial() = %v, want %v", err, errUnresolvedName)
	}
}
