//go:build integration

package province_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestPairsFollowTheNodes(t *testing.T) {
	w := newWorld(t, province.Options{Nodes: trusttest.Must(province.Layout([]string{"10.0.0.1"}, 7100, 1))})
	first, c := w.join()[0], w.province.Cluster
	if _, err := c.TLCP().Enable([]province.Wire{province.APIWire}, nil, keyfile.Under("wrong"), now.Std()); err == nil {
		t.Fatal("Enable() accepts a wrong passphrase")
	}
	trusttest.Must(c.TLCP().Enable(province.Wires(), []string{"front.example"}, guard, now.Std()))
	if err := config.Replace(first, "federation.tlcp", map[string]any{"ca": "outside.pem"}); err != nil {
		t.Fatal(err)
	}
	trusttest.Must(c.TLCP().Enable(province.Wires(), nil, guard, now.Std()))

	second := trusttest.Must(c.AddNode(trusttest.Must(c.NextAddresses("", 0)), guard, now.Std()))
	if _, _, err := c.MoveNode("310000-2", "10.0.0.9", "", guard); err != nil {
		t.Fatal(err)
	}
	cfg := trusttest.Must(config.Load(second))
	if filepath.Base(cfg.Federation.TLCP.CA) != "outside.pem" || cfg.API.Console.Listen != "10.0.0.9:8202" {
		t.Errorf("the new node has %+v and %+v, want the first one's CA and its own address", cfg.Federation.TLCP, cfg.API.Console)
	}
	pair := trusttest.Must(tlcpcert.ReadPair(cfg.API.TLCP.Certificate))
	for host, want := range map[string]bool{"10.0.0.9": true, "front.example": true, "10.0.0.1": false} {
		if err := pair.VerifyHostname(host); (err == nil) != want {
			t.Errorf("VerifyHostname(%s) = %v, want success %v", host, err, want)
		}
	}

	if err := os.Rename(tlcpcerttest.New(t).Issue(t, tlcpcert.Subject{Name: "outside"}).Certificate, cfg.API.TLCP.Certificate); err != nil {
		t.Fatal(err)
	}
	written := trusttest.Must(c.Renew(guard, now.Std()))
	if slices.Contains(written, cfg.API.TLCP.Certificate) || len(written) != 2+5 {
		t.Errorf("Renew() = %v, want all but the pair of the outside CA", written)
	}

	trusttest.Must(c.TLCP().Disable([]province.Wire{province.ClusterWire, province.FederationWire}))
	if cfg = trusttest.Must(config.Load(second)); cfg.Cluster.TLS == nil || cfg.Federation.TLCP != nil || cfg.API.TLCP == nil {
		t.Errorf("after Disable() the configuration is %+v, want TLCP for HTTP alone", cfg)
	}
}
