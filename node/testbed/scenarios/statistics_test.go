//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestCheckStatistics sends checks to every route that gives verdicts, on all nodes of a cluster. A
// follow-up of an earlier check is not counted. A stopped node's counts are missing from the report
// until it restarts.
func TestCheckStatistics(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, threeNodes)
		nodes := p.Clusters[0].Nodes
		operator := officer{t, nodes[0], trusttest.Must(nodes[0].AddOperator("engineer"))}
		localCode := p.police.Encode(p.police.Claims())
		foreignCode := p.bureau.Encode(p.bureau.Claims())
		for i, check := range []struct {
			path, body, followUp string
		}{
			{"verify", localCode, api.FollowUpIfNotRead},
			{"verify/receipt", localCode, api.FollowUpAlways},
			{"verify/pages/1", localCode, api.FollowUpAlways},
			{"verify/receipt", foreignCode, ""},
			{"verify/pages/1?receipt=true", foreignCode, ""},
			{"verify/batch", foreignCode + "\nHT1:X\n", ""},
			{"verify", "HT1:X", api.FollowUpIfNotRead},
		} {
			postCheck(t, nodes[i%len(nodes)], check.path, check.body, check.followUp)
		}

		trusttest.Must(nodes[0].Client.Verify(client.WithFollowUp(ctx), verdict.Request{Credential: localCode}))

		assertReportedChecks := func(missing []string, want ...api.ProvinceChecks) {
			t.Helper()
			var reports operate.Reports
			operator.waitFor("the expected nodes report", func() bool {
				return operator.call("cluster/reports", nil, &reports) == "ok" && slices.Equal(reports.Missing, missing)
			})
			if !slices.Equal(reports.Checks.Provinces, want) {
				t.Errorf("checks without %v = %+v, want %+v", missing, reports.Checks.Provinces, want)
			}
		}

		local := api.ProvinceChecks{Province: home, Counts: api.ResultCounts{Valid: 1}}
		unread := api.ProvinceChecks{Counts: api.ResultCounts{NotRead: 1}}
		foreignChecks := func(count uint64) api.ProvinceChecks {
			return api.ProvinceChecks{Province: elsewhere, Counts: api.ResultCounts{Valid: count}}
		}
		assertReportedChecks(nil, foreignChecks(3), unread, local)

		trusttest.Must(0, nodes[2].Stop())
		assertReportedChecks([]string{nodes[2].Config.Node}, foreignChecks(2), local)

		trusttest.Must(0, nodes[2].Start())
		assertReportedChecks(nil, foreignChecks(3), unread, local)

		metrics := string(trusttest.Must(nodes[0].Client.FetchRaw(ctx, "/metrics")))
		want := `hutong_verdicts_total{province="` + string(home) + `",reason="",result="valid"} 1`
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics do not contain %s", want)
		}
	})
}

// An unreadable code is checked after a backup. Restoring that backup must not erase the check from
// the statistics.
func TestCheckStatisticsSurviveARestore(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		n := startTwoProvinces(t, ctx, oneNode).homeNode
		token := trusttest.Must(n.AddOperator("engineer"))
		var backup bytes.Buffer
		trusttest.Must(n.Client.Snapshot(ctx, token, &backup))
		postCheck(t, n, "verify", "HT1:X", "")

		trusttest.Must(0, n.Stop())
		cfg := trusttest.Must(config.Load(n.ConfigFile))
		opts := repair.RestoreOptions{Force: true}
		trusttest.Must(node.Restore(cfg, bytes.NewReader(backup.Bytes()), opts, slog.New(slog.DiscardHandler)))
		trusttest.Must(0, n.Start())

		var reports operate.Reports
		officer{t, n, token}.assertCall("ok", "cluster/reports", nil, &reports)
		want := []api.ProvinceChecks{{Counts: api.ResultCounts{NotRead: 1}}}
		if !slices.Equal(reports.Checks.Provinces, want) {
			t.Errorf("checks after a restore = %+v, want %+v", reports.Checks.Provinces, want)
		}
	})
}

func postCheck(t *testing.T, n *nodetest.Node, path, body, followUp string) {
	t.Helper()
	req := trusttest.Must(http.NewRequest(http.MethodPost, n.URL()+"/v1/"+path, strings.NewReader(body)))
	req.Close = true
	req.Header.Set("Content-Type", "text/plain")
	if followUp != "" {
		req.Header.Set(api.FollowUpHeader, followUp)
	}

	resp := trusttest.Must(n.HTTP.Do(req))
	defer resp.Body.Close()

	text := trusttest.Must(io.ReadAll(resp.Body))
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("POST /v1/%s = %d: %s", path, resp.StatusCode, text)
	}
}
