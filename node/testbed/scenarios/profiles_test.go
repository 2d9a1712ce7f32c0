//go:build integration

package scenarios_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestProfilesAreServedOnlyOnTheMonitor(t *testing.T) {
	for isEnabled, wantOnMonitor := range map[bool]int{false: http.StatusNotFound, true: http.StatusOK} {
		t.Run(fmt.Sprint("pprof=", isEnabled), func(t *testing.T) {
			monitor := freeports.Address()
			cluster := nodetest.ClusterPlan{
				Province: "310000",
				Configure: func(c *config.Config) {
					c.API.Monitor = monitor
					c.API.Pprof = isEnabled
				},
			}
			plan := nodetest.Plan{UseSockets: true, Dir: t.TempDir(), Clusters: []nodetest.ClusterPlan{cluster}}
			federation := trusttest.Must(nodetest.Start(t.Context(), plan))
			defer federation.Close()

			for url, want := range map[string]int{
				"http://" + monitor + "/debug/pprof/heap":              wantOnMonitor,
				"http://" + monitor + "/debug/pprof/profile?seconds=1": wantOnMonitor,
				"http://" + monitor + "/debug/pprof/cmdline":           http.StatusNotFound,
				federation.Nodes()[0].URL() + "/debug/pprof/heap":      http.StatusNotFound,
			} {
				response := trusttest.Must(http.Get(url))
				_ = response.Body.Close()
				if response.StatusCode != want {
					t.Errorf("GET %s = %d, want %d", url, response.StatusCode, want)
				}
			}
		})
	}
}
