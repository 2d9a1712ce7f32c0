package doctor

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestServedCertificate(t *testing.T) {
	for name, test := range map[string]struct {
		daysLeft   trust.Time
		isNodesOwn bool
		want       tasks.Level
	}{
		"two days":       {daysLeft: 2, want: tasks.LevelProblem},
		"two weeks":      {daysLeft: 14, want: tasks.LevelWarning},
		"a month":        {daysLeft: 30, want: tasks.LevelRoutine},
		"a year":         {daysLeft: 365},
		"the node's own": {daysLeft: 2, isNodesOwn: true},
	} {
		t.Run(name, func(t *testing.T) {
			mux := http.NewServeMux()
			proxy := httptest.NewTLSServer(mux)
			defer proxy.Close()

			expiresAt := trust.TimeOf(proxy.Certificate().NotAfter)
			state := api.NodeState{Node: "1", Province: "310000", Provinces: []api.ProvinceState{}}
			if test.isNodesOwn {
				state.Deadlines = []api.DeadlineState{{What: "api-certificate", Until: expiresAt}}
			}

			mux.HandleFunc("/v1/node", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(state)
			})

			caPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})
			report := Examine(t.Context(), Options{
				NodeAddress:  proxy.URL,
				ClientConfig: connect.Config{CAPEM: caPEM},
				Now:          expiresAt - test.daysLeft*trusttest.Day,
			})

			var got tasks.Level
			for _, finding := range report.Findings {
				if finding.Check == "served-certificate" {
					got = finding.Level
				}
			}

			if got != test.want {
				t.Errorf("level = %q, want %q; findings: %+v", got, test.want, report.Findings)
			}
		})
	}
}
