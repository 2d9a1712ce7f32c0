//go:build integration

package verify

import (
	"bytes"
	"errors"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The command reads the responses of a later release, and never shows an unknown result as valid.
// values are the response members that the simulated release overrides.
func TestLaterNode(t *testing.T) {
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

	police := f.Provinces["310000"].Authorities[0]
	code, _ := police.Issue()
	node := httputil.NewSingleHostReverseProxy(trusttest.Must(url.Parse(f.Nodes()[0].Client.BaseURL())))
	for _, c := range []struct {
		code   string
		values map[string]any
		exit   int
		shown  string
	}{
		{code, nil, cli.ExitOK, "VALID"},
		{code, map[string]any{"result": "probable"}, cli.ExitIndeterminate, "INDETERMINATE"},
		{
			"HT1:",
			map[string]any{"code": "new-reason", "step": 10, "outcome": "deferred"},
			cli.ExitNotRead,
			"new-reason",
		},
	} {
		later := httptest.NewServer(apitest.SimulateLaterRelease(node, c.values))
		t.Cleanup(later.Close)
		for _, args := range [][]string{{c.code}, {"--batch", "-"}} {
			var out bytes.Buffer
			exit := clitest.Run(
				Command(),
				append([]string{"verify", "--node", later.URL}, args...),
				strings.NewReader(c.code+"\n"),
				&out,
				&out,
			)
			if exit != c.exit {
				t.Errorf("verify %.9s with %v: exit code = %d, want %d:\n%s", args[0], c.values, exit, c.exit, &out)
			}

			if !strings.Contains(strings.ToUpper(out.String()), strings.ToUpper(c.shown)) {
				t.Errorf("verify %.9s with %v: the output is missing %s:\n%s", args[0], c.values, c.shown, &out)
			}

			if c.exit != cli.ExitOK && strings.Contains(out.String(), "VALID") {
				t.Errorf("verify %.9s with %v: the output says VALID:\n%s", args[0], c.values, &out)
			}
		}

		feed := client.Feed{
			Client:   trusttest.Must(client.New(later.URL, client.Config{})),
			Token:    police.Token,
			Province: "310000",
		}
		if page, err := feed.Page(t.Context(), "", 0); err != nil || page.Next == "" {
			t.Errorf("Page with %v = %+v, %v, want a cursor", c.values, page, err)
		}
	}
}
