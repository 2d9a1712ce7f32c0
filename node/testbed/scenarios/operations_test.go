//go:build integration

package scenarios_test

import (
	"context"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestAlertsUseRealMetrics checks that a node times a change, and exports the metrics that the
// rules and the dashboard name.
func TestAlertsUseRealMetrics(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvincesWith(t, ctx, nodetest.ClusterPlan{
			NodeCount: 1,
			Configure: func(c *config.Config) {
				reader := trusttest.Must(sm2sig.Generate(nil)).Public()
				c.Keys.AuditFile = c.Keys.OperatorFile
				c.Audit = config.Audit{MinFreeMiB: 1, Readers: []string{string(trusttest.Must(reader.MarshalText()))}}
			},
		})

		n := p.Clusters[0].Nodes[0]
		_, err := n.Client.PushBatchAndWait(
			ctx,
			p.police.Token,
			p.police.NextBatch(trusttest.Event(p.police.Claims().Handle, statuslog.StatusRevoked)),
		)
		if err != nil {
			t.Fatal(err)
		}

		readBody := func(response *http.Response, err error) string {
			if err != nil {
				t.Fatal(err)
			}

			defer response.Body.Close()

			body, _ := io.ReadAll(response.Body)
			return string(body)
		}

		// A metric with labels is exported only after its first use. Verifying a malformed credential
		// counts a verdict, and a request without a token counts a 401 error.
		readBody(n.HTTP.Post("http://"+n.APIAddress()+"/v1/verify", "text/plain", strings.NewReader("HT1:X")))
		readBody(n.HTTP.Post("http://"+n.APIAddress()+"/v1/snapshot-links", "", nil))
		want := []string{"hutong_publication_seconds_count 1", `hutong_http_errors_total{status="401"}`}
		for _, path := range []string{"../../../deploy/prometheus/rules.yml", "../../../deploy/grafana/hutong.json"} {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}

			want = append(want, regexp.MustCompile(`hutong_\w+`).FindAllString(string(text), -1)...)
		}

		for _, name := range want {
			// absent until a query or an issuer heartbeat
			if name == "hutong_services_answers_total" || name == "hutong_authority_heartbeat_overdue" {
				continue
			}

			if name == "hutong_store_failing" { // TestOperatorSeesFailingStoreAndLimitedOffices sees it
				continue
			}

			if name == "hutong_suspended_timestamp_seconds" { // TestSuspendedProvinceRaisesItsAlert sees it
				continue
			}

			// absent until a record waits for another province; package records checks it
			if name == "hutong_use_records_waiting_seconds" {
				continue
			}

			if name == "hutong_change_warnings" { // absent without a warning; package changes checks it
				continue
			}

			if strings.HasPrefix(name, "hutong_mirrors_") { // absent without mirrors; package tracker checks them
				continue
			}

			// absent until a fetch fails; TestSlapd sees them
			if strings.HasPrefix(name, "hutong_crl_") && strings.HasSuffix(name, "_seconds") {
				continue
			}

			err := nodetest.WaitFor(ctx, name, func() (bool, error) {
				return strings.Contains(readBody(n.HTTP.Get("http://"+n.APIAddress()+"/metrics")), "\n"+name), nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}
