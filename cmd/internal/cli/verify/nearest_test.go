//go:build integration

package verify

import (
	"bytes"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// verify succeeds if any of its addresses responds. --node replaces the addresses in the
// environment, and an invalid --region or --discover is an error.
func TestSeveralAddresses(t *testing.T) {
	grants := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}
	f := trusttest.Must(nodetest.Start(t.Context(), nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters:   []nodetest.ClusterPlan{{Province: "310000", Authorities: grants}},
	}))
	t.Cleanup(func() { _ = f.Close() })
	if err := errors.Join(f.PublishAll(t.Context()), f.WaitForLists(t.Context(), f.Nodes()[0])); err != nil {
		t.Fatal(err)
	}

	code, _ := f.Provinces["310000"].Authorities[0].Issue()
	gone := httptest.NewServer(nil)
	gone.Close()
	places := strings.NewReplacer("LIVE", f.Nodes()[0].Client.BaseURL(), "DEAD", gone.URL)
	for flags, works := range map[string]bool{
		"":                        true,
		"--node DEAD":             false,
		"--node LIVE --node DEAD": true,
		"--node DEAD,LIVE --region 310100 --discover 127.0.0.1,sh.example": true,
		"--region 31":  false,
		"--discover *": false,
	} {
		t.Setenv(cli.NodeVariable, places.Replace("mirror:DEAD,LIVE"))
		t.Setenv(nodeclient.RegionEnvVar, "")
		t.Setenv(nodeclient.DiscoverEnvVar, "")
		var out bytes.Buffer
		exit := clitest.Run(
			Command(),
			append([]string{"verify", code}, strings.Fields(places.Replace(flags))...),
			nil,
			&out,
			&out,
		)
		if (exit == cli.ExitOK) != works {
			t.Errorf("verify %s: exit code %d, want success = %v:\n%s", flags, exit, works, &out)
		}
	}
}
