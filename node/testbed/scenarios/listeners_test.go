//go:build integration

package scenarios_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var loopbackSubject = tlcpcert.Subject{Name: "node", Hosts: []string{"127.0.0.1"}}

// The API speaks only TLCP, the console also requires a client certificate, and the monitor serves
// metrics but no console over plain HTTP. Clients from another CA or a forbidden address cannot
// connect.
func TestTLCPListeners(t *testing.T) {
	ca := tlcpcerttest.NewCA(t)
	pair := ca.Issue(t, loopbackSubject)
	console := freeports.Address()
	monitor := freeports.Address()
	plan := nodetest.ClusterPlan{
		Province: home,
		Configure: func(c *config.Config) {
			c.API.TLCP = &pair
			c.API.Monitor = monitor
			c.API.Allow = []string{"127.0.0.1/32"}
			c.API.Console = &config.Console{Listen: console, TLCP: new(pair), RequireClientCertificate: true}
		},
	}

	nodes, token := startPlanWithOperator(t, nodetest.Plan{UseSockets: true, Clusters: []nodetest.ClusterPlan{plan}})
	api := nodes[0].APIAddress()
	files := ca.IssueAndOpen(t, tlcpcert.Subject{Name: "officer", ClientOnly: true})
	newTLCPTransport := func(identity func() *tlcp.Identity) *http.Transport {
		transport := &http.Transport{}
		tlcp.ConfigureTransport(transport, &tlcp.Config{Identity: identity, Authorities: files.CAPool})
		return transport
	}

	officer := newTLCPTransport(files.Identity)
	anonymous := newTLCPTransport(nil)
	stranger := newTLCPTransport(tlcpcerttest.NewCA(t).IssueAndOpen(t, loopbackSubject).Identity)
	outside := newTLCPTransport(files.Identity)
	ordinary := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	outside.DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext
	const refused = 0
	for i, tt := range []struct {
		via    *http.Transport
		url    string
		status int
		text   string
	}{
		{anonymous, "https://" + api + "/v1/session", 200, `"secure":true`},
		{anonymous, "https://" + api + "/console/", 404, ""},
		{anonymous, "https://" + console + "/livez", refused, ""},
		{officer, "https://" + console + "/console/", 200, "<html"},
		{officer, "https://" + console + "/v1/node", 200, ""},
		{officer, "https://" + strings.Replace(api, "127.0.0.1", "localhost", 1) + "/livez", refused, ""},
		{officer, "http://" + monitor + "/livez", refused, ""},
		{stranger, "https://" + api + "/livez", refused, ""},
		{outside, "https://" + api + "/livez", refused, ""},
		{ordinary, "http://" + api + "/livez", refused, ""},
		{ordinary, "https://" + api + "/livez", refused, ""},
		{ordinary, "http://" + console + "/livez", refused, ""},
		{ordinary, "https://" + console + "/livez", refused, ""},
		{ordinary, "http://" + monitor + "/metrics", 200, `what="tlcp-certificate"`},
		{ordinary, "http://" + monitor + "/v1/session", 404, ""},
		{ordinary, "http://" + monitor + "/console/", 404, ""},
	} {
		status := refused
		body := []byte(nil)
		resp, err := (&http.Client{Transport: tt.via}).Get(tt.url)
		if err == nil {
			status = resp.StatusCode
			body = trusttest.Must(io.ReadAll(resp.Body))
			resp.Body.Close()
		}

		if status != tt.status {
			t.Errorf("case %d: GET %s = %d, %v; want %d", i, tt.url, status, err, tt.status)
		}

		if !strings.Contains(string(body), tt.text) {
			t.Errorf("case %d: the response to GET %s does not contain %q", i, tt.url, tt.text)
		}
	}

	reused := false
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused },
	})
	req := trusttest.Must(http.NewRequestWithContext(ctx, http.MethodPost, "https://"+console+"/v1/session", nil))
	req.Header.Set("Authorization", "Bearer "+token)
	resp := trusttest.Must(officer.RoundTrip(req))
	resp.Body.Close()
	c := resp.Cookies()
	if len(c) != 1 {
		t.Fatalf("signing in = %s with the cookies %v, want one cookie", resp.Status, c)
	}

	if !c[0].Secure {
		t.Error("the cookie is not marked Secure")
	}

	if !strings.HasPrefix(c[0].Name, "__Host-") {
		t.Errorf("the cookie's name = %q, want the prefix __Host-", c[0].Name)
	}

	if !reused {
		t.Error("signing in did not reuse the open connection")
	}

	cfg := trusttest.Must(config.Load(nodes[0].ConfigFile))
	if _, err := node.Check(cfg); err != nil {
		t.Errorf("Check() = %v", err)
	}

	cfg.API.Console.TLCP.SignKey = pair.EncryptKey
	if _, err := node.Check(cfg); err == nil || !strings.Contains(err.Error(), config.ConsoleTLCPName) {
		t.Errorf("Check() with the wrong key = %v, want an error about %s", err, config.ConsoleTLCPName)
	}
}
