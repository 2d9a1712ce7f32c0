package statuslists

import (
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/status/download"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// served starts a server and returns its address and the CA that vouches for it.
func served(t *testing.T, answer http.HandlerFunc) (address string, roots *x509.CertPool) {
	s := httptest.NewTLSServer(answer)
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	t.Cleanup(s.Close)
	roots = x509.NewCertPool()
	roots.AddCert(s.Certificate())
	return s.URL, roots
}

var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

func TestFetch(t *testing.T) {
	address, roots := served(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/list":
			if !strings.Contains(r.Header.Get("Accept"), tokenstatus.TypeJWT) {
				t.Errorf("Accept = %q, want %s in it", r.Header.Get("Accept"), tokenstatus.TypeJWT)
			}
			_, _ = w.Write([]byte("token"))
		case "/moved":
			http.Redirect(w, r, "/list", http.StatusFound)
		case "/circle":
			http.Redirect(w, r, "/circle", http.StatusFound)
		case "/plain":
			http.Redirect(w, r, "http://"+r.Host+"/list", http.StatusFound)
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
	})
	client := newClient(loopback, roots)
	for path, want := range map[string]string{"/list": "token", "/moved": "token"} {
		if got, err := fetch(t.Context(), client, address+path); err != nil || string(got) != want {
			t.Errorf("fetch(%s) = %q, %v, want %q", path, got, err, want)
		}
	}
	for _, path := range []string{"/circle", "/plain", "/endless", "/none"} {
		if got, err := fetch(t.Context(), client, address+path); err == nil {
			t.Errorf("fetch(%s) = %d bytes, want an error", path, len(got))
		}
	}
	// Private addresses are rejected, whether literal or resolved, unless the configuration allows them.
	guarded := newClient(nil, roots)
	port := address[strings.LastIndex(address, ":"):]
	for _, inside := range []string{address, "https://localhost" + port, "https://[::1]" + port, "https://169.254.169.254"} {
		if got, err := fetch(t.Context(), guarded, inside+"/list"); !errors.Is(err, download.ErrNotPublic) {
			t.Errorf("fetch(%s) without leave = %q, %v, want %v", inside, got, err, download.ErrNotPublic)
		}
	}
	if got, err := fetch(t.Context(), newClient(loopback, x509.NewCertPool()), address+"/list"); err == nil {
		t.Errorf("fetch from a server that nobody vouches for = %q, want an error", got)
	}
}
