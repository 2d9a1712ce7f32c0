package scenarios_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A feature that is off has no routes, so a client gets 404 before its token is checked.
func TestFeaturesThatAreOff(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
			Province: home,
			Configure: func(c *config.Config) {
				c.Records.Off = true
				c.API.Sharing = nil
			},
		}}})

		for path, want := range map[string]int{
			"/v1/credentials/uses":    http.StatusNotFound,
			"/license/national/query": http.StatusNotFound,
			"/v1/objections":          http.StatusUnauthorized,
			"/v1/queries":             http.StatusUnauthorized,
		} {
			resp, err := f.HTTP.Post("http://"+f.Clusters[0].Nodes[0].APIAddress()+path, "application/json",
				strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}

			_ = resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("POST %s = %d, want %d", path, resp.StatusCode, want)
			}
		}
	})
}
