//go:build integration

package province_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A node that is added and moved gets TLCP certificates for its current address. A renewal leaves a
// certificate from an outside CA alone, and TLCP can be limited to the API again.
func TestTLCPCertificatesFollowTheNodes(t *testing.T) {
	nodes := trusttest.Must(province.LayOutNodes([]string{"10.0.0.1"}, 7100, 1))
	w := newWorld(t, province.Options{NodeAddresses: nodes})
	w.joinFederation()
	c := w.province
	err := c.SetTLCP([]province.ConnectionKind{province.APIConnection}, nil, keyfile.WithPassphrase("wrong"), now.Std())
	if err == nil {
		t.Fatal("SetTLCP() accepts a wrong passphrase")
	}

	trusttest.Must(0, c.SetTLCP(province.ConnectionKinds(), []string{"front.example"}, protector, now.Std()))
	w.writeFile(province.FederationConnection.CAFile(), trusttest.Must(c.ServerCA()))
	trusttest.Must(0, c.SetTLCP(province.ConnectionKinds(), nil, protector, now.Std()))

	w.addNode(defaultHost)
	w.installBundles()
	if _, _, err := c.MoveNode("310000-2", province.Addresses{Host: "10.0.0.9"}, protector); err != nil {
		t.Fatal(err)
	}

	cfg := w.installAndLoadConfig("node-2")
	if filepath.Base(cfg.Federation.TLCP.CA) != province.FederationConnection.CAFile() ||
		cfg.API.Console.Listen != "10.0.0.9:8202" {
		t.Errorf("the new node has %+v and %+v, want the first one's CA and its own address",
			cfg.Federation.TLCP, cfg.API.Console)
	}

	if opened, err := node.Check(cfg); !opened || err != nil {
		t.Errorf("Check() = %v, %v, want opened keys", opened, err)
	}

	pair := trusttest.Must(tlcpcert.ReadPair(cfg.API.TLCP.Certificate))
	for host, want := range map[string]bool{"10.0.0.9": true, "front.example": true, "10.0.0.1": false} {
		if err := pair.VerifyHostname(host); (err == nil) != want {
			t.Errorf("VerifyHostname(%s) = %v, want success %v", host, err, want)
		}
	}

	outsidePair := tlcpcerttest.NewCA(t).Issue(t, tlcpcert.Subject{Name: "outside"})
	outside := trusttest.Must(os.ReadFile(outsidePair.Certificate))
	w.writeFile("nodes/node-2/tlcp-api.pem", string(outside))
	before := trusttest.Must(os.ReadFile(cfg.Cluster.TLCP.Certificate))
	trusttest.Must(0, c.RenewCertificates(protector, now.Std()))
	w.installBundles()
	if !bytes.Equal(trusttest.Must(os.ReadFile(cfg.API.TLCP.Certificate)), outside) {
		t.Error("RenewCertificates() replaced the pair of the outside CA")
	}

	if bytes.Equal(trusttest.Must(os.ReadFile(cfg.Cluster.TLCP.Certificate)), before) {
		t.Error("RenewCertificates() did not replace the cluster's pair")
	}

	trusttest.Must(0, c.SetTLCP([]province.ConnectionKind{province.APIConnection}, nil, protector, now.Std()))
	cfg = w.installAndLoadConfig("node-2")
	if cfg.Cluster.TLS == nil {
		t.Error("TLCP for the API only: cfg.Cluster.TLS is nil")
	}

	if cfg.Federation.TLCP != nil {
		t.Errorf("TLCP for the API only: cfg.Federation.TLCP = %v, want nil", cfg.Federation.TLCP)
	}

	if cfg.API.TLCP == nil {
		t.Error("TLCP for the API only: cfg.API.TLCP is nil")
	}
}
