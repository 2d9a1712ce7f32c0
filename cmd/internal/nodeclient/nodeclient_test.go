package nodeclient

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The server requires a TLCP client certificate. A request succeeds only if the profile names both
// that server and its CA.
func TestProfileSelectsTLCP(t *testing.T) {
	ca := tlcpcerttest.NewCA(t)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Listener = tlcp.NewListener(
		s.Listener,
		ca.IssueAndOpen(t, tlcpcert.Subject{Name: "node", Hosts: []string{"127.0.0.1"}}).ServerConfig(true),
	)
	s.Start()
	defer s.Close()

	address := strings.Replace(s.URL, "http:", "https:", 1)
	pair := ca.Issue(t, tlcpcert.Subject{Name: "wang", ClientOnly: true}).Certificate
	for name, test := range map[string]struct {
		node  string
		ca    []byte
		works bool
	}{
		"its own node": {address, ca.PEM(), true},
		"another node": {"https://127.0.0.1:1", ca.PEM(), false},
		"another CA":   {address, tlcpcerttest.NewCA(t).PEM(), false},
	} {
		Configure(
			connect.Config{
				Protector: func() (keyfile.Protector, error) {
					return keyfile.WithPassphrase(tlcpcerttest.Passphrase), nil
				},
			},
			func() *profile.Profile {
				return &profile.Profile{Nodes: []string{test.node}, CA: string(test.ca), TLCPCertificate: pair}
			},
		)

		n := trusttest.Must(Open(address))
		if _, err := n.FetchRaw(t.Context(), "/"); (err == nil) != test.works {
			t.Errorf("%s: got %v, want success = %v", name, err, test.works)
		}

		n.Close()
	}
}
