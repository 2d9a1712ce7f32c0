//go:build integration

package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var loopbackSubject = tlcpcert.Subject{Name: "node", Hosts: []string{"127.0.0.1"}}

// Without the key server, open connections and the watchdog's probe still work. New connections
// work when it is back.
func TestTLCPWithoutTheKeyServer(t *testing.T) {
	ca := tlcpcerttest.NewCA(t)
	keyServer := keyservertest.Start(t)
	pair := ca.Issue(t, loopbackSubject)

	// Move both private keys into the key server.
	for path, role := range map[string]keyclient.Role{
		pair.SignKey:    keyclient.RoleTLCPSign,
		pair.EncryptKey: keyclient.RoleTLCPEncrypt,
	} {
		err := os.WriteFile(
			path,
			trusttest.Must(keyServer.Client.Import(role, "api", trusttest.Must(tlcpcerttest.LoadKey(path)))),
			0o600,
		)
		if err != nil {
			t.Fatal(err)
		}
	}

	// the key server must recognize this form too
	pair.OneClientCertificate = true
	pair.SignMessages = true
	certificates := trusttest.Must(tlcpcert.Open(tlcpcert.Config{
		Paths: pair,
		LoadKey: func(path string) (*sm2sig.PrivateKey, error) {
			return keyServer.Client.OpenKey(trusttest.Must(os.ReadFile(path)))
		},
	}))

	l := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	server := &http.Server{
		ConnContext: tlcp.NewContext,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if state, _ := tlcp.FromContext(r.Context()); state.Peer != nil && state.Peer.EncryptCert == nil {
				io.WriteString(w, state.Peer.SignCert.SubjectText)
			}
		}),
	}

	const clientCertOptional = false
	go server.Serve(tlcp.NewListener(l, certificates.ServerConfig(clientCertOptional)))
	defer server.Close()

	c := trusttest.Must(connect.NewTLCPClient("https://"+l.Addr().String(), certificates.ClientConfig()))
	assertRequestSucceeds := func(when string) {
		if name, err := c.FetchRaw(t.Context(), "/"); !strings.Contains(string(name), "CN=node") {
			t.Errorf("%s: the handler sees %q, %v", when, name, err)
		}
	}

	assertRequestSucceeds("with the key server")
	keyServer.Stop()
	assertRequestSucceeds("on the open connection")
	c.Close()
	_, err := c.FetchRaw(t.Context(), "/")
	if !errors.Is(err, tlcp.ErrHandshake) || !strings.Contains(err.Error(), "internal_error") {
		t.Errorf("a new connection = %v, want internal_error", err)
	}

	if err := probePort(t.Context(), l.Addr().String()); err != nil {
		t.Errorf("the probe = %v", err)
	}

	keyServer.Restart()
	assertRequestSucceeds("after the key server's restart")

	hung := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer hung.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()

	if probePort(ctx, hung.Addr().String()) == nil {
		t.Error("the probe passes a server that accepts nothing")
	}
}
