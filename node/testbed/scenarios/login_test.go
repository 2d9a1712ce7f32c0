package scenarios_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A TLCP client certificate signs a user in only if it is enrolled and the request asks for it, and
// not across origins or through a proxy.
func TestLoginByTLCP(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		ca := tlcpcerttest.NewCA(t)
		nodes, _ := startWithOperator(t, nodetest.ClusterPlan{
			Province: home,
			Configure: func(c *config.Config) {
				c.API.TLCP = new(ca.Issue(t, tlcpcert.Subject{Name: "api", Hosts: []string{"127.0.0.1"}}))
			},
		})

		pair := ca.IssueAndOpen(t, tlcpcert.Subject{Name: "li", ClientOnly: true})
		transport := &http.Transport{DialContext: nodes[0].Host.Network.DialContext}
		tlcp.ConfigureTransport(transport, pair.ClientConfig())
		defer transport.CloseIdleConnections()

		assertSignInResponse := func(want string, header ...string) {
			t.Helper()
			r := trusttest.Must(http.NewRequest(http.MethodPost, "https://"+nodes[0].APIAddress()+"/v1/session", nil))
			for _, name := range header {
				r.Header.Set(name, "tlcp")
			}

			resp := trusttest.Must(transport.RoundTrip(r))
			defer resp.Body.Close()

			if got, _ := io.ReadAll(resp.Body); !bytes.Contains(got, []byte(want)) {
				t.Errorf("signing in with %v = %s, want %s", header, got, want)
			}
		}

		assertSignInResponse("unknown-certificate", api.LoginHeader)
		principal := access.Principal{Name: "li", Role: access.RoleOperator}
		err := nodes[0].EnrolCertificate(principal, pair.Identity().SignCert)
		if err != nil {
			t.Fatal(err)
		}

		assertSignInResponse(`"name":"li"`, api.LoginHeader)
		assertSignInResponse("unauthorized")
		assertSignInResponse("cross-origin", api.LoginHeader, "Sec-Fetch-Site")
		assertSignInResponse("no-certificate", api.LoginHeader, "X-Forwarded-For")
		c := trusttest.Must(client.New(nodes[0].URL(), client.Config{HTTP: &http.Client{Transport: transport}}))
		defer c.Close()

		if _, err := c.Members(ctx, client.ByCertificate); err != nil {
			t.Error(err)
		}
	})
}
