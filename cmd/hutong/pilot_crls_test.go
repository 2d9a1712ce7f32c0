//go:build integration && linux

package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	// unreachableCRLServer refuses connections. Only the proxy routes it to the CA.
	unreachableCRLServer = "http://127.0.0.1:1"
	proxyPassword        = "password-of-the-proxy"
)

// A closedNetworkCA publishes its CRL on a server that only a forward proxy can reach.
type closedNetworkCA struct {
	pki         *pkitest.PKI
	proxy       *servers.Proxy
	response    atomic.Pointer[[]byte] // what the proxy gets when it requests the CRL
	signer      *pkitest.Party
	licenceFile string // sealed by signer, and never revoked by its authority
	identifier  string // of that licence
}

func (ca *closedNetworkCA) serve(response []byte) { ca.response.Store(&response) }

func (p *pilotTest) startClosedNetworkCA(pki *pkitest.PKI, licence pkitest.Licence) *closedNetworkCA {
	p.writeFile("clerk", "other-licence.ofd", pki.Seal(licence).Zip(p.T))
	ca := &closedNetworkCA{pki: pki, signer: licence.Signer, licenceFile: p.path("clerk", "other-licence.ofd")}
	ca.identifier = pki.Identifier(licence)
	ca.serve(pki.CRL(0))

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(*ca.response.Load())
	}))
	p.Cleanup(server.Close)

	proxy := servers.ProxyConfig{User: "hutong", Password: proxyPassword, Upstream: server.Listener.Addr().String()}
	ca.proxy = servers.StartForTest(p.T, proxy.Start)
	return ca
}

// checkWithoutRoute checks both choices of an operator whose node cannot reach the CA.
func (p *pilotTest) checkWithoutRoute() {
	p.waitForVerdict(p.ca.licenceFile, cli.ExitOK, "  crl-not-checked: …\n")
	p.assertDoctorWarnsAboutCRLs(true)

	// With the addresses, the node does not fall back to skipping the check.
	p.runLine("workstation", "hutong province set crls", anyOutput)
	p.runLine("workstation", "hutong province publish", anyOutput)
	p.runAndExpect(p.person("workstation"), "hutong cluster fetch-crls", cli.ExitCouldNotRun,
		"…connection refused\n")
	p.waitForVerdict(p.ca.licenceFile, cli.ExitIndeterminate, "  crl-unavailable: …\n")

	p.runLine("workstation", "hutong province set crls --off", "Anchors whose CRL addresses were dropped: 4\n")
	p.runLine("workstation", "hutong province publish", anyOutput)
	p.waitForVerdict(p.ca.licenceFile, cli.ExitOK, "  crl-not-checked: …\n")
}

// configureProxy adds the page's settings and the password to the key directory.
func (p *pilotTest) configureProxy(settings string) {
	settings = strings.Replace(settings, "proxy.example:3128", p.ca.proxy.Address, 1)
	oldSettings := trusttest.Must(os.ReadFile(p.path("workstation", "settings.yaml")))
	p.writeFile("workstation", "settings.yaml", append(oldSettings, settings...))
	p.runAndExpect(p.person("workstation"), "hutong province pack", cli.ExitCouldNotRun,
		"…the password is missing…\n")

	p.writeFile("workstation", config.CRLProxySecretFile, asOnWindows(proxyPassword+"\n"))
}

// checkCRLsThroughProxy checks that an error page keeps the last good CRL, and that the CA's
// revocation of a seal reaches the clerk.
func (p *pilotTest) checkCRLsThroughProxy() {
	p.assertDoctorWarnsAboutCRLs(false)

	p.ca.serve([]byte("<html>Access denied</html>"))
	p.runAndExpect(p.person("workstation"), "hutong cluster fetch-crls", cli.ExitCouldNotRun,
		"…the proxy returned a web page…\n")
	verdict := p.runAndExpect(p.person("clerk"), "hutong verify "+p.ca.licenceFile, cli.ExitOK, "VALID\n")
	if strings.Contains(verdict, "crl-") {
		p.Errorf("the verdict does not use the last good CRL:\n%s", verdict)
	}

	p.ca.serve(p.ca.pki.CRL(0, p.ca.signer))
	p.runLine("workstation", "hutong cluster fetch-crls", anyOutput)
	p.waitForVerdict(p.ca.licenceFile, cli.ExitRefused, "  signer-revoked: …\n")
	p.assertProxyPasswordIsSecret()
}

func (p *pilotTest) assertDoctorWarnsAboutCRLs(want bool) {
	p.Helper()
	report, _ := p.run(p.person("workstation"), "hutong doctor")
	if got := strings.Contains(report, "WARNING [crl-not-checked]"); got != want {
		p.Errorf("doctor warns about CRLs = %t, want %t:\n%s", got, want, report)
	}
}

func (p *pilotTest) assertProxyPasswordIsSecret() {
	log := fmt.Sprint(p.person("machine 1").job.Stderr)
	if !strings.Contains(log, "the proxy returned a web page") {
		p.Errorf("the node has not logged the proxy's error:\n%s", log)
	}

	basicCredentials := base64.StdEncoding.EncodeToString([]byte("hutong:" + proxyPassword))
	for _, secret := range []string{proxyPassword, basicCredentials} {
		if strings.Contains(log, secret) {
			p.Errorf("the node's log contains %s", secret)
		}
	}

	bundle := trusttest.Must(os.ReadFile(p.path("workstation", "node-1.tar")))
	if bytes.Contains(bundle, []byte(proxyPassword)) {
		p.Error("the bundle contains the unencrypted password")
	}
}
