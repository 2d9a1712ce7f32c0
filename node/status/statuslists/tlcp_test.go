package statuslists

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/node/channel/tlcpcert"
	"github.com/hutong-project/hutong/node/channel/tlcpcert/tlcpcerttest"
	"github.com/hutong-project/hutong/node/status/download"
)

func TestFetchOverTLCP(t *testing.T) {
	files := tlcpcerttest.New(t).Open(t, tlcpcert.Subject{Name: "lists", Hosts: []string{"127.0.0.1"}})
	answer := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "token") }
	s := httptest.NewUnstartedServer(http.HandlerFunc(answer))
	s.Listener = tlcp.NewListener(s.Listener, files.ServerConfig(false))
	s.Start()
	defer s.Close()
	overTLS, roots := served(t, answer)
	address, client := "https://"+s.Listener.Addr().String(), New(Config{Allow: loopback, Roots: roots, TLCP: files.ClientConfig()}).client
	if got, err := fetch(t.Context(), client, address); string(got) != "token" {
		t.Errorf("fetch() = %q, %v", got, err)
	}
	if _, err := fetch(t.Context(), client, overTLS); !errors.Is(err, tlcp.ErrHandshake) {
		t.Errorf("fetch() from a TLS server = %v, want %v", err, tlcp.ErrHandshake)
	}
	if _, err := fetch(t.Context(), New(Config{TLCP: files.ClientConfig()}).client, address); !errors.Is(err, download.ErrNotPublic) {
		t.Errorf("fetch() from a private address = %v, want %v", err, download.ErrNotPublic)
	}
}
