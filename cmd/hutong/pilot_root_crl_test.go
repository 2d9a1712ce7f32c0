//go:build integration && linux

package main

import (
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Nobody imports a root's CRL into a pilot's national list, so the node itself must learn that the
// root has revoked a CA.
func TestPilotLearnsThatTheRootHasRevokedACA(t *testing.T) {
	t.Parallel()
	const (
		licenceType = "11100000000013338W011"
		authority   = "11310000700000001N"
	)

	var rootCRL atomic.Pointer[[]byte]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(*rootCRL.Load())
	}))
	t.Cleanup(server.Close)

	now := trust.TimeOf(time.Now())
	certify := func(by ofdtest.Identity, template certs.Template) ofdtest.Identity {
		template.NotBefore = now - 30*trusttest.Day
		template.NotAfter = now + 365*trusttest.Day
		return by.Issue(t, template)
	}

	root := ofdtest.NewRootCA(t, "Test ROOTCA")
	addresses := []string{server.URL + "/root.crl"}
	ca := certify(root, certs.Template{CommonName: "Test CA", IsCA: true, CRLAddresses: addresses})
	signer := certify(ca, certs.Template{CommonName: "示例局", OrganizationCode: authority})
	publishRootCRL := func(number int64, entries ...certs.RevokedEntry) {
		template := certs.CRLTemplate{
			Number:     big.NewInt(number),
			ThisUpdate: now + trust.Time(number),
			NextUpdate: now + trusttest.Day,
			Entries:    entries,
		}
		rootCRL.Store(new(trusttest.Must(certs.MakeCRL(template, root.Certificate, root.Key))))
	}

	id := trusttest.Must(identifier.NewLicence(licenceType, authority, "1", 1)).Text()
	document := ofdtest.Document("证照标识", id, "证照类型代码", licenceType, "证照有效期截止日期", "20991231")
	value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, Time: now - trusttest.Day}
	licence := document.Sign(t, ofdtest.SignOptions{Value: value}).Zip(t)

	p := &pilotTest{stage: newStage(t)}
	p.writeFile("workstation", "root.cer", root.Certificate.Raw)
	p.writeFile("workstation", "samples/ca.cer", ca.Certificate.Raw)
	p.writeFile("workstation", "samples/licence.ofd", licence)
	licenceFile := p.path("workstation", "samples/licence.ofd")
	run := func(lines ...string) {
		for _, line := range lines {
			p.runLine("workstation", p.addresses.Replace(line), anyOutput)
		}
	}

	publishRootCRL(1)
	run("hutong pilot 310000 samples --root root.cer --host 10.31.0.1 --allow 127.0.0.0/8 --enrol 1 --manual 1 --fetch-crls yes",
		"cd pilot",
		"hutong node install node-1.tar # machine 1",
		"hutong province publish",
		"hutong cluster fetch-crls")
	run("hutong use "+p.path("workstation", "profiles/clerk.profile")+" # clerk",
		"hutong use "+p.path("workstation", "profiles/"+authority+"-officer.profile")+" # officer",
		"hutong issuer affirm "+licenceFile+" # officer")
	p.waitForVerdict(licenceFile, cli.ExitOK, "VALID\n")

	publishRootCRL(2, certs.RevokedEntry{
		SerialDER: ca.Certificate.SerialDER,
		RevokedAt: now - 2*trusttest.Day,
		Reason:    certs.CACompromise,
	})
	run("hutong cluster fetch-crls")
	p.waitForVerdict(licenceFile, cli.ExitRefused, "  signer-revoked: …\n")
}
